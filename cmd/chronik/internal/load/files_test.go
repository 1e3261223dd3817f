package load

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"fmt"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

func gzipped(text string) string {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	w.Write([]byte(text))
	w.Close()
	return packed.String()
}

func TestCompressedAndBinaryFiles(t *testing.T) {
	var archive, sheet bytes.Buffer
	files := tar.NewWriter(&archive)
	files.WriteHeader(&tar.Header{Name: "app.log"})
	files.Close()
	parts := zip.NewWriter(&sheet)
	parts.Create("xl/workbook.xml")
	parts.Close()
	encoder, _ := zstd.NewWriter(nil)
	const binary = "error: the input is not text"
	for input, want := range map[string]string{
		gzipped("a\nb\n"):                              "a|b",
		gzipped("a\n") + gzipped("b\n"):                "a|b",
		gzipped(gzipped(`[{"a":1}]`)):                  `{"a":1}`,
		string(encoder.EncodeAll([]byte("a\nb"), nil)): "a|b",
		"\x50\x2a\x4d\x18\x00\x00\x00\x00" + string(encoder.EncodeAll([]byte("a"), nil)): "a",
		"\x80\x05\x95\x10\x00":          binary,
		"PK is a word\nPAR1 too":        "PK is a word|PAR1 too",
		gzipped(archive.String()):       binary,
		sheet.String():                  binary,
		"a\x00\n\x00":                   binary, // UTF-16 without a byte-order mark
		"8=FIX.4.4\x019=5\n\x1b[31mBMW": "8=FIX.4.4\x019=5|\x1b[31mBMW",
	} {
		if got := valuesOfInput(&Reader{}, strings.NewReader(input)); !strings.HasPrefix(got, want) {
			t.Errorf("%.30q: got %.100q, want %q", input, got, want)
		}
	}
	if got := valuesOfInput(&Reader{Input: "whole"}, strings.NewReader(gzipped("a"))); got != gzipped("a") {
		t.Errorf("--input whole has changed the file to %q", got)
	}
	if got := Extension("Orders.CSV.gz"); got != ".csv" {
		t.Errorf("the extension is %q", got)
	}
}

func TestTruncatedGzipStoresNoPartOfALine(t *testing.T) {
	var text strings.Builder
	for i := range 300 {
		fmt.Fprintf(&text, "line %d ends\n", i*7919)
	}
	packed := gzipped(text.String())
	for size := 3; size < len(packed); size += 11 {
		values := strings.Split(valuesOfInput(&Reader{}, strings.NewReader(packed[:size])), "|")
		for i, value := range values {
			if last := i == len(values)-1; last != strings.HasPrefix(value, "error: ") || !last && !strings.HasSuffix(value, " ends") {
				t.Fatalf("with %d bytes, value %d of %d is %q", size, i, len(values), value)
			}
		}
	}
}

func TestCSVHeaderRow(t *testing.T) {
	const refused = "error: the first row looks like data"
	for input, want := range map[string]string{
		"1,\"Anna\",12.5\n2,\"Omar\",99\n":        refused,
		"Anna,2026-12-03\nOmar,2026-12-14\n":      refused,
		"Anna,anna@example.com\n":                 refused,
		"192.0.2.1,GET\n192.0.2.2,PUT\n":          refused,
		"country,2025,2026\nPeru,1,2\n":           `{"country":"Peru","2025":1,"2026":2}`,
		",name,total\n0,Anna,12.5\n1,Omar,99.0\n": `{"index":0,"name":"Anna","total":12.5}|`,
		",index\n0,a\n,index\n1,b\n":              `{"level_0":0,"index":"a"}|{"level_0":1,"index":"b"}`,
		",0,1\n0,a,b\n":                           `{"index":0,"0":"a","1":"b"}`,
	} {
		if got := valuesOfInput(&Reader{Input: "csv"}, strings.NewReader(input)); !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %q, want %q", input, got, want)
		}
	}
	if got := valuesOfInput(&Reader{Input: "csv", HeaderRow: true}, strings.NewReader("500,404\n1,2\n")); got != `{"500":1,"404":2}` {
		t.Errorf("with --header-row: %q", got)
	}
}

func TestAmbiguousInputGetsAWarning(t *testing.T) {
	for input, want := range map[string]string{
		"id,a|b|c\n1,1|2|3\n": "another delimiter", "k,v,w\n,sum,max\n": "second header row", "a;b\n1,5;2\n": "", "a,b\n,2\n": "",
	} {
		got, rows := "", newCSVRecords(strings.NewReader(input), &Reader{})
		rows.warn = func(text string) { got += text }
		if _, _, err := rows.next(); err != nil || !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: %q, %v", input, got, err)
		}
	}
	got := ""
	export := exportReader{warn: func(text string) { got += text }}
	if _, err := export.parse([]byte(`{"topic":"t","key":"k","timestamp":1,"offset":0}`)); err != nil || !strings.Contains(got, "tombstones") {
		t.Errorf("a line of rpk without a value: %q, %v", got, err)
	}
}

func TestExportsOfKcatAndRpk(t *testing.T) {
	const want = `2 1768478400000 "k" "{\"ts\":1}" [{"h" "1"} {"h" ""}]`
	for _, text := range []string{
		`{"topic":"t","partition":2,"offset":7,"tstype":"create","ts":1768478400000,"broker":1,"headers":["h","1","h",null],"key":"k","payload":"{\"ts\":1}"}`,
		"{\n  \"topic\": \"t\",\n" + `  "key": "k", "value": "{\"ts\":1}", "headers": [{"key": "h", "value": "1"}, {"key": "h"}],` +
			"\n" + `  "timestamp": 1768478400000, "partition": 2, "offset": 7` + "\n}\n",
	} {
		r, _, err := (&Reader{Input: "json", DetectJSON: true}).Records(strings.NewReader(text))()
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if got := fmt.Sprintf("%d %d %q %q %q", r.Partition, r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers); got != want {
			t.Errorf("%s: got %s", text, got)
		}
	}
}

func TestExportWithoutValuesIsNoTombstone(t *testing.T) {
	for _, instead := range []string{`"value_size":3`, `"payload":null,"payload_error":"invalid"`} {
		if _, is, err := parseForeign([]byte(`{"topic":"t","offset":7,"ts":1,"key":"k",` + instead + `}`)); !is || err == nil {
			t.Errorf("%s was read as a record", instead)
		}
	}
}
