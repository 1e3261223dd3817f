package sasl

import (
	"encoding/asn1"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// attributeNames are the types that Java writes by name; all others are numbers.
var attributeNames = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

// rawName is a name whose values keep their types.
type (
	rawName        []rawRelativeSET
	rawRelativeSET []rawAttribute
	rawAttribute   struct {
		Type  asn1.ObjectIdentifier
		Value asn1.RawValue
	}
)

// DistinguishedName formats the subject of a certificate (RawSubject) like Java's X500Principal.getName: last part
// first, and escaped as in RFC 2253. Kafka uses that form for principals and ACLs. pkix.Name.String differs in the
// order, in repeated attributes, and in email addresses.
func DistinguishedName(subject []byte) (string, error) {
	var name rawName
	rest, err := asn1.Unmarshal(subject, &name)
	if err != nil {
		return "", fmt.Errorf("read the name of a certificate: %w", err)
	}
	if len(rest) > 0 {
		return "", errors.New("read the name of a certificate: bytes behind it")
	}
	var out strings.Builder
	for i := len(name) - 1; i >= 0; i-- {
		if i < len(name)-1 {
			out.WriteByte(',')
		}
		for j, attribute := range name[i] {
			if j > 0 {
				out.WriteByte('+')
			}
			attribute.write(&out)
		}
	}
	return out.String(), nil
}

func (a *rawAttribute) write(out *strings.Builder) {
	number := a.Type.String()
	name, named := attributeNames[number]
	text, isText := textOf(a.Value)
	if !named || !isText {
		if !named {
			name = number
		}
		out.WriteString(name + "=#" + hex.EncodeToString(a.Value.FullBytes))
		return
	}
	out.WriteString(name + "=" + escapeValue(text))
}

// textOf decodes a string value as Java 25 does. A malformed one is not text: with replacement characters, two
// subjects could get the same name.
func textOf(v asn1.RawValue) (text string, ok bool) {
	if v.Class != asn1.ClassUniversal {
		return "", false
	}
	switch v.Tag {
	case asn1.TagUTF8String:
		return string(v.Bytes), utf8.Valid(v.Bytes)
	case asn1.TagPrintableString, asn1.TagT61String, asn1.TagIA5String, asn1.TagGeneralString: // ISO 8859-1
		runes := make([]rune, len(v.Bytes))
		for i, b := range v.Bytes {
			runes[i] = rune(b)
		}
		return string(runes), true
	case asn1.TagBMPString: // UTF-16, big-endian
		units := make([]uint16, len(v.Bytes)/2)
		for i := range units {
			units[i] = binary.BigEndian.Uint16(v.Bytes[2*i:])
		}
		runes := utf16.Decode(units)
		return string(runes), len(v.Bytes)%2 == 0 && slices.Equal(utf16.Encode(runes), units)
	}
	return "", false
}

// escapeValue escapes the characters of RFC 2253, and blanks at both ends.
func escapeValue(s string) string {
	first := len(s) - len(strings.TrimLeft(s, " \r"))
	last := len(strings.TrimRight(s, " \r"))
	var out strings.Builder
	for i, r := range s {
		switch {
		case i < first || i >= last || strings.ContainsRune(`,=+<>#;"\`, r):
			out.WriteByte('\\')
			out.WriteRune(r)
		case r == 0:
			out.WriteString(`\00`)
		default:
			out.WriteRune(r)
		}
	}
	return out.String()
}
