package cli

import (
	"strings"
	"testing"
)

func TestProduceReadsExports(t *testing.T) {
	_, flags := node(t)
	t.Setenv("CHRONIK_BOOTSTRAP_SERVER", flags[1])
	const head = `{"topic":"old","partition":3,"offset":7,"timestamp":"2020-01-02T03:04:05.006Z",`
	export := head + `"key":"k","source":{"value":"on","n":1.0}}
` + head + `"source":{"value":"two\nlines"},"wrapped":"text"}
` + head + `"source":{"value":[1]},"wrapped":"json"}
` + head + `"source":{"value_base64":"/wA="},"wrapped":"binary"}
` + head + `"key":"gone","source":{"value":null},"wrapped":"tombstone"}
`
	ok(t, "", "topic", "create", "new", "-p", "1", "-c", "retention.ms=-1")
	ok(t, export, "produce", "new", "--input", "json")
	want := "k={\"value\":\"on\",\"n\":1.0};=two\nlines;=[1];=\xff\x00;gone=;"
	if got := ok(t, "", "consume", "new", "--format", "%k=%v;"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	got := ok(t, "", "consume", "new", "--format", "json")
	if got != ok(t, "", "consume", "new", "--json") || !strings.Contains(got, `"2020-01-02T03:04:05.006Z","key":"gone","value":null`) {
		t.Errorf("--format json: %s", got)
	}
	if r := command(t, export, "produce", "whole"); r.code != 0 || !strings.Contains(r.stderr, "add --input json") {
		t.Errorf("without --input: %+v", r)
	}
	if r := command(t, `{"key":"k","source":{"app":"shop"}}`, "produce", "new", "--input", "json"); r.code != 1 {
		t.Errorf("an event with a field named source: %+v", r)
	}
	if r := command(t, "// exported\n[\n{}\n]", "produce", "lines"); !strings.Contains(r.stderr, "Line 2 starts as JSON") {
		t.Errorf("an array after a comment: %+v", r)
	}
	if r := command(t, "[\n{}\n]", "produce", "lines", "--input", "text"); !strings.Contains(r.stderr, "Produced 3 records") {
		t.Errorf("--input text: %+v", r)
	}
}

func TestJSONThatIsStoredByLinesGetsAWarning(t *testing.T) {
	_, flags := node(t)
	for text, want := range map[string]string{
		"{}\n{\n  \"a\": 1\n}\n":          "Line 2 starts as JSON",
		"{\n\"a\":1\n},\n{\n\"a\":2\n}\n": "Line 1 starts as JSON",
		`[{"a":1},{"a":2}`:                "Line 1 starts as JSON",
		`[{"a":NaN},{"a":2}]`:             "Line 1 starts as JSON",
	} {
		if r := command(t, text, append([]string{"produce", "t"}, flags...)...); r.code != 0 || !strings.Contains(r.stderr, want) {
			t.Errorf("%q: %+v", text, r)
		}
	}
}

func TestRepeatedFlagGetsAWarning(t *testing.T) {
	_, flags := node(t)
	ok(t, "", append([]string{"topic", "create", "b"}, flags...)...)
	r := command(t, "", append([]string{"group", "reset", "g", "--topic", "a", "--topic", "b", "--to", "earliest"}, flags...)...)
	if !strings.Contains(r.stderr, "--topic is given more than once") {
		t.Errorf("%+v", r)
	}
	r = command(t, "v", append([]string{"produce", "b", "-H", "a=1", "-H", "b=2"}, flags...)...)
	if r.code != 0 || strings.Contains(r.stderr, "more than once") {
		t.Errorf("%+v", r)
	}
}
