package sasl

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

var writeNames = flag.Bool("write-names", false, "write testdata/names.hex for testdata/Names.java, which makes names.golden of it")

// exampleNames are typical certificate subjects, and some unusual ones.
func exampleNames(t *testing.T) (names [][]byte) {
	t.Helper()
	add := func(v any) {
		der, err := asn1.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, der)
	}
	add(pkix.Name{CommonName: "alice", Organization: []string{"Example"}, Country: []string{"DE"}}.ToRDNSequence())
	add(pkix.Name{
		CommonName: "b", OrganizationalUnit: []string{"one", "two"}, Organization: []string{"O"}, Locality: []string{"L"}, Province: []string{"P"},
		StreetAddress: []string{"S 1"}, PostalCode: []string{"12345"}, SerialNumber: "77",
	}.ToRDNSequence())
	add(pkix.RDNSequence{})
	for _, value := range []string{
		`a,b`, `a+b`, `a"b`, `a\b`, `a<b>c`, `a;b`, `a=b`, `#a`, `a#b`, ` a`, `a `, `  a  b  `, ` `, "a\rb\r", "a\x00b", "ä€😀", "a\nb", "", "\u00a0a",
	} {
		add(pkix.RDNSequence{{{Type: asn1.ObjectIdentifier{2, 5, 4, 3}, Value: value}}})
	}
	typed := func(oid asn1.ObjectIdentifier, tag int, value string) rawAttribute {
		return rawAttribute{oid, asn1.RawValue{Tag: tag, Bytes: []byte(value)}}
	}
	cn, email := asn1.ObjectIdentifier{2, 5, 4, 3}, asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1}
	dc, uid := asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 25}, asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 1}
	add(rawName{{typed(email, asn1.TagIA5String, "a@example.org")}, {typed(cn, asn1.TagPrintableString, "a")}})
	add(rawName{{typed(dc, asn1.TagIA5String, "org")}, {typed(dc, asn1.TagIA5String, "example")}, {typed(uid, asn1.TagUTF8String, "u1")}})
	add(rawName{{typed(cn, asn1.TagUTF8String, "x"), typed(uid, asn1.TagUTF8String, "y")}})
	add(rawName{{typed(cn, 28, "\x00\x00\x00a")}}) // UniversalString
	for _, number := range []int{4, 5, 12, 17, 42, 43, 44, 46, 97} {
		add(rawName{{typed(asn1.ObjectIdentifier{2, 5, 4, number}, asn1.TagUTF8String, "v")}})
	}
	return names
}

// TestNamesAreJavas compares names with the output of OpenJDK's X500Principal.getName.
func TestNamesAreJavas(t *testing.T) {
	if *writeNames {
		var out strings.Builder
		for _, der := range exampleNames(t) {
			out.WriteString(hex.EncodeToString(der) + "\n")
		}
		if err := os.WriteFile(filepath.Join("testdata", "names.hex"), []byte(out.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	golden, err := os.ReadFile(filepath.Join("testdata", "names.golden"))
	if err != nil {
		t.Fatal(err)
	}
	rest := string(golden)
	for _, der := range exampleNames(t) {
		line := hex.EncodeToString(der) + " "
		if !strings.HasPrefix(rest, line) {
			t.Fatalf("names.golden lacks %s: see -write-names", line)
		}
		got, err := DistinguishedName(der)
		if err != nil {
			t.Errorf("%x: %v", der, err)
		}
		rest = rest[len(line):]
		if !strings.HasPrefix(rest, got+"\n") {
			t.Errorf("%x is %q, Java has %.80q", der, got, rest)
			_, rest, _ = strings.Cut(rest, "\n30")
			rest = "30" + rest
			continue
		}
		rest = rest[len(got)+1:]
	}
	if rest != "" {
		t.Errorf("names.golden has more: %q", rest)
	}
}

func FuzzDistinguishedName(f *testing.F) {
	for _, der := range [][]byte{nil, {0x30, 0}, {0x30, 0x80}, {0x30, 2, 0x31, 0}} {
		f.Add(der)
	}
	testutil.Fuzz(f, func(t *testing.T, der []byte) {
		name, err := DistinguishedName(der)
		if err != nil && name != "" || !utf8.ValidString(name) {
			t.Errorf("%x: %q, %v", der, name, err)
		}
	})
}

// A name is the text of the subject in any encoding. These are not in names.golden: Java 17 decodes them all as UTF-8.
func TestNameEncodings(t *testing.T) {
	for _, c := range []struct {
		tag         int
		value, want string
	}{
		{asn1.TagUTF8String, "café", "CN=café"},
		{asn1.TagT61String, "caf\xe9", "CN=café"},
		{asn1.TagT61String, "caf\xe8", "CN=cafè"},
		{asn1.TagBMPString, "\x00c\x00a\x00f\x00\xe9", "CN=café"},
		{asn1.TagBMPString, "\x00a\x00,\x00 ", `CN=a\,\ `},
		{asn1.TagBMPString, "\xd8\x3d\xde\x00", "CN=😀"},
		{asn1.TagBMPString, "\xd8\x3d", "CN=#1e02d83d"},
		{asn1.TagBMPString, "\x00a\x00", "CN=#1e03006100"},
		{asn1.TagUTF8String, "\xe9", "CN=#0c01e9"},
	} {
		value := asn1.RawValue{Tag: c.tag, Bytes: []byte(c.value)}
		der, err := asn1.Marshal(rawName{{{asn1.ObjectIdentifier{2, 5, 4, 3}, value}}})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := DistinguishedName(der); got != c.want || err != nil {
			t.Errorf("tag %d, %q: got %q, %v; want %q", c.tag, c.value, got, err, c.want)
		}
	}
}
