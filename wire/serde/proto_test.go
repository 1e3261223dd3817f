package serde

import (
	"encoding/base64"
	"math"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

func formatted(t *testing.T, s *Schema, serialized bool) *Schema {
	t.Helper()
	text, err := s.Format(serialized)
	if err != nil {
		t.Fatal(err)
	}
	return mustParse(t, Protobuf, text)
}

func sameSchema(a, b *Schema, normalize bool) bool {
	_, first := a.Forms(normalize)
	_, second := b.Forms(normalize)
	return string(first) == string(second)
}

func sameIdentity(a, b *Schema, normalize bool) bool {
	return string(a.Identity(normalize)) == string(b.Identity(normalize))
}

func TestProtobufOptionsNeedNotResolve(t *testing.T) {
	for _, text := range []string{ // # is a digit
		`message M { int32 a = 1 [(confluent.field_meta) = {params: [{key: "scale", value: "#"}]}]; }`,
		`package io.confluent.x; import "confluent/meta.proto"; message M { option (confluent.message_meta).doc = "#"; }`,
		`import "confluent/meta.proto"; message M { int32 a = 1 [(confluent.field_meta) = {newer: #}]; }`,
		`option (scalapb.options) = {[a.b]: #}; option java_package = "x"; message M {}`,
		`option unheard_of = #; message M {}`,
		`message M { oneof o { option (x) = #; int32 a = 1 [(M) = 1, deprecated = true]; } }`,
		`message M { map<string, E> m = 1 [(x).y = -#]; message N {} enum E { option (x) = 1.5; A = 0 [(y) = B]; } }`,
		`message M {} service S { rpc Get(M) returns (M) { option (google.api.http) = {get: "/#"}; } }`,
	} {
		s, err := Parse(Source{Type: Protobuf, Text: proto3 + strings.ReplaceAll(text, "#", "1"), Strict: true})
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if sameIdentity(s, mustParse(t, Protobuf, proto3+strings.ReplaceAll(text, "#", "2")), true) {
			t.Errorf("%s: the option is not part of the identity", text)
		}
		if d := formatted(t, s, true); !sameIdentity(s, d, false) || !sameIdentity(s, formatted(t, d, false), false) {
			t.Errorf("%s: formatting gives another schema", text)
		}
	}
}

func TestProtobufImportCycle(t *testing.T) {
	_, err := Parse(Source{Type: Protobuf, Text: `import "a";`, References: []Reference{{"a", `import "a";`}}})
	if err == nil || !strings.Contains(err.Error(), "imports itself") {
		t.Error(err)
	}
}

func TestProtobufIdentity(t *testing.T) {
	const a, b = "optional int32 a = 1;", "optional int32 b = 2;"
	const o, p = "oneof o { bool c = 3; }", "oneof p { bool d = 4; }"
	const m, n = "map<int32, int32> m = 5;", "message N {}"
	for _, c := range []struct {
		first, second string
		exact, normal bool
	}{
		{a + o + b, a + b + o, true, true},
		{o + a + p + m, a + m + o + p, true, true},
		{o + p, p + o, false, true},
		{a + b, b + a, false, true},
		{m + n, n + m, false, true},
		{n + "message O {}", "message O {}" + n, false, false},
		{o, "bool c = 3;", false, false},
		{"option (x) = 1; option (y) = 2;", "option (y) = 2; option (x) = 1;", true, true},
	} {
		first := mustParse(t, Protobuf, proto3+"message M {"+c.first+"}")
		second := mustParse(t, Protobuf, proto3+"message M {"+c.second+"}")
		if exact, normal := sameSchema(first, second, false), sameSchema(first, second, true); exact != c.exact ||
			normal != c.normal {
			t.Errorf("%s and %s: equal %t, when normalized %t", c.first, c.second, exact, normal)
		}
	}
}

func TestIndexesNextToAMap(t *testing.T) {
	text := mustParse(t, Protobuf, proto3+`message O { map<string, string> m = 1;
		message A { string a = 1; } message B { string b = 1; int32 n = 2; } message C { int32 c = 1; } }`)
	compiled := marshalDescriptor(text.language.(*protoFile).descriptor()) // as protoc makes it
	descriptor := mustParse(t, Protobuf, base64.StdEncoding.EncodeToString(compiled))
	served := formatted(t, descriptor, false)
	withMap, _ := served.WithoutEntries()
	for _, normalize := range []bool{false, true} {
		if sameIdentity(text, descriptor, normalize) || !sameIdentity(descriptor, served, normalize) ||
			!sameIdentity(text, formatted(t, text, true), normalize) ||
			!sameIdentity(text, mustParse(t, Protobuf, withMap), normalize) {
			t.Error("the identity does not follow the numbering")
		}
	}
	for _, c := range []struct {
		index                   byte
		payload, text, declared string
	}{
		{0, "\x0a\x01x", "O.A", "O.A"},
		{1, "\x0a\x01x", "O.B", "O.A"}, // fits both
		{1, "\x10\x01", "O.B", "O.B"},
		{2, "\x0a\x01x", "O.B", "O.B"},
		{2, "\x08\x01", "O.C", "O.C"},
		{2, "\x78\x01", "O.C", "O.B"}, // fits neither
		{3, "", "O.C", "O.C"},
		{4, "", "", ""},
	} {
		frame := &schemaid.Frame{Payload: append([]byte{4, 0, 2 * c.index}, c.payload...)}
		for s, want := range map[*Schema]string{text: c.text, descriptor: c.declared, served: c.declared} {
			if got := s.RecordName(frame); got != want {
				t.Errorf("%q selects %q, want %q in %s", frame.Payload, got, want, s.language.(*protoFile).text)
			}
		}
	}
	for s, want := range map[*Schema]string{text: "\x04\x00\x02", descriptor: "\x04\x00\x04", served: "\x04\x00\x04"} {
		if got, err := s.Encode(1, []byte("{}"), "O.B"); err != nil || string(got[5:]) != want {
			t.Errorf("encoded as %q, %v; want %q", got, err, want)
		}
	}
}

func TestUncertainMessageIsReported(t *testing.T) {
	const a, b, c = "message A { optional int32 a = 1; }", "message B { optional int32 b = 1; optional int32 n = 2; }", "message C {}"
	const m, n = "map<int32, int32> m = 1;", "map<int32, int32> n = 2;"
	for _, test := range []struct{ body, indexesAndPayload, name, rival string }{
		{m + a + b, "\x04\x00\x02\x08\x05", "O.B", "O.A"},
		{m + a + b, "\x04\x00\x02\x78\x05", "O.B", "O.A"}, // fits neither
		{m + a + b, "\x04\x00\x02\x10\x05", "O.B", ""},
		{m + a + b, "\x04\x00\x00\x08\x05", "O.A", ""},
		{m + a + b, "\x04\x00\x04\x08\x05", "O.B", ""},
		{a + b + m, "\x04\x00\x02\x08\x05", "O.B", "O.A"}, // the client may have declared the map first
		{a + b + m, "\x04\x00\x02\x10\x05", "O.B", ""},
		{a + b + m, "\x04\x00\x04\x08\x05", "O.B", ""},
		{b + a + m, "\x04\x00\x02\x10\x05", "O.B", ""},
		{a + b + "optional group G = 1 {}", "\x04\x00\x02\x08\x05", "O.B", "O.A"},
		{a + b, "\x04\x00\x02\x08\x05", "O.B", ""},
		{m + n + a + b + c, "\x04\x00\x04\x10\x05", "O.B", ""}, // the client counted one of the two maps
		{m + n + a + b + c, "\x04\x00\x04\x08\x05", "O.A", "O.B"},
		{"optional group G = 1 {}" + a + b, "\x04\x00\x02\x08\x05", "O.A", "O.B"},
		{m + "message P {" + a + "} message Q {" + b + "}", "\x06\x00\x02\x00\x08\x05", "O.Q.B", "O.P.A"},
	} {
		s := mustParse(t, Protobuf, "message O {"+test.body+"}")
		data := append(schemaid.Prefix(1), test.indexesAndPayload...)
		name := s.RecordName(&schemaid.Frame{Payload: data[5:]})
		d := decoderOf(s, nil)
		for _, pair := range [][2][]byte{{nil, data}, {data, nil}} {
			r, err := d.Decode(t.Context(), pair[0], pair[1], schemaid.Headers{})
			if err != nil || name != test.name || (r.Problem == "") != (test.rival == "") ||
				test.rival != "" && !strings.Contains(r.Problem, "shown as "+name+" but may be "+test.rival+",") {
				t.Errorf("%+v: %s, %q, %v", test, name, r.Problem, err)
			}
		}
	}
}

// TestWellKnownTypeOfARecord uses the schemas that serializers register: a copy of the standard file, in both forms.
func TestWellKnownTypeOfARecord(t *testing.T) {
	typed := func(name, text string) string { return `{"@type":"google.protobuf.` + name + `","value":` + text + "}" }
	odd := func(fields string) proto.Message {
		v := &structpb.Value{}
		if err := proto.Unmarshal([]byte(fields), v); err != nil {
			t.Fatal(err)
		}
		return &structpb.Struct{Fields: map[string]*structpb.Value{"v": v}}
	}
	object := func(members map[string]any) proto.Message {
		s, err := structpb.NewStruct(members)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	lookalike := map[string]any{"@type": "google.protobuf.Value", "value": 1}
	for want, message := range map[string]proto.Message{
		`{"a":[1,"x",null,{"b":true}],"c":null}`:                               object(map[string]any{"a": []any{1, "x", nil, map[string]any{"b": true}}, "c": nil}),
		`{"v":` + typedValue + `,"number_value":"NaN"}}`:                       odd("\x11\x00\x00\x00\x00\x00\x00\xf8\x7f"),
		`{"v":` + typedValue + `,"null_value":3}}`:                             odd("\x08\x03"),
		`{"v":` + typedValue + `}}`:                                            odd(""),
		`{"v":"NaN"}`:                                                          odd("\x1a\x03NaN"),
		`{"v":` + typedValue + `,"struct_value":` + typed("Value", "1") + "}}": object(map[string]any{"v": lookalike}),
		typed("Struct", typed("Value", "1")):                                   object(lookalike),
		typed("Value", typedValue+`,"number_value":"-Infinity"}`):              structpb.NewNumberValue(math.Inf(-1)),
		typed("Value", "null"):                                                 structpb.NewNullValue(),
		typed("ListValue", "[]"):                                               &structpb.ListValue{},
		typed("StringValue", `"5"`):                                            wrapperspb.String("5"),
		typed("Int64Value", "5"):                                               wrapperspb.Int64(5),
		"5":                                                                    wrapperspb.Double(5),
		"1970-01-01T00:00:07Z":                                                 &timestamppb.Timestamp{Seconds: 7},
		`{"seconds":999999999999,"nanos":0}`:                                   &timestamppb.Timestamp{Seconds: 999999999999},
		"7s":                                                                   &durationpb.Duration{Seconds: 7},
		"aB":                                                                   &fieldmaskpb.FieldMask{Paths: []string{"a_b"}},
		`{"type_url":"t/Unknown","value":""}`:                                  &anypb.Any{TypeUrl: "t/Unknown"},
		`{"@type":"t/google.protobuf.Duration","value":"0s"}`:                  &anypb.Any{TypeUrl: "t/google.protobuf.Duration"},
	} {
		d := message.ProtoReflect().Descriptor()
		value, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(appendIndexes(schemaid.Prefix(1), []int64{int64(d.Index())}), message)
		if err != nil {
			t.Fatal(err)
		}
		descriptor := mustParse(t, Protobuf, base64.StdEncoding.EncodeToString(marshalDescriptor(protodesc.ToFileDescriptorProto(d.ParentFile()))))
		for _, s := range []*Schema{descriptor, formatted(t, descriptor, false)} {
			if text, copied := copyOf(t, s, value); text != want || string(copied) != string(value) {
				t.Errorf("%q is printed as %s and copied as %q; want %s", value, text, copied, want)
			}
			if text, _ := s.Forms(false); !Revised(Protobuf, text) {
				t.Errorf("old indexes of %s are kept", d.FullName())
			}
		}
	}
	const own = proto3 + "package google.protobuf; message Timestamp { string zone = 1; }"
	if got, err := decode(mustParse(t, Protobuf, own), []byte("\x00\x0a\x01Z")); string(got) != `{"zone":"Z"}` {
		t.Errorf("another message of that name is decoded as %s, %v", got, err)
	}
	if Revised(Protobuf, proto3+`import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; }`) {
		t.Error("an import rebuilds indexes")
	}
}

func TestProtobufReadsWhatItWrites(t *testing.T) {
	s := mustParse(t, Protobuf, `package p; import "ref.proto"; import "google/protobuf/any.proto";
		import "google/protobuf/timestamp.proto"; import "google/protobuf/field_mask.proto";
		import "google/protobuf/struct.proto"; import "confluent/type/decimal.proto";
		message M { optional google.protobuf.Any any = 1; optional google.protobuf.Timestamp at = 2;
			optional google.protobuf.FieldMask mask = 3; optional confluent.type.Decimal d = 4; optional Maps maps = 5;
			optional group G = 6 { required int32 n = 1; } oneof o { M x = 7; M y = 8; }
			optional google.protobuf.Value v = 9; extensions 100 to 200; }
		message Maps { map<bool, google.protobuf.Any> m = 1; extend M { repeated int32 list = 101; } }
		extend M { optional string e = 100; optional M more = 102; }`,
		Reference{"ref.proto", proto3 + "package r; message Pay { string who = 1; }"})
	for _, record := range []string{
		`{"any":{"@type":"type.googleapis.com/r.Pay","who":"alice"}}`,
		`{"any":{"@type":"t/p.M"}}`,
		`{"any":{"@type":"t/p.M","any":{"@type":"t/google.protobuf.Timestamp","value":"2026-01-31T12:00:00Z"}}}`,
		`{"any":{"@type":"t/confluent.type.Decimal","value":1.50}}`,
		`{"any":{"type_url":"t/Unknown","value":"CgF4"}}`,
		`{"any":{"type_url":"t/r.Pay","value":"/w=="}}`,
		`{"any":{"type_url":"","value":""}}`,
		`{"maps":{"m":{"true":{"@type":"t/r.Pay","who":""}}}}`,
		`{"at":{"seconds":999999999999,"nanos":0},"mask":{"paths":["a.B"]}}`,
		`{"mask":"a.fooBar,c"}`, `{"mask":""}`, `{"any":{"@type":"t/google.protobuf.FieldMask","value":"a"}}`,
		`{"any":{"@type":"t/google.protobuf.Duration","value":"1.000001s"}}`,
		`{"d":-1.28}`, `{"d":128}`, `{"d":0.00}`, `{"d":5e3}`, `{"g":{"n":1},"x":{},"v":null}`,
		`{"[p.e]":"x","[p.more]":{"[p.Maps.list]":[1]}}`,
	} {
		raw, err := s.Encode(1, []byte(record), "")
		if err != nil {
			t.Errorf("%s: %v", record, err)
		} else if got, err := decode(s, raw[5:]); err != nil || string(got) != record {
			t.Errorf("got  %s, %v\nwant %s", got, err, record)
		}
	}
	for _, record := range []string{
		`{"x":{},"y":{}}`, `{"nope":1}`, `{"g":{}}`, `{"x":1}`, `{"maps":{"m":[]}}`, `{"any":{"@type":"t/Unknown"}}`,
		`{"at":{"seconds":"x"}}`, `[]`,
	} {
		if raw, err := s.Encode(1, []byte(record), ""); err == nil {
			t.Errorf("%s is encoded as %s", record, base64.StdEncoding.EncodeToString(raw))
		}
	}
}

func TestLastMapEntryWins(t *testing.T) {
	s := mustParse(t, Protobuf, proto3+"message M { map<int32, M> m = 1; }")
	entry := func(key, content string) string {
		return string(appendBytesField(nil, 1, appendBytesField([]byte(key), 2, []byte(content))))
	}
	one, two := entry("\x08\x01", ""), entry("\x08\x02", "")
	for payload, want := range map[string]string{
		two + one:                              `{"m":{"2":{"m":{}},"1":{"m":{}}}}`,
		one + two + entry("\x08\x01", two+two): `{"m":{"2":{"m":{}},"1":{"m":{"2":{"m":{}}}}}}`,
		entry("", one) + entry("\x08\x00", ""): `{"m":{"0":{"m":{}}}}`,
	} {
		if got, err := decode(s, []byte("\x00"+payload)); err != nil || string(got) != want {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
	}
}

func TestOnlyPublicImports(t *testing.T) {
	wrapper := func(field string) *Schema {
		return mustParse(t, Protobuf, proto3+`import public "a";`,
			Reference{"b", proto3 + "package c; message F {" + field + "}"}, Reference{"a", proto3 + `import public "b";`})
	}
	s := wrapper("string a = 1;")
	raw, err := s.Encode(1, []byte(`{"a":"x"}`), "F")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := decode(s, raw[5:]); string(got) != `{"a":"x"}` {
		t.Errorf("got %s, %v", got, err)
	}
	if len(wrapper("int32 a = 1;").Problems(s)) == 0 {
		t.Error("a changed type is compatible")
	}
}

func TestRenamedOneof(t *testing.T) {
	writer := mustParse(t, Protobuf, proto3+"message M { oneof o { bool a = 1; bool b = 2; } }")
	for reader, compatible := range map[string]bool{
		"oneof p { bool a = 1; bool b = 2; }": true, "": true,
		"oneof p { bool a = 1; }": false, "oneof o { bool c = 3; }": false,
	} {
		if got := mustParse(t, Protobuf, proto3+"message M {"+reader+"}").Problems(writer); compatible != (len(got) == 0) {
			t.Errorf("%s: %q", reader, got)
		}
	}
}
