package serde

import "testing"

func TestQuoteNumbers(t *testing.T) {
	for schemaType, text := range map[string]string{
		Avro: `{"type":"record","name":"R","fields":[{"name":"a","type":"string"},{"name":"b","type":["null","string"]},
			{"name":"n","type":["string","int"]}]}`,
		Protobuf: proto3 + `import "google/protobuf/wrappers.proto";
			message M { string a = 1; google.protobuf.StringValue b = 2; int32 n = 3; }`,
		JSON: `{"properties":{"a":{"type":"string"},"b":{"oneOf":[{"type":"null"},{"type":"string"}]},"n":{}}}`,
	} {
		got := mustParse(t, schemaType, text).QuoteNumbers([]byte(`{"a":42,"b":1.50,"n":7,"other":1}`), "")
		if string(got) != `{"a":"42","b":"1.50","n":7,"other":1}` {
			t.Errorf("%s: %s", schemaType, got)
		}
	}
}
