package serde

import (
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// order is the position of a field as Protobuf's library writes a message: by number, and the fields of oneofs last.
func (f *protoField) order() int64 {
	if o := f.descriptor.ContainingOneof(); o != nil && !o.IsSynthetic() {
		return int64(o.Index()+1)<<32 | int64(f.number)
	}
	return int64(f.number)
}

// appendPlain appends a scalar field, or a list of scalars, in the usual spellings. ok is false for any other, valid or
// not. protojson reads those, at ten times the cost. With always, a default value is written too.
func (f *protoField) appendPlain(dst []byte, v *value, always bool) (_ []byte, ok bool) {
	if !f.repeated {
		longer, zero, ok := f.appendScalar(protowire.AppendTag(dst, f.number, f.wireType), v)
		if zero && !always && !f.descriptor.HasPresence() {
			return dst, ok
		}
		return longer, ok
	}
	var list []byte
	packed := f.descriptor.IsPacked()
	for _, element := range v.members {
		if !packed {
			list = protowire.AppendTag(list, f.number, f.wireType)
		}
		list, _, ok = f.appendScalar(list, element)
		if !ok {
			return nil, false
		}
	}
	if packed && len(list) > 0 {
		return appendBytesField(dst, f.number, list), v.is(arrayValue)
	}
	return append(dst, list...), v.is(arrayValue)
}

func (f *protoField) appendScalar(dst []byte, v *value) (_ []byte, zero, ok bool) {
	if f.kind == protoreflect.StringKind {
		return protowire.AppendString(dst, v.text), v.text == "", v.is(stringValue) && utf8.ValidString(v.text)
	}
	bits, ok := f.bitsOf(v)
	switch f.wireType {
	case protowire.Fixed32Type:
		dst = protowire.AppendFixed32(dst, uint32(bits))
	case protowire.Fixed64Type:
		dst = protowire.AppendFixed64(dst, bits)
	default:
		dst = protowire.AppendVarint(dst, bits)
	}
	return dst, bits == 0, ok
}

// bitsOf returns the number that the wire format has for a value.
func (f *protoField) bitsOf(v *value) (bits uint64, ok bool) {
	size := 64
	switch f.kind {
	case protoreflect.BoolKind:
		return protowire.EncodeBool(v.text == "true"), v.is(boolValue)
	case protoreflect.EnumKind:
		if named := f.descriptor.Enum().Values().ByName(protoreflect.Name(v.string())); named != nil {
			return uint64(named.Number()), true
		}
		return 0, false
	case protoreflect.DoubleKind:
		x, err := strconv.ParseFloat(v.text, 64)
		return math.Float64bits(x), err == nil && v.is(numberValue)
	case protoreflect.FloatKind:
		x, err := strconv.ParseFloat(v.text, 32)
		return uint64(math.Float32bits(float32(x))), err == nil && v.is(numberValue)
	case protoreflect.BytesKind:
		return 0, false
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind, protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		size = 32
	}
	if digits := strings.TrimPrefix(v.text, "-"); v.text != "0" && (digits == "" || digits[0] < '1') { // such as "+1" or "007"
		return 0, false
	}
	switch f.kind {
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind, protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		n, err := strconv.ParseUint(v.text, 10, size)
		return n, err == nil
	case protoreflect.Sint32Kind, protoreflect.Sint64Kind:
		n, err := strconv.ParseInt(v.text, 10, size)
		return protowire.EncodeZigZag(n), err == nil
	}
	n, err := strconv.ParseInt(v.text, 10, size)
	return uint64(n), err == nil
}
