package serde

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

func mustParse(t testing.TB, schemaType, text string, references ...Reference) *Schema {
	t.Helper()
	s, err := Parse(Source{Type: schemaType, Text: text, References: references})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return s
}

func decoderOf(s *Schema, memory *budget.Meter) *Decoder {
	return NewDecoder(func(context.Context, schemaid.Ref) (Entry, error) { return Entry{Sum: 1, Schema: s}, nil }, memory)
}

// decode returns the JSON of a payload.
func decode(s *Schema, payload []byte) ([]byte, error) {
	d := decoderOf(s, nil)
	err := d.walk(&d.value, s, &schemaid.Frame{Payload: payload})
	return d.value.out, err
}

const proto3 = `syntax = "proto3"; `

// roundTrips are records that Decode writes as Encode reads them.
var roundTrips = []struct{ schemaType, schema, record string }{
	{Avro, `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"customer","type":"string"},
		{"name":"state","type":{"type":"enum","name":"State","symbols":["NEW","PAID"]}},{"name":"gift","type":"boolean"},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"note","type":["null","string"]},
		{"name":"total","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}},
		{"name":"lines","type":{"type":"array","items":{"type":"record","name":"Line","fields":[
			{"name":"item","type":"string"},{"name":"count","type":"int"},{"name":"weight","type":"double"}]}}},
		{"name":"tags","type":{"type":"map","values":"string"}}]}`,
		`{"id":9007199254740993,"customer":"Zoë \"Z\" Miller","state":"PAID","gift":false,"at":"2026-01-31T12:00:00.25Z",` +
			`"note":"leave it at the door","total":-0.05,"lines":[{"item":"kettle","count":1,"weight":1.25},` +
			`{"item":"green tea","count":12,"weight":0.1}],"tags":{"channel":"web","region":"eu-west"}}`},
	{Protobuf, proto3 + `import "google/protobuf/timestamp.proto";
		message Order { uint32 id = 1; string customer = 2; State state = 3; bool gift = 4; google.protobuf.Timestamp at = 5;
			optional string note = 6; double total = 7; repeated Line lines = 8; map<string, string> tags = 9;
			enum State { NEW = 0; PAID = 1; } message Line { string item = 1; int32 count = 2; double weight = 3; } }`,
		`{"id":4007199254,"customer":"Zoë \"Z\" Miller","state":"PAID","gift":false,"at":"2026-01-31T12:00:00.25Z",` +
			`"note":"leave it at the door","total":-0.05,"lines":[{"item":"kettle","count":1,"weight":1.25},` +
			`{"item":"green tea","count":12,"weight":0.1}],"tags":{"channel":"web","region":"eu-west"}}`},
	{JSON, `{"type":"object","properties":{"id":{"type":"integer"}}}`, `{"id":1,"more":[true]}`},
	{Avro, `{"type":"record","name":"Envelope","connect.name":"db.orders.Envelope","fields":[{"name":"op","type":"string"},
		{"name":"ts_ms","type":["null","long"]},{"name":"day","type":{"type":"int","connect.name":"io.debezium.time.Date"}},
		{"name":"at","type":{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}},
		{"name":"id","type":{"type":"fixed","name":"Id","size":16,"logicalType":"uuid"}},{"name":"f","type":"float"},
		{"name":"n","type":{"type":"record","name":"V","connect.name":"io.debezium.data.VariableScaleDecimal",
			"fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}}]}`,
		`{"op":"u","ts_ms":"2026-01-31T12:00:00Z","day":"1969-12-31","at":"1969-12-31T23:59:59.000001Z",` +
			`"id":"00112233-4455-6677-8899-aabbccddeeff","f":"NaN","n":-123456789012345678901234567890.120}`},
	{Avro, `"bytes"`, `"AAEC"`},
	{Protobuf, proto3 + `import "google/protobuf/struct.proto"; import "google/protobuf/wrappers.proto";
		import "google/protobuf/duration.proto"; import "google/type/money.proto"; import "confluent/meta.proto";
		message M { google.protobuf.Struct s = 1; google.protobuf.Int32Value w = 2; google.protobuf.Duration d = 3;
			google.type.Money price = 4 [(confluent.field_meta) = {doc: "x"}]; repeated E e = 5;
			message EEntry { option map_entry = true; int32 key = 1; bool value = 2; } repeated MEntry m = 6; enum E { A = 0; }
			message MEntry { option map_entry = true; int32 key = 1; bool value = 2; } }`,
		`{"s":{"a":[1,null,"x"]},"w":0,"d":"-1.500s","price":{"currency_code":"","units":3,"nanos":0},` +
			`"e":["A",7],"m":{"-1":true}}`},
}

func TestRoundTrips(t *testing.T) {
	for _, c := range roundTrips {
		s := mustParse(t, c.schemaType, c.schema)
		value, err := s.Encode(1, []byte(c.record), "")
		if err != nil {
			t.Fatalf("%s: %v", c.record, err)
		}
		if got, err := decode(s, value[5:]); err != nil || string(got) != c.record {
			t.Errorf("got  %s, %v\nwant %s", got, err, c.record)
		}
	}
}

func TestDecodingAllocatesNothing(t *testing.T) {
	for _, c := range roundTrips[:2] {
		s := mustParse(t, c.schemaType, c.schema)
		value, _ := s.Encode(1, []byte(c.record), "")
		d := decoderOf(s, nil)
		if n := testing.AllocsPerRun(10, func() { _, _ = d.Decode(t.Context(), nil, value, schemaid.Headers{}) }); n > 0 {
			t.Errorf("%s: %v allocations", c.schemaType, n)
		}
	}
}

func BenchmarkDecode(b *testing.B) {
	for _, c := range roundTrips[:2] {
		b.Run(c.schemaType, func(b *testing.B) {
			s := mustParse(b, c.schemaType, c.schema)
			value, _ := s.Encode(1, []byte(c.record), "")
			d := decoderOf(s, nil)
			b.ReportAllocs()
			for b.Loop() {
				if r, _ := d.Decode(b.Context(), nil, value, schemaid.Headers{}); !r.ValueDecoded {
					b.Fatal(r.Problem)
				}
			}
			b.ReportMetric(float64(len(c.record)), "JSON-bytes")
		})
	}
}

func TestInvalidSchemasSayWhere(t *testing.T) {
	for _, c := range [][3]string{
		{Avro, "{\"type\":\"array\",\n\"items\":\"Nope\"}", `line 2, column 9: undefined type "Nope"`},
		{Avro, `{"type":"record","name":"R","fields":[{"name":"a-b","type":"int"}]}`, `column 39: invalid name "a-b"`},
		{Avro, strings.Repeat("[", 200), "nested deeper"},
		{Protobuf, proto3 + "\nmessage M { Nope n = 1; }", "line 2, column 13"},
		{Protobuf, proto3 + `import "other.proto";`, "not listed under references"},
		{Protobuf, strings.Repeat("message M {", 200), "nested deeper"},
		{Protobuf, "nonsense", "neither a .proto file nor a descriptor"},
		{JSON, "{\"properties\":\n{\"a\":{\"type\":7}}}", "line 2, column 14"},
		{JSON, `{"$ref":"other.json"}`, `"other.json" is not listed under references`},
		{JSON, `{"maximum":1e99999}`, "too many digits"},
	} {
		if _, err := Parse(Source{Type: c[0], Text: c[1], Strict: true}); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%.80s: %v, want %s", c[1], err, c[2])
		}
	}
}

func TestBuiltInFilesCompile(t *testing.T) {
	text := proto3 + `import "confluent/type/decimal.proto"; import "confluent/type/variant.proto";`
	for _, name := range strings.Fields(`calendar_period color date datetime dayofweek decimal expr fraction interval latlng
		localized_text money month phone_number postal_address quaternion timeofday`) {
		text += `import "google/type/` + name + `.proto";`
	}
	s := mustParse(t, Protobuf, text+"message M { confluent.type.Decimal d = 1; }")
	if got, err := decode(s, []byte("\x00\x0a\x05\x0a\x01\x7b\x18\x02")); string(got) != `{"d":1.23}` {
		t.Errorf("got %s, %v", got, err)
	}
}

// Stored fingerprints depend on the canonical forms: a change gives registered schemas new ids.
func TestCanonicalFormsAreFrozen(t *testing.T) {
	var got []string
	for _, c := range roundTrips {
		s := mustParse(t, c.schemaType, c.schema)
		_, exact := s.Forms(false)
		_, normal := s.Forms(true)
		got = append(got, fmt.Sprintf("%.3x", sha256.Sum256(append(exact, normal...))))
	}
	if want := "dac59c cb52fd 8d981f 7367bf 89d540 347a7b"; strings.Join(got, " ") != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestProtobufTextAndDescriptorAreOneSchema(t *testing.T) {
	s := mustParse(t, Protobuf, proto3+`// comment
		package p; import "confluent/meta.proto";
		message M { string first_name = 2 [(confluent.field_meta) = {doc: "x"}]; optional int32 n = 1; map<string, M> m = 3; }`)
	_, want := s.Forms(false)
	s = mustParse(t, Protobuf, base64.StdEncoding.EncodeToString(want)) // without json_name, as Python sends it
	for _, serialized := range []bool{true, false} {
		text, err := s.Format(serialized)
		if err != nil {
			t.Fatal(err)
		}
		s = mustParse(t, Protobuf, text)
		if _, got := s.Forms(false); string(got) != string(want) {
			t.Errorf("%s is another schema", text)
		}
	}
}

func TestMessageIndexes(t *testing.T) {
	s := mustParse(t, Protobuf, proto3+"message A {} message B { map<int32, int32> m = 1; message C {} }")
	for indexes, want := range map[string]string{
		"\x00": "A", "\x02\x02": "B", "\x04\x02\x02": "B.C", "\x04\x02\x00": "B.C", "\x02\x04": "", "\x01": "", "": "",
	} {
		if got := s.RecordName(&schemaid.Frame{Payload: []byte(indexes)}); got != want {
			t.Errorf("%q selects %q, want %q", indexes, got, want)
		}
	}
}

func TestSmallRecordsCannotTakeMuch(t *testing.T) {
	for schema, payload := range map[string]string{
		`{"type":"array","items":"null"}`:                                 "\xfe\xff\xff\xff\xff\xff\xff\xff\x7f",
		`{"type":"record","name":"R","fields":[{"name":"r","type":"R"}]}`: "",
	} {
		if _, err := decode(mustParse(t, Avro, schema), []byte(payload)); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%s: %v", schema, err)
		}
	}
	doubling := `{"$ref":"#/definitions/d0","definitions":{"d40":false`
	for i := range 40 {
		doubling += fmt.Sprintf(`,"d%d":{"anyOf":[{"$ref":"#/definitions/d%d"},{"$ref":"#/definitions/d%[2]d"}]}`, i, i+1)
	}
	if _, err := mustParse(t, JSON, doubling+"}}").Encode(1, []byte("1"), ""); !errors.Is(err, ErrTooLarge) {
		t.Errorf("exponential validation: %v", err)
	}
}

func TestLargeRecordsAreReserved(t *testing.T) {
	s := mustParse(t, Avro, `{"type":"array","items":"string"}`)
	value, _ := s.Encode(1, []byte(`["`+strings.Repeat("x", 1<<20)+`"]`), "")
	for limit, fits := range map[int64]bool{1 << 20: false, 64 << 20: true} {
		d := decoderOf(s, budget.NewPool("test", limit).Meter(""))
		if r, err := d.Decode(t.Context(), nil, value, schemaid.Headers{}); r.ValueDecoded != fits || (err == nil) != fits {
			t.Errorf("within %d bytes: decoded %t, %v", limit, r.ValueDecoded, err)
		}
	}
}

func TestCompatibility(t *testing.T) {
	m := func(body string) string { return proto3 + "message M {" + body + "}" }
	const a, closed = `"properties":{"a":{"type":"string"}}`, `"additionalProperties":false`
	for _, c := range [][4]string{ // type, writer, reader, problem
		{Protobuf, m("int32 a = 1; string b = 2;"), m("int64 c = 1; bool d = 3;"), ""},
		{Protobuf, m("int32 a = 1;"), m("oneof o { int32 a = 1; string b = 2; }"), ""},
		{Protobuf, m("string a = 1;"), m("repeated bytes a = 1;"), ""},
		{Protobuf, m("int32 a = 1;"), m("optional int32 a = 1;"), ""},
		{Protobuf, m("int32 a = 1;"), m("sint32 a = 1;"), "FIELD_KIND_CHANGED"},
		{Protobuf, m("int32 a = 1;"), m("repeated int32 a = 1;"), ""},
		{Protobuf, m("repeated int32 a = 1;"), m("int32 a = 1;"), "FIELD_NUMERIC_LABEL_CHANGED"},
		{Protobuf, m("message N {}"), m(""), "MESSAGE_REMOVED"},
		{Protobuf, m("message N {} N a = 1;"), m("message N {} M a = 1;"), "FIELD_NAMED_TYPE_CHANGED"},
		{Protobuf, m("bool a = 1; bool b = 2;"), m("oneof o { bool a = 1; bool b = 2; }"), "MULTIPLE_FIELDS_MOVED"},
		{Protobuf, m("bool a = 1; oneof o { bool b = 2; }"), m("oneof o { bool a = 1; bool b = 2; }"), "EXISTING_ONEOF"},
		{Protobuf, m("oneof o { bool a = 1; bool b = 2; }"), m("oneof o { bool a = 1; }"), "ONEOF_FIELD_REMOVED"},
		{Protobuf, "message M {}", "message M { required bool a = 1; }", "REQUIRED_FIELD_ADDED"},
		{Protobuf, m(""), m("") + "package p;", "PACKAGE_CHANGED"},
		{JSON, `{` + closed + `}`, `{` + a + `,` + closed + `}`, ""},
		{JSON, `{` + a + `}`, `{}`, ""},
		{JSON, `{"enum":[1,2]}`, `{"type":"number","maximum":2}`, ""},
		{JSON, `{"oneOf":[{"type":"null"},{"type":"integer"}]}`, `{"oneOf":[{"type":"string"},{"type":"number"},{"type":"null"}]}`, ""},
		{JSON, `{"properties":{"next":{"$ref":"#"}},"required":["a"]}`, `{"properties":{"next":{"$ref":"#"}}}`, ""},
		{JSON, `{}`, `{` + a + `}`, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"},
		{JSON, `{` + a + `,` + closed + `}`, `{` + closed + `}`, "PROPERTY_REMOVED_FROM_CLOSED"},
		{JSON, `{"properties":{"a":{"type":"number"}}}`, `{` + a + `}`, "#/properties/a: TYPE_NARROWED"},
		{JSON, `{` + a + `}`, `{` + a + `,"required":["a"]}`, "REQUIRED_ATTRIBUTE_ADDED"},
	} {
		got := strings.Join(mustParse(t, c[0], c[2]).Problems(mustParse(t, c[0], c[1])), "; ")
		if !strings.Contains(got, c[3]) || c[3] == "" && got != "" {
			t.Errorf("%s read by %s: %q, want %q", c[1], c[2], got, c[3])
		}
	}
}

func TestHundredthsAreTheShortestForm(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 2))
	for range 200_000 {
		f := float64(chance.Int64N(1<<chance.IntN(50))-3) / []float64{1, 10, 100, 1000}[chance.IntN(4)]
		if got, want := string(appendFloat(nil, f, 64)), strconv.FormatFloat(f, 'f', -1, 64); got != want && f < 1e15 {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
}

func TestInstantsAreRFC3339(t *testing.T) {
	for seconds := int64(firstSecond); seconds <= lastSecond; seconds += (lastSecond - firstSecond) / 9973 {
		for _, nanos := range []int64{0, 1, 100, 5e8, 120e6, 999_999_999, 1_001_000} {
			at := time.Unix(seconds, nanos).UTC()
			if got, want := appendInstant([]byte("x"), at), `x"`+at.Format(time.RFC3339Nano)+`"`; string(got) != want {
				t.Fatalf("got %s, want %s", got, want)
			}
		}
	}
}
