package serde

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// copyOf decodes a value and encodes its text again, as consume and produce do.
func copyOf(t *testing.T, s *Schema, value []byte) (text string, copied []byte) {
	t.Helper()
	d := decoderOf(s, nil)
	d.Exact = true
	r, err := d.Decode(t.Context(), nil, value, schemaid.Headers{})
	if err != nil || !r.ValueDecoded {
		t.Fatalf("%q: %v %s", value, err, r.Problem)
	}
	copied, err = s.EncodeText(1, r.Value, "")
	if err != nil {
		t.Errorf("%s: %v", r.Value, err)
	}
	return string(r.Value), copied
}

func TestCopyingKeepsTheType(t *testing.T) {
	record := func(name, fields string) string { return strings.Replace(avroRecordOf(fields), `"R"`, `"`+name+`"`, 1) }
	const id, note = `{"name":"id","type":"long"}`, `,{"name":"note","type":"string","default":""}`
	events := "[" + record("Created", id) + "," + record("n.Deleted", id) + "," + record("Noted", id+note) + "]"
	const messages = proto3 + "package p; message A { int32 id = 1; message N {} } message B { int32 id = 1; }"
	for _, c := range [][4]string{ // type, schema, payload, text
		{Avro, events, "\x00\x0e", `{"Created":{"id":7}}`},
		{Avro, events, "\x02\x0e", `{"n.Deleted":{"id":7}}`},
		{Avro, events, "\x04\x0e\x00", `{"id":7,"note":""}`},
		{Avro, "[" + record("Noted", id+note) + "," + record("Created", id) + "]", "\x02\x0e", `{"id":7}`},
		{Avro, `["null",` + record("R", id) + "]", "\x02\x0e", `{"id":7}`},
		{Avro, `["null",{"type":"map","values":"null"}]`, "\x02\x02\x08null\x00", `{"map":{"null":null}}`},
		{Avro, `["int","long","double"]`, "\x00\x0e", `7`},
		{Avro, `["int","long","double"]`, "\x02\x0e", `{"long":7}`},
		{Avro, `["string","bytes"]`, "\x02\x02a", `{"bytes":"YQ=="}`},
		{Avro, `["string",{"type":"int","logicalType":"date"}]`, "\x02\x00", `{"int":"1970-01-01"}`},
		{Avro, `["null","int","string"]`, "\x04\x08null", `"null"`},
		{Avro, `["null","int","string"]`, "\x04\x0442", `"42"`},
		{Avro, `"string"`, "\x0442", `42`},
		{Avro, `"string"`, "\x04{}", `{}`},
		{Avro, `"string"`, "\x06\"a\"", `"\"a\""`},
		{Avro, `"string"`, "\x06a\nb", `"a\nb"`},
		{Avro, `"string"`, "\x00", `""`},
		{JSON, `{}`, `"true"`, `"true"`},
		{JSON, `{}`, `"{a"`, `"{a"`},
		{JSON, `{}`, `"a"`, `a`},
		{Protobuf, messages, "\x00\x08\x07", `{"id":7}`},
		{Protobuf, messages, "\x02\x02\x08\x07", `{"@type":"p.B","id":7}`},
		{Protobuf, messages + "message C { bool c = 1; }", "\x02\x04\x08\x01", `{"c":true}`},
		{Protobuf, messages, "\x04\x00\x00", `{"@type":"p.A.N"}`},
	} {
		value := append(schemaid.Prefix(1), c[2]...)
		if text, copied := copyOf(t, mustParse(t, c[0], c[1]), value); text != c[3] || !bytes.Equal(copied, value) {
			t.Errorf("%q of %s is printed as %s and copied as %q; want %s", c[2], c[1], text, copied, c[3])
		}
	}
	for _, c := range [][4]string{ // type, schema, text, error
		{Avro, events, `{"id":7}`, "several branches"},
		{Avro, `["string",` + record("R", id) + "]", `{"id":"x"}`, "not a valid"},
		{JSON, `{"required":["a"]}`, `{"b":1}`, "missing"},
		{JSON, `{"required":["a"]}`, `{"a":1`, "invalid JSON"},
		{Protobuf, messages, `{"@type":"p.C"}`, "no such message"},
		{Protobuf, messages + "message C { bool c = 1; } message D { bool c = 1; }", `{"c":true}`, `"@type":"p.C"`},
	} {
		if _, err := mustParse(t, c[0], c[1]).EncodeText(1, []byte(c[2]), ""); err == nil || !strings.Contains(err.Error(), c[3]) {
			t.Errorf("%s as %s: %v, want %s", c[2], c[1], err, c[3])
		}
	}
}

func TestCopyingRandomAvro(t *testing.T) {
	for seed := range 300 {
		text, chance := pairOf(seed, (*variation).avro)[0], rand.New(rand.NewPCG(uint64(seed), 3))
		s := mustParse(t, Avro, text)
		root := s.language.(*avroType)
		value := appendRandomAvro(schemaid.Prefix(1), root, chance)
		printed, copied := copyOf(t, s, value)
		if again, _ := copyOf(t, s, copied); again != printed || !strings.Contains(text, "items") &&
			!strings.Contains(text, "values") && !bytes.Equal(copied, value) { // blocks may be joined
			t.Errorf("%q of %s is printed as %s, and copied as %q", value, text, printed, copied)
		}
	}
}

func TestWhatIsNotPrintedIsReported(t *testing.T) {
	d := decoderOf(mustParse(t, Protobuf, "message M { optional string s = 1; }"), nil)
	d.Exact = true
	for payload, lost := range map[string]bool{"\x0a\x01a": false, "\x0a\x01\xff": true, "\x10\x01": true} {
		r, _ := d.Decode(t.Context(), nil, append(schemaid.Prefix(1), "\x00"+payload...), schemaid.Headers{})
		if (r.Lost != "") != lost {
			t.Errorf("%q: %q", payload, r.Lost)
		}
	}
}

func TestTheSchemaDecidesTheTypesOfCells(t *testing.T) {
	const row = `{"s":" 42","t":"true","empty":null,"n":"+007","f":"12e3","b":"TRUE","list":"[1]","left":null}`
	const want = `{"s":" 42","t":"true","empty":"","n":7,"f":12000,"b":true,"list":[1]`
	for schemaType, text := range map[string]string{
		Avro: avroRecordOf(`{"name":"s","type":"string"},{"name":"t","type":["null","string"]},{"name":"empty","type":"string"},
			{"name":"n","type":"long"},{"name":"f","type":"double"},{"name":"b","type":["null","boolean"]},
			{"name":"list","type":{"type":"array","items":"int"}},{"name":"left","type":"int","default":0}`),
		Protobuf: proto3 + `import "google/protobuf/wrappers.proto"; message M { string s = 1;
			google.protobuf.StringValue t = 2; string empty = 3; int64 n = 4; double f = 5; bool b = 6;
			repeated int32 list = 7; int32 left = 8; }`,
		JSON: `{"allOf":[{"$ref":"#/definitions/d"}],"definitions":{"d":{"additionalProperties":{"type":"string"},
			"properties":{"n":{"type":"integer"},"f":{"type":"number"},"b":{"oneOf":[{"type":"null"},{"type":"boolean"}]},
			"list":{"type":"array"},"left":{"type":"integer"}}}}}`,
	} {
		s := mustParse(t, schemaType, text)
		value, err := s.EncodeRow(1, []byte(row), "")
		if err != nil {
			t.Fatalf("%s: %v", schemaType, err)
		}
		if got, _ := decode(s, value[5:]); !strings.HasPrefix(strings.Replace(string(got), "12e3", "12000", 1), want) {
			t.Errorf("%s: %s", schemaType, got)
		}
		for _, wrong := range []string{`"n":"x"`, `"n":"."`, `"n":"1.5"`, `"m":"1","n":"e1"`} {
			if _, err := s.EncodeRow(1, []byte(strings.Replace(row, `"n":"+007"`, wrong, 1)), ""); err == nil {
				t.Errorf("%s accepts %s", schemaType, wrong)
			}
		}
	}
}
