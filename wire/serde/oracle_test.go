package serde

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os/exec"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/twmb/avro"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// FuzzAvroWalker checks that the library reads the walker's output as the same value as the bytes, and that the walker
// reads everything that the library writes.
func FuzzAvroWalker(f *testing.F) {
	const text = `{"type":"record","name":"R","fields":[{"name":"i","type":"int"},{"name":"s","type":["null","string","R"]},
		{"name":"m","type":{"type":"map","values":{"type":"array","items":"long"}}},{"name":"b","type":"bytes"},
		{"name":"e","type":{"type":"enum","name":"E","symbols":["A","B"]}},{"name":"t","type":"boolean"}]}`
	ours, theirs := mustParse(f, Avro, text), avro.MustParse(text)
	f.Add([]byte("\x01\x02\x04hi\x02\x02k\x03\x04\x02\x04\x00\x00\x02x\x02\x01"))
	f.Add([]byte("\x00\x04\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"))
	testutil.Fuzz(f, func(t *testing.T, payload []byte) {
		got, err := decode(ours, payload)
		var record any
		if rest, failed := theirs.Decode(payload, &record); failed != nil || len(rest) > 0 {
			return
		}
		if canonical, _ := theirs.Encode(record); err != nil && err != errDepth && bytes.Equal(canonical, payload) {
			t.Fatalf("the walker says %v about %v", err, record)
		}
		if want, _ := json.Marshal(record); err == nil && !bytes.ContainsRune(got, utf8.RuneError) && !sameJSON(got, want) {
			t.Fatalf("got %s, want %s", got, want)
		}
	})
}

func sameJSON(a, b []byte) bool {
	var values [2]any
	for i, text := range [][]byte{a, b} {
		in := json.NewDecoder(bytes.NewReader(text))
		in.UseNumber()
		if in.Decode(&values[i]) != nil {
			return false
		}
	}
	return reflect.DeepEqual(values[0], values[1])
}

// FuzzProtobufWalker: the library reads the walker's JSON as the message that it reads from the bytes.
func FuzzProtobufWalker(f *testing.F) {
	ours := mustParse(f, Protobuf, proto3+`message M { int32 i = 1; string s = 2; M m = 3; repeated sint64 r = 4;
		oneof o { uint64 u = 5; M n = 6; } repeated M ms = 7; map<int32, E> map = 8; repeated float f = 9; bytes b = 10;
		optional bool t = 11; sfixed64 x = 12; map<string, string> tags = 14; sint32 z = 15; enum E { A = 0; B = 1; } }`)
	descriptor := ours.language.(*protoFile).messages[0].descriptor
	f.Add([]byte("\x12\x01x\x08\x7f\x1a\x02\x08\x01\x1a\x02\x20\x03\x22\x02\x01\x02\x20\x05\x32\x02\x08\x01\x28\x01\x32\x00"))
	f.Add([]byte("\x3a\x00\x3a\x02\x58\x00\x42\x04\x10\x01\x08\x02\x4d\x00\x00\x80\x3f\x52\x01\xff\x78\x03\x61aaaaaaaa"))
	f.Add([]byte("\x72\x06\x0a\x01b\x12\x01x\x72\x06\x12\x01y\x0a\x01a\x72\x05\x0a\x01b\x12\x00\x72\x02\x0a\x00\x28\xff\xff\x01"))
	testutil.Fuzz(f, func(t *testing.T, payload []byte) {
		got, err := decode(ours, append([]byte{0}, payload...))
		want, back := dynamicpb.NewMessage(descriptor), dynamicpb.NewMessage(descriptor)
		if err == nil && !json.Valid(got) {
			t.Fatalf("not JSON: %s", got)
		}
		if !unmarshals(payload, want) || err == errDepth || err != nil && strings.Contains(err.Error(), "wrong wire type") {
			return
		}
		if err == nil {
			err = protojson.Unmarshal(got, back)
		}
		if err != nil || !proto.Equal(back, want) {
			t.Fatalf("got %s, %v; want %v", got, err, want)
		}
	})
}

// unmarshals reports false also if the library panics, as it does over a map key with two wire types.
func unmarshals(payload []byte, m proto.Message) (ok bool) {
	defer func() { ok = recover() == nil && ok }()
	return proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(payload, m) == nil
}

// variation draws the same numbers for both schemas of a pair, except for a few.
type variation struct {
	shared, own *rand.Rand
	names       int
}

func pairOf(seed int, generate func(v *variation, depth int) string) (pair [2]string) {
	for i := range pair {
		shared := rand.New(rand.NewPCG(uint64(seed), 0))
		pair[i] = generate(&variation{shared: shared, own: rand.New(rand.NewPCG(uint64(seed), uint64(i+1)))}, 3)
	}
	return pair
}

func (v *variation) intn(n int) int {
	if shared := v.shared.IntN(n); v.own.IntN(12) > 0 {
		return shared
	}
	return v.own.IntN(n)
}

func (v *variation) pick(options ...string) string { return options[v.intn(len(options))] }

func (v *variation) avro(depth int) string {
	name := func() string {
		v.names++
		return fmt.Sprintf(`"name":"N%d"`, v.names) +
			v.pick("", "", `,"namespace":"a.b"`, `,"doc":"é\n"`, fmt.Sprintf(`,"x":[1,{}],"aliases":["N%d"]`, v.names+1))
	}
	switch v.intn(1 + min(depth, 1)*7) {
	case 0:
		return v.pick(`"int"`, `{"type":"long"}`, `"float"`, `"double"`, `"string"`, `"bytes"`, `"boolean"`,
			`{"logicalType":"date","type":"int"}`)
	case 1:
		return `{"symbols":["A"` + v.pick("", `,"B"`) + `],"type":"enum",` + name() + v.pick("", `,"default":"A"`) + "}"
	case 2:
		return `{"type":"fixed","size":` + v.pick("1", "2") + "," + name() + "}"
	case 3:
		return v.pick(`{"type":"array","items":`, `{"type":"map","values":`) + v.avro(depth-1) + "}"
	case 4:
		if branch := v.avro(depth - 1); branch[0] != '[' {
			return v.pick(`["null",`, "[") + branch + "]"
		}
		return `["int","string"]`
	}
	record := `{"type":"record",` + name() + `,"fields":[{"type":"int","name":` +
		v.pick(`"a"`, `"b","default":1`, `"c","aliases":["a"],"order":"ignore","p":true`) + "}"
	for i := range v.intn(3) {
		record += fmt.Sprintf(`,{"name":"f%d","type":%s}`, i, v.avro(depth-1))
	}
	return record + "]}"
}

// TestAvroAgreesWithJava compares texts and verdicts with those of org.apache.avro.
func TestAvroAgreesWithJava(t *testing.T) {
	testutil.SkipUnlessFull(t, "test-full")
	const jars = "../../.cache/schemas/jars"
	var input strings.Builder
	var want []string
	for seed := range 20_000 {
		pair := pairOf(seed, (*variation).avro)
		reader, writer := mustParse(t, Avro, pair[0]), mustParse(t, Avro, pair[1])
		text, _ := reader.Forms(false)
		fmt.Fprintf(&input, "%s\t%s\n", pair[0], pair[1])
		want = append(want, fmt.Sprintln(len(reader.Problems(writer)) == 0, text))
	}
	java := exec.CommandContext(t.Context(), "java", "-cp", jars+"/*", "testdata/Verdicts.java")
	java.Stdin, java.Stderr = strings.NewReader(input.String()), t.Output()
	out, err := java.Output()
	got, pairs := strings.SplitAfter(string(out), "\n"), strings.Split(input.String(), "\n")
	if err != nil || len(got) != len(want)+1 {
		t.Fatalf("%d lines, %v", len(got), err)
	}
	for i := range want {
		if got[i] != want[i] {
			t.Fatalf("reader and writer: %s\nJava: %sours: %s", pairs[i], got[i], want[i])
		}
	}
	t.Logf("%d of %d pairs are compatible", strings.Count("\n"+string(out), "\ntrue"), len(want))
}

func (v *variation) jsonSchema(depth int) string {
	var keywords []string
	seen, sub := map[int]bool{}, func() string { return v.jsonSchema(depth - 1) }
	for range v.intn(4) {
		keyword := v.intn(6 + min(depth, 1)*10)
		if seen[keyword] {
			continue
		}
		seen[keyword] = true
		keywords = append(keywords, []func() string{
			func() string {
				return `"type":` + v.pick(`"integer"`, `"number"`, `"string"`, `"object"`, `["null","array"]`)
			},
			func() string { return v.pick(`"enum":[1,"a"]`, `"enum":[1,2,"a",{}]`, `"const":1`) },
			func() string {
				return v.pick(`"minimum":`, `"maximum":`, `"exclusiveMaximum":`, `"multipleOf":`) + v.pick("1", "2")
			},
			func() string { return v.pick(`"maxLength":`, `"minItems":`, `"maxProperties":`) + v.pick("1", "2") },
			func() string { return `"required":` + v.pick(`["a"]`, `["a","b"]`) },
			func() string { return v.pick(`"dependencies":{"a":["b"]}`, `"uniqueItems":true`, `"pattern":"^a"`) },
			func() string { return `"properties":{` + v.pick(`"a":`, `"b":`) + sub() + "}" },
			func() string { return `"additionalProperties":` + v.pick("false", sub()) },
			func() string { return `"patternProperties":{` + v.pick(`"a":`, `"[ab]":`) + sub() + "}" },
			func() string { return `"items":` + v.pick(sub(), "["+sub()+"]") },
			func() string { return `"anyOf":[` + sub() + "," + sub() + "]" },
			func() string { return `"oneOf":[` + sub() + "," + sub() + "]" },
			func() string { return `"allOf":[` + sub() + "," + sub() + "]" },
			func() string { return `"not":` + sub() },
			func() string { return `"if":` + sub() + v.pick(`,"then":`, `,"else":`) + sub() },
			func() string { return `"contains":` + sub() },
		}[keyword]())
	}
	return "{" + strings.Join(keywords, ",") + "}"
}

// TestCompatibleJSONSchemasAcceptTheData checks that a document valid under the writer's schema is valid under the
// reader's, apart from the exceptions that Confluent's registry makes, and that each schema is compatible with itself.
func TestCompatibleJSONSchemasAcceptTheData(t *testing.T) {
	leaves := strings.Fields(`null 0 1 2 3 1.5 "" "a" "bcd" {} []`)
	var documents []any
	for _, leaf := range leaves {
		for _, form := range strings.Fields(`# [#] [#,#] [1,#] {"a":#} {"b":#} {"c":#} {"a":1,"b":#} {"a":{"a":#}}`) {
			v, _ := parseJSON(strings.ReplaceAll(form, "#", leaf))
			documents = append(documents, v.native())
		}
	}
	seeds, compatible := 300, 0
	if testutil.Full() {
		seeds = 20_000
	}
	for seed := range seeds {
		pair := pairOf(seed, (*variation).jsonSchema)
		reader, writer := mustParse(t, JSON, pair[0]), mustParse(t, JSON, pair[1])
		var strict comparison
		reader.language.(*jsonSchema).compare(writer.language.(*jsonSchema), &strict, false)
		if problems := reader.Problems(writer); len(problems) > 0 && (pair[0] == pair[1] || len(strict.found) == 0) {
			t.Fatalf("%s does not read %s: %s", pair[0], pair[1], problems)
		} else if len(strict.found) > 0 {
			continue
		}
		compatible++
		valid := func(s *Schema, document any) bool {
			j := s.language.(*jsonSchema)
			_, err := j.validate(j.root, document, math.MaxInt32)
			return err == nil
		}
		for _, document := range documents {
			if valid(writer, document) && !valid(reader, document) {
				t.Fatalf("%s is said to read %s, and rejects %v", pair[0], pair[1], document)
			}
		}
	}
	t.Logf("%d of %d pairs are compatible", compatible, seeds)
	if compatible == 0 {
		t.Error("nothing was tested")
	}
}
