package cli

import (
	"strings"
	"testing"
)

func TestProduceWithASchema(t *testing.T) {
	_, flags := node(t)
	for _, step := range [][3]string{ // input, command, output
		{`syntax = "proto3"; message M { string s = 1; int32 n = 2; }`, "schema register t-value -", "with id 1"},
		{"", "topic create t --config search.enable=true", ""},
		{"{}\n\n \n{}\n\n", "produce t --schema t-value", "Produced 2 records"},
		{`[{"n":1},{"n":2}]`, "produce t --schema t-value", "Produced 2 records"},
		{"s,n\n42,7\n", "produce t --schema t-value --input csv", "Produced 1 record"},
		{"", "search t n:7", `{"s":"42","n":7}`},
		{`"long"`, "schema register t-key -", "with id 2"},
		{"s,n\n 42 ,008\n", "produce t --schema t-value --input csv --key-schema t-key --key-column n", "Produced 1 record"},
		{"", `consume t --decode --format %k=%v\n`, `8={"s":" 42 ","n":8}`},
		{"\x00\x00\x00\x00\x09x", "produce t --input whole", "Produced 1 record"},
		{"", "search t", "(not decoded: value: schema 9 is not in the registry)"},
		{"", "search t --json", `"undecoded":"value: schema 9 is not in the registry"`},
		{`{"type":"array","items":{"type":"map","values":"int"}}`, "schema register lists -", "with id 3"},
		{`[{"n":1},{"n":2}]`, "produce lists --schema lists", "Produced 1 record"},
		{"", "topic create v --config confluent.value.schema.validation=true", ""},
		{"{}", "produce v --schema t-value", "each value must have a schema of the subject v-value"},
	} {
		r := command(t, step[0], append(strings.Fields(step[1]), flags...)...)
		if !strings.Contains(r.stdout+r.stderr, step[2]) {
			t.Fatalf("chronik %s: want %q, got %s%s", step[1], step[2], r.stdout, r.stderr)
		}
	}
}

// A schema changes which columns are numbers, and not how a number is read.
func TestCSVNumbersWithASchema(t *testing.T) {
	_, flags := node(t)
	for subject, schema := range map[string]string{
		"avro":  `{"type":"record","name":"A","fields":[{"name":"s","type":"string"},{"name":"n","type":["null","double"]}]}`,
		"proto": `syntax = "proto3"; message M { string s = 1; double n = 2; }`,
		"json":  `{"type":"object","properties":{"s":{"type":"string"},"n":{"type":"number","minimum":1.1}}}`,
	} {
		for _, step := range [][3]string{ // input, command, output
			{schema, "schema register NAME -", "with id"},
			{"s;n\n1,250;1.250\n7,5;12,5\n", "produce NAME --schema NAME --input csv", "Produced 2 records"},
			{"s;n\n1,250;2.250\n", "produce NAME --schema NAME --input csv --decimal comma", "Produced 1 record"},
			{"s,n\n\"1,5\",3.250\n", "produce NAME --schema NAME --input csv", "Produced 1 record"},
			{"s;n\nx;1,250\n", "produce NAME --schema NAME --input csv", "--decimal comma"},
			{"", "consume NAME --decode", `{"s":"1,250","n":1250} {"s":"7,5","n":12.5} {"s":"1,250","n":2250} {"s":"1,5","n":3.25`},
		} {
			r := command(t, step[0], append(strings.Fields(strings.ReplaceAll(step[1], "NAME", subject)), flags...)...)
			if got := strings.NewReplacer("\n", " ", ".0}", "}").Replace(r.stdout + r.stderr); !strings.Contains(got, step[2]) {
				t.Fatalf("%s: chronik %s: want %q, got %s", subject, step[1], step[2], got)
			}
		}
	}
}

// TestDecodedCopiesAreRightOrSaySo loads what consume and search print, where that is not the whole record.
func TestDecodedCopiesAreRightOrSaySo(t *testing.T) {
	_, flags := node(t)
	const (
		hit    = `{"topic":"t","partition":0,"offset":1,"key":"k","source":{"n":1}}` + "\n"
		header = `{"value":"{\"n\":1}","headers":{"__value_schema_id":"x","other":"y"}}`
	)
	for _, step := range [][3]string{ // input, command, output
		{`{"type":"record","name":"A","fields":[{"name":"n","type":"int"}]}`, "schema register a -", "with id 1"},
		{`{"type":"record","name":"B","fields":[{"name":"n","type":"int"}]}`, "schema register b -", "with id 2"},
		{header, "produce t --input json --schema a", "Produced 1 record"},
		{"", "consume t --json --decode", `"headers":{"other":"y"}`},
		{header, "produce plain --input json", "consumers will misread it"},
		{"{\"n\":2}\n\n", "produce t --schema b", "Blank lines were skipped"},
		{"", "consume t --decode", "more than one schema"},
		{hit + hit, "produce plain --input json", "not exact copies"},
		{"", "topic create compacted -c cleanup.policy=compact", ""},
		{hit + hit, "produce compacted --input json", `line 2: the key "k" is repeated`},
		{`syntax = "proto3"; package google.protobuf; message StringValue { string value = 1; }`, "schema register s -", "with id 3"},
		{"x", "produce s --schema s", "Produced 1 record"},
		{"", `consume s --decode --format [%v]`, "[x]"},
		{"", "consume t --decode --json", `{"warning":"the records have more than one schema`},
		{hit, "produce plain --input json --json", `{"warning":"The lines are search hits`},
		{`syntax = "proto3"; message E { map<int32, int32> m = 1; message A { int32 a = 1; } message B { int32 b = 1; } }`,
			"schema register e -", "with id 4"},
		{"", "topic create e -c search.enable=true", ""},
		{`{"b":5}`, "produce e --schema e", "Produced 1 record"},
		{"", "consume e --decode", "shown as E.B but may be E.A"},
		{"", "search e b:5", "shown as E.B but may be E.A"},
		{strings.Repeat("[", 200), "schema register deep - --type avro", "Schema is too large: line"},
	} {
		if r := command(t, step[0], append(strings.Fields(step[1]), flags...)...); !strings.Contains(r.stdout+r.stderr, step[2]) {
			t.Errorf("%s: %+v, want %q", step[1], r, step[2])
		}
	}
}
