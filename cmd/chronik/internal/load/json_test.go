package load

import (
	"cmp"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
)

// valuesOfInput returns the values that produce makes of a text, separated by |, and then any error.
func valuesOfInput(c *Reader, r io.Reader) string {
	c.Input, c.DetectJSON = cmp.Or(c.Input, "text"), true
	var values []string
	for next := c.Records(r); ; {
		record, _, err := next()
		if err == io.EOF {
			return strings.Join(values, "|")
		} else if err != nil {
			return strings.Join(append(values, "error: "+err.Error()), "|")
		}
		values = append(values, string(record.Value))
	}
}

func TestJSONShapes(t *testing.T) {
	const asLines = "each line"
	for text, want := range map[string]string{
		"[\n  {\"a\": 1.10},\n  {\"b\": [\n    \"<é> x\"\n  ]}\n]\n": `{"a":1.10}|{"b":["<é> x"]}`,
		`[{"a":1},{"id":12345678901234567890}]`:                      `{"a":1}|{"id":12345678901234567890}`,
		"\n [{\"a\":1},\n{\"a\":2}]\n\n":                             `{"a":1}|{"a":2}`,
		"[\n1, \"x\", null, [2]\n]\n[\n3\n]\n[]":                     `1|"x"|null|[2]|3`,
		"{\n  \"a\": 1\n}\n{\n  \"a\": 2\n}\n":                       `{"a":1}|{"a":2}`,
		"{\n  \"a\": 1\n}":                                           `{"a":1}`,
		"[]\n":                                                       "",

		"{\"a\": 1}\n\n{\"a\": 2}\n":          `{"a": 1}|{"a": 2}`,
		"[{\"a\":1}]\n[{\"a\":2}]\n":          asLines,
		"[1, 2, 3]\n":                         asLines,
		"[INFO] up\n[WARN] down\n":            asLines,
		"[2026-01-01 10:00] up\n":             asLines,
		"[    0.000] boot\n[    0.001] cpu\n": asLines,
		"[{\"a\":1}] and text\n":              asLines,
		"[section]\nkey=1\n":                  asLines,
		"[\n":                                 asLines,
		"{\nreturn 1\n}\n":                    asLines,
		"{\"cut\":1,\n{\"a\":2}\n":            asLines,
		"{\n\"config\":1\n}\n[INFO] up\n":     asLines,
		"[\n1\n]\n[INFO] up\n":                asLines,
		"\n\ntext\n":                          asLines,

		"[\n{\"a\":1},\n{\"a\":2},\n]\n":     "error: the input starts as JSON, but is invalid in line 4",
		"[\n{\"a\":1},\n{\"a\":":             "error: the input starts as JSON, but is invalid in line 3",
		"{\n\"a\":1\n}\n{\n\"a\":x\n}\n":     `{"a":1}|error: invalid JSON`,
		"[\n1\n]\n[\n2\n]\n[\n3":             `1|2|3|error: invalid JSON: unexpected end of JSON input`,
		"[\n1\n]\n[\n2\n]\n{\"a\":1}\n[3]\n": `1|2|error: invalid JSON: other text follows`,
	} {
		if want == asLines {
			want = strings.ReplaceAll(strings.TrimSuffix(text, "\n"), "\n", "|")
		}
		windows, wide := strings.ReplaceAll(text, "\n", "\r\n"), []byte{0xff, 0xfe}
		for _, unit := range utf16.Encode([]rune(windows)) {
			wide = append(wide, byte(unit), byte(unit>>8))
		}
		for _, saved := range []string{text, "\ufeff" + windows, string(wide)} {
			for _, r := range []io.Reader{strings.NewReader(saved), iotest.OneByteReader(strings.NewReader(saved))} {
				got := valuesOfInput(&Reader{}, r)
				if got != want && (!strings.Contains(want, "error: ") || !strings.HasPrefix(got, want)) {
					t.Errorf("%q: got %q, want %q", saved, got, want)
				}
			}
		}
	}
}

func TestArrayInOneLine(t *testing.T) {
	for _, c := range []struct {
		cmd        *Reader
		text, want string
	}{
		{&Reader{File: "a.JSON"}, "[1,2]", "1|2"},
		{&Reader{File: "a.jsonl"}, "[{},{}]", "[{},{}]"},
		{&Reader{MatchesSchema: func([]byte) bool { return true }}, "[{},{}]", "[{},{}]"},
		{&Reader{Input: "json"}, `[{"value":"a"},{"value":"b"}]`, "a|b"},
	} {
		if got := valuesOfInput(c.cmd, strings.NewReader(c.text)); got != c.want {
			t.Errorf("%s of %+v: got %q, want %q", c.text, c.cmd, got, c.want)
		}
	}
}

func TestArrayMayBeLongerThanALine(t *testing.T) {
	gap := strings.Repeat(" ", MaxLine/2+1)
	if got := valuesOfInput(&Reader{}, strings.NewReader("[1,"+gap+"2,"+gap+"3]")); got != "1|2|3" {
		t.Errorf("got %.100q", got)
	}
}
