package serde

import (
	"errors"
	"testing"
)

func TestTextThatIsNotUnicodeIsNotEncoded(t *testing.T) {
	for _, src := range []Source{
		{Type: Avro, Text: `{"type":"record","name":"r","fields":[{"name":"s","type":"string"}]}`},
		{Type: JSON, Text: `{"type":"object"}`},
		{Type: Protobuf, Text: `syntax = "proto3"; message M { string s = 1; }`},
	} {
		schema, err := Parse(src)
		if err != nil {
			t.Fatal(err)
		}
		for text, valid := range map[string]bool{
			"caf\xe9": false, "\\n\xe9": false, `\ud800`: false, `\uDC00\ud800x`: false, `\\\ud800`: false,
			"café": true, `\ud83d\ude00`: true, `\\ud800`: true, `\ud7ff`: true,
		} {
			_, err := schema.EncodeText(1, []byte(`{"s":"`+text+`"}`), "")
			if valid && err != nil || !valid && !errors.Is(err, errNotUnicode) {
				t.Errorf("%s, %q: %v", src.Type, text, err)
			}
		}
	}
}
