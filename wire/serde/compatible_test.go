package serde

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/avro"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// readFunc generates a record of writer, and returns why the reference library cannot read it with reader.
type readFunc func(chance *rand.Rand) error

// checkVerdicts requires that all data of compatible pairs is read. Incompatible pairs show that reading can fail.
func checkVerdicts(
	t *testing.T, schemaType string, generate func(*variation, int) string,
	prepare func(texts [2]string, reader, writer *Schema) readFunc,
) {
	const seeds, records = 10_000, 20
	var compatible, incompatible, unreadable int
	for seed := range seeds {
		pair := pairOf(seed, generate)
		reader, writer := mustParse(t, schemaType, pair[0]), mustParse(t, schemaType, pair[1])
		read, chance := prepare(pair, reader, writer), rand.New(rand.NewPCG(uint64(seed), 3))
		var err error
		for i := 0; i < records && err == nil; i++ {
			err = read(chance)
		}
		switch problems := reader.Problems(writer); {
		case len(problems) == 0 && err != nil:
			t.Fatalf("seed %d: %s\nis said to read %s\n%v", seed, pair[0], pair[1], err)
		case pair[0] == pair[1] && len(problems) > 0:
			t.Fatalf("seed %d: %s does not read itself: %s", seed, pair[0], problems)
		case pair[0] == pair[1]:
		case len(problems) == 0:
			compatible++
		case err != nil:
			unreadable++
			fallthrough
		default:
			incompatible++
		}
	}
	t.Logf("%d pairs of different schemas are compatible; of %d that are not, %d had unreadable data",
		compatible, incompatible, unreadable)
	if compatible < seeds/10 || unreadable < seeds/10 {
		t.Error("too few pairs of one kind to prove anything")
	}
}

func TestCompatibleAvroSchemasReadTheData(t *testing.T) {
	checkVerdicts(t, Avro, (*variation).avro, func(texts [2]string, _, ours *Schema) readFunc {
		reader, writer := avro.MustParse(texts[0]), avro.MustParse(texts[1])
		resolved, unresolved := avro.Resolve(writer, reader)
		return func(chance *rand.Rand) error {
			payload := appendRandomAvro(nil, ours.language.(*avroType), chance)
			var written, read any
			if rest, err := writer.Decode(payload, &written); err != nil || len(rest) > 0 {
				t.Fatalf("%x is not a record of %s: %v", payload, texts[1], err)
			}
			if unresolved != nil {
				return unresolved
			}
			if rest, err := resolved.Decode(payload, &read); err != nil || len(rest) > 0 {
				return fmt.Errorf("reading %v leaves %d bytes: %v", written, len(rest), err)
			}
			if _, err := reader.Encode(read); err != nil {
				return fmt.Errorf("%v is read as %v, which does not fit the reader: %w", written, read, err)
			}
			return nil
		}
	})
}

func appendRandomAvro(b []byte, t *avroType, chance *rand.Rand) []byte {
	switch t.kind {
	case avroBoolean:
		return append(b, byte(chance.IntN(2)))
	case avroInt:
		return binary.AppendVarint(b, int64(int32(chance.Uint32())>>chance.IntN(32)))
	case avroLong:
		return binary.AppendVarint(b, int64(chance.Uint64())>>chance.IntN(64))
	case avroFloat:
		return binary.LittleEndian.AppendUint32(b, math.Float32bits(chance.Float32()))
	case avroDouble:
		return binary.LittleEndian.AppendUint64(b, math.Float64bits(chance.NormFloat64()))
	case avroString, avroBytes:
		text := strings.Repeat("é", chance.IntN(3))
		return append(binary.AppendVarint(b, int64(len(text))), text...)
	case avroFixed:
		return append(b, strings.Repeat("x", t.size)...)
	case avroEnum:
		return binary.AppendVarint(b, int64(chance.IntN(len(t.symbols))))
	case avroUnion:
		i := chance.IntN(len(t.branches))
		return appendRandomAvro(binary.AppendVarint(b, int64(i)), t.branches[i], chance)
	case avroArray, avroMap:
		for i := range chance.IntN(3) {
			b = binary.AppendVarint(b, 1)
			if t.kind == avroMap { // a block of one element
				b = append(binary.AppendVarint(b, 1), byte('a'+i))
			}
			b = appendRandomAvro(b, t.element, chance)
		}
		return append(b, 0)
	}
	for _, f := range t.fields {
		b = appendRandomAvro(b, f.typ, chance)
	}
	return b
}

// protobuf generates a file in which M may contain N and P, and N may contain P.
func (v *variation) protobuf(int) string {
	syntax := v.pick("proto2", "proto3")
	return fmt.Sprintf(`syntax = "%s"; message M {%s} message N {%s} message P {%s} enum E { Z = 0; A = 1; %s}`, syntax,
		v.protoFields(syntax, 3, v.pick("N", "P")), v.protoFields(syntax, 2, "P"), v.protoFields(syntax, 1, "E"),
		v.pick("", "B = 2; "))
}

func (v *variation) protoFields(syntax string, count int, named string) (text string) {
	var oneofs [2]string
	for number := 1; number <= count; number++ {
		types := [][]string{
			{"int32", "int64", "uint32", "uint64", "bool", "E"}, {"sint32", "sint64"}, {"string", "bytes"},
			{"fixed32", "sfixed32", "float"}, {"fixed64", "sfixed64", "double"}, {named}, {named},
		}[v.intn(7)]
		kind, key := types[v.intn(6)%len(types)], v.pick("int32", "int64", "string")
		name := fmt.Sprintf(" %s%d = %[2]d;", v.pick("f", "g"), number)
		switch form := v.intn(8); {
		case form < len(oneofs):
			oneofs[form] += kind + name
		case form == 2: // absent
		case form == 3:
			text += "repeated " + kind + name
		case form == 4:
			text += "map<" + key + "," + kind + ">" + name
		case form == 5 && syntax == "proto2":
			text += "required " + kind + name
		case form == 6 || syntax == "proto2":
			text += "optional " + kind + name
		default:
			text += kind + name
		}
	}
	for i, fields := range oneofs {
		if fields != "" {
			text += fmt.Sprintf("oneof o%d {%s}", i, fields)
		}
	}
	return text
}

// TestCompatibleProtobufSchemasReadTheData also compares the values, because a Protobuf reader skips most of what it
// cannot read without an error.
func TestCompatibleProtobufSchemasReadTheData(t *testing.T) {
	first := func(s *Schema) *dynamicpb.Message {
		return dynamicpb.NewMessage(s.language.(*protoFile).messages[0].descriptor)
	}
	checkVerdicts(t, Protobuf, (*variation).protobuf, func(_ [2]string, reader, writer *Schema) readFunc {
		return func(chance *rand.Rand) error {
			written, read := first(writer), first(reader)
			fillMessage(written, chance)
			payload, err := proto.Marshal(written)
			if err != nil {
				t.Fatal(err)
			}
			if !unmarshals(payload, read) || !keepsMessage(read, written) {
				return fmt.Errorf("{%v} is read as {%v}", written, read)
			}
			return nil
		}
	})
}

func fillMessage(m protoreflect.Message, chance *rand.Rand) {
	for i := range m.Descriptor().Fields().Len() {
		switch f := m.Descriptor().Fields().Get(i); {
		case f.Cardinality() != protoreflect.Required && chance.IntN(4) == 0:
		case f.IsMap():
			entries := m.Mutable(f).Map()
			entries.Set(randomValue(f.MapKey(), chance).MapKey(), randomValue(f.MapValue(), chance))
		case f.IsList():
			for range 1 + chance.IntN(2) {
				m.Mutable(f).List().Append(randomValue(f, chance))
			}
		default:
			m.Set(f, randomValue(f, chance))
		}
	}
}

// randomValue stays within what all types of a wire type group can hold. Protobuf's rules, and so the checker, allow
// int64 to int32 and bytes to string although large numbers are cut, and a proto3 string must be UTF-8.
func randomValue(f protoreflect.FieldDescriptor, chance *rand.Rand) protoreflect.Value {
	n := 1 + chance.IntN(1000)
	switch f.Kind() {
	case protoreflect.MessageKind:
		m := dynamicpb.NewMessage(f.Message())
		fillMessage(m, chance)
		return protoreflect.ValueOfMessage(m)
	case protoreflect.EnumKind:
		return protoreflect.ValueOfEnum(protoreflect.EnumNumber(1 + n%(f.Enum().Values().Len()-1)))
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(true)
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(fmt.Sprint("é", n))
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes(fmt.Append(nil, "é", n))
	case protoreflect.FloatKind:
		return protoreflect.ValueOfFloat32(float32(n))
	case protoreflect.DoubleKind:
		return protoreflect.ValueOfFloat64(float64(n))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return protoreflect.ValueOfUint32(uint32(n))
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return protoreflect.ValueOfUint64(uint64(n))
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return protoreflect.ValueOfInt32(int32(n))
	}
	return protoreflect.ValueOfInt64(int64(n))
}

// keepsMessage reports whether each written field whose number the reader knows has arrived with its value.
func keepsMessage(read, written protoreflect.Message) bool {
	kept := true
	written.Range(func(w protoreflect.FieldDescriptor, want protoreflect.Value) bool {
		if r := read.Descriptor().Fields().ByNumber(w.Number()); r != nil {
			kept = read.Has(r) && keepsField(r, w, read.Get(r), want)
		}
		return kept
	})
	return kept
}

func keepsField(r, w protoreflect.FieldDescriptor, read, written protoreflect.Value) bool {
	got, want := elements(r, read), elements(w, written)
	if w.IsList() && r.Cardinality() != protoreflect.Repeated {
		if len(want) > 1 && w.Message() != nil { // the reader merges them, so no single one is expected
			return r.Message() != nil
		}
		want = want[len(want)-1:]
	}
	kept := len(got) == len(want)
	for i := 0; kept && i < len(got); i++ {
		kept = keepsValue(got[i], want[i])
	}
	return kept
}

// elements lists the values of a field, and for a map also the keys.
func elements(f protoreflect.FieldDescriptor, v protoreflect.Value) (all []any) {
	switch {
	case f.IsMap():
		v.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
			all = append(all, key.Interface(), value.Interface())
			return true
		})
	case f.IsList():
		for i := range v.List().Len() {
			all = append(all, v.List().Get(i).Interface())
		}
	default:
		all = append(all, v.Interface())
	}
	return all
}

func keepsValue(got, want any) bool {
	text := func(v any) string {
		if b, ok := v.([]byte); ok {
			return string(b)
		} else if v == true {
			return "1"
		}
		return fmt.Sprint(v)
	}
	read, isMessage := got.(protoreflect.Message)
	if written, wasMessage := want.(protoreflect.Message); isMessage || wasMessage {
		return isMessage && wasMessage && keepsMessage(read, written)
	}
	return got == true || text(got) == text(want) // no generated number is 0
}
