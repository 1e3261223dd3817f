package serde

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
)

// For each type of field and each spelling of a value, the encoder writes the bytes that Protobuf's library does, or both fail.
func TestScalarsAgreeWithProtojson(t *testing.T) {
	values := strings.Fields(`0 -0 1 -1 1.5 -0.0 1e2 1e39 2147483648 -2147483649 4294967296 9223372036854775808 18446744073709551616
		"0" "7" "-7" "+7" "007" "1_0" "" "NaN" "B" "A" "QQ==" true false "true" {} []`)
	for kind := range strings.FieldsSeq("double float int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool string bytes E") {
		s, err := Parse(Source{Type: Protobuf, Text: strings.ReplaceAll(`syntax = "proto3"; enum E { A = 0; B = -1; }
			message M { oneof o { T one = 1; } T plain = 7; optional T maybe = 3; repeated T list = 4; repeated T loose = 5 [packed = false];
			map<string, T> named = 6; M inner = 2; }`, "T", kind)})
		if err != nil {
			t.Fatal(err)
		}
		file := s.language.(*protoFile)
		for _, v := range values {
			for _, form := range []string{
				`{"plain":%s}`, `{"list":%s}`, `{"named":{"b":%s,"":%[1]s,"a":%[1]s}}`,
				`{"plain":%s,"one":%[1]s,"maybe":%[1]s,"loose":[%[1]s,%[1]s],"list":[%[1]s,%[1]s],"inner":{"plain":%[1]s,"list":[]}}`,
			} {
				text, message := fmt.Sprintf(form, v), dynamicpb.NewMessage(file.messages[0].descriptor)
				wantErr := protojson.Unmarshal([]byte(text), message)
				want, _ := proto.MarshalOptions{Deterministic: true}.Marshal(message)
				parsed, _ := parseJSON(text)
				got, err := file.marshal(file.messages[0], parsed)
				if (err == nil) != (wantErr == nil) || err == nil && !bytes.Equal(got, want) {
					t.Errorf("%s, %s: %x, %v; want %x, %v", kind, text, got, err, want, wantErr)
				}
			}
		}
	}
}
