package serde

import "testing"

func TestReprintedSchemasKeepTheirIdentity(t *testing.T) {
	const meta = proto3 + `import "confluent/meta.proto"; `
	const entry = "message EEntry { option map_entry = true; optional int32 key = 1; optional int32 value = 2; }"
	const counted = "message M { repeated EEntry e = 1; " + entry + " message N {} }"
	const uncounted = "message M { repeated EEntry e = 1; message N {} " + entry + " }"
	field := func(options string) string { return meta + "message M { int32 a = 1 [" + options + "]; }" }
	for _, c := range []struct {
		schemaType, first, second string
		same, normalized          bool
	}{
		{Protobuf, "message M { message N {} map<bool, N> m = 1; }", "message M { map<bool, N> m = 1; message N {} }", true, true},
		{Protobuf, "message M { message N {} optional group G = 1 {} optional N n = 2; }",
			"message M { optional N n = 2; optional group G = 1 {} message N {} }", true, true},
		{Protobuf, "message M {} service S { rpc R(M) returns (M) {} }", "message M {} service S { rpc R(M) returns (M); }", true, true},
		{Protobuf, `import public "google/type/date.proto"; import "google/type/money.proto";`,
			`import "google/type/money.proto"; import public "google/type/date.proto";`, true, true},
		{Protobuf, "message M { reserved 5, 2; } enum E { A = 0; C = 2; B = 1; }",
			"message M { reserved 2; reserved 5; } enum E { A = 0; B = 1; C = 2; }", false, true},
		{Protobuf, field(`(x) = {a: 1 b {c: 'd'} a: 0x2}`), field(`(x) = {a: [1, 2], b: {c: "d"}}`), true, true},
		{Protobuf, field(`(x) = {a: 1 a: 2}`), field(`(x) = {a: [2, 1]}`), false, false},
		{Protobuf, field(`(confluent.field_meta).tags = ["a", /* ], */ "b,]",], deprecated = true`),
			field(`deprecated = true, (confluent.field_meta) = {tags: ["a", "b,]"]}`), true, true},
		{Protobuf, `option (x) = [{a: [1, 2]}, {a: 3}]; option (y) = [];`,
			`option (x) = {a: [1, 2]}; option (x) = {a: 3}; option (y) = {};`, true, true},
		{Avro, avroRecordOf(`{"name":"a","type":"double","default":1e3,"p":0.10}`),
			avroRecordOf(`{"name":"a","type":"double","default":1000.0,"p":0.1}`), true, true},
		{Avro, avroRecordOf(`{"name":"a","type":"float","default":"1.5"}`),
			avroRecordOf(`{"name":"a","type":"float","default":1.5}`), true, true},
		{JSON, `{"minimum":1.0,"maximum":1e3}`, `{"minimum":1,"maximum":1E+3}`, true, true},
		{JSON, `{"title":"a","type":"string","title":"b"}`, `{"title":"b","type":"string"}`, true, true},
		{JSON, `{"title":"a","type":"string"}`, `{"type":"string","title":"a"}`, false, true},
		{JSON, `{"const":{"aliases":["a","a"]}}`, `{"const":{"aliases":["a"]}}`, false, false},
		{Avro, avroRecordOf(`{"name":"a","type":{"type":"map","values":"string"},"default":{"type":"float","default":"1"}}`),
			avroRecordOf(`{"name":"a","type":{"type":"map","values":"string"},"default":{"type":"float","default":"1.0"}}`), false, false},
		{Protobuf, "message A {" + counted + "} message B {" + uncounted + "}", "message A {" + uncounted + "} message B {" + counted + "}", false, false},
		{JSON, `{"const":9007199254740993}`, `{"const":9007199254740992}`, false, false},
	} {
		first, second := mustParse(t, c.schemaType, c.first), mustParse(t, c.schemaType, c.second)
		same, normalized := sameIdentity(first, second, false), sameIdentity(first, second, true)
		if same != c.same || normalized != c.normalized {
			t.Errorf("%s and %s: same %t, when normalized %t", c.first, c.second, same, normalized)
		}
	}
}

func TestImportedProtobufMayHaveMistakes(t *testing.T) {
	const m = "message M { optional E e = 1; } "
	for _, text := range []string{
		proto3 + m + "enum D { B = 0; } enum E { A = 0; B = 1; }",
		proto3 + m + "enum E { B = 1; A = 0; }",
		proto3 + m + "enum E { A = 0; B = 1; C = 1; }",
		proto3 + m + "enum E { option allow_alias = true; A = 0; B = 1; }",
		proto3 + m + "enum E { A = 0; B = 1; reserved 1; }",
		proto3 + m + "enum E { A = 0; B = 1; E_B = 2; }",
		proto3 + m + "enum E { A = 0; B = 1; } message N { int32 a_b = 1; int32 aB = 2; }",
		proto3 + m + `enum E { A = 0; B = 1; } message N { reserved 1, 1 to 2; reserved "a"; int32 a = 1; }`,
		proto3 + m + `enum E { A = 0; B = 1; } message N { repeated string a = 1 [packed = true]; }`,
		proto3 + m + `enum E { A = 0; B = 1; } message N { int32 a = 1 [default = 1]; }`,
		proto3 + m + `import "google/type/date.proto"; import "google/type/date.proto"; enum E { A = 0; B = 1; }`,
		proto3 + m + `import "validate/validate.proto"; enum E { A = 0; B = 1 [(validate.x) = 1]; }`,
		m + "enum E { A = 0; B = 1; } message N { int32 a = 1; }",
	} {
		if _, err := Parse(Source{Type: Protobuf, Text: text, Strict: true}); err == nil {
			t.Errorf("%s is accepted as a new schema", text)
		}
		s, err := Parse(Source{Type: Protobuf, Text: text})
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		s.Identity(true)
		value, err := s.Encode(1, []byte(`{"e":"B"}`), "")
		if got, _ := decode(s, []byte("\x00\x08\x01")); err != nil || string(value[5:]) != "\x00\x08\x01" || string(got) != `{"e":"B"}` {
			t.Errorf("%s: encoded as %q, %v, and decoded as %s", text, value, err, got)
		}
	}
}
