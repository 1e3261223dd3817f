package load

import (
	"regexp"
	"strings"
	"testing"
)

// A number is stored as its author meant it, or the command names the cell that it cannot decide.
func TestNumbersAsSpreadsheetsWriteThem(t *testing.T) {
	const amounts = "12.5 1250.75 -3"
	late := strings.Repeat("1;", csvSample/3)
	for _, c := range []struct{ cells, decimal, want, warning string }{
		{cells: "12.5;1250.75;-3", want: amounts},
		{cells: "12,5;1250,75;-3", want: amounts},
		{cells: "12,5;1.250,75;-3", want: amounts},
		{cells: "12,5;1\u202f250,75;-3", want: amounts},
		{cells: "12.5;1,250.75;-3", want: amounts},
		{cells: "12.5;1'250.75;-3", want: amounts},
		{cells: "1.250;1,250;0,5;1 000", want: "1250 1.250 0.5 1000"},
		{cells: "1.250;1,250;0.5;1,25,000", want: "1.250 1250 0.5 125000", warning: "If they are lists"},
		{cells: "1,5E+03;n/a;1e-7", want: `1.5E+03 "n/a" 1e-7`},
		{cells: "1\u00a0250;1'250;−3", want: "1250 1250 -3"},
		{cells: "3.25-", want: `"3.25-"`, warning: "plain numbers"},
		{cells: "1,250;17", want: `error: column "n" has 1,250`},
		{cells: "1.250;0.5;0,5", want: `error: column "n" has 1.250`},
		{cells: "1,250;17", decimal: "point", want: "1250 17"},
		{cells: "1,250;1.250;2.5", decimal: "comma", want: `1.250 1250 "2.5"`, warning: "do not fit --decimal"},
		{cells: "1,250;1.250;2,5", decimal: "none", want: `"1,250" 1.250 "2,5"`},
		{cells: "1.250;17", want: "1.250 17", warning: "read with a decimal point"},
		{cells: "1,2;1,2,3;4", want: `"1,2" "1,2,3" 4`},
		{cells: "192.168.100.200;007;+1;12e3;1.2.3", want: `"192.168.100.200" "007" "+1" "12e3" "1.2.3"`},
		{cells: "555 123 456", want: `"555 123 456"`, warning: "stored as text"},
		{cells: "12,50 €", want: `"12,50 €"`, warning: "plain numbers"},
		{cells: late + "1,250;2,5", want: `"1,250" 2.5`, warning: "stored as text"},
	} {
		reader := &Reader{Input: "csv", Delimiter: ";", Decimal: c.decimal, Regular: true}
		file := "n;k\n" + strings.ReplaceAll(c.cells+";", ";", ";k\n")
		got := regexp.MustCompile(`\{"n":|,"k":"k"\}`).ReplaceAllString(valuesOfInput(reader, strings.NewReader(file)), "")
		got = strings.ReplaceAll(got, "|", " ")
		if strings.HasPrefix(c.cells, late) {
			got = strings.TrimLeft(got, "1 ")
		}
		warnings := strings.Join(reader.Warnings(), "\n")
		if got != c.want && !(strings.HasPrefix(c.want, "error") && strings.HasPrefix(got, c.want)) ||
			!strings.Contains(warnings, c.warning) || (warnings == "") != (c.warning == "") {
			t.Errorf("%.50s with --decimal %q: %.200s, want %s; warnings: %s", c.cells, c.decimal, got, c.want, warnings)
		}
	}
	if got := valuesOfInput(&Reader{Input: "csv"}, strings.NewReader("count;price\n1.250;0,5\n")); got != `{"count":1250,"price":0.5}` {
		t.Errorf("a column does not follow the others: %s", got)
	}
}

func TestLineEndsAndBlankLines(t *testing.T) {
	const want = `{"n":1}|{"n":2}`
	for _, c := range []struct {
		reader     *Reader
		text, want string
	}{
		{&Reader{Input: "csv"}, "n\r1\r2\r", want},
		{&Reader{File: "a.jsonl"}, "{\"n\":1}\r{\"n\":2}\r", want},
		{&Reader{}, "\n{\"n\":1}\n \t\r\n{\"n\":2}\n\n", want},
		{&Reader{File: "a.ndjson.gz"}, gzipped("1\n\n[2]\n"), "1|[2]"},
		{&Reader{File: "a.jsonl"}, "// exported today\n{}\n", "error: " + errNotJSON.Error()},
		{&Reader{Input: "csv"}, "Report,sales\nBy,Ann\nid,name,amount\n", "error: " + tooManyCells(3, []string{"Report", "sales"}, ',').Error()},
		{&Reader{}, "a\n\nb\rc\n", "a||b\rc"},
		{&Reader{Tombstones: true}, "{}\n\n{}\n", "{}||{}"},
	} {
		if got := valuesOfInput(c.reader, strings.NewReader(c.text)); got != c.want {
			t.Errorf("%q: %q, want %q", c.text, got, c.want)
		}
	}
}
