package serde

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
)

func avroRecordOf(fields string) string {
	return `{"type":"record","name":"R","fields":[` + fields + `]}`
}

func TestWhichAvroSchemasAreNew(t *testing.T) {
	const fixed = `{"type":"fixed","name":"F","size":1}`
	chain := func(n int) string {
		text := "["
		for i := range n {
			text += fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"f","type":"R%d"}]},`, i, i+1)
		}
		return text + fmt.Sprintf(`{"type":"fixed","name":"R%d","size":1}]`, n)
	}
	doubling := `{"type":"record","name":"D0","fields":[{"name":"n","type":"int","default":0}]}`
	for i := range 30 { // its defaults expand to 2^30 values
		doubling = fmt.Sprintf(`{"type":"record","name":"D%d","fields":[{"name":"a","type":%s,"default":{}},
			{"name":"b","type":"D%d","default":{}}]}`, i+1, doubling, i)
	}
	for _, c := range [][2]string{ // schema, problem
		{doubling, ""},
		{`{"type":"record","name":"Größe","namespace":"my-db.public","fields":[]}`, ""},
		{avroRecordOf(`{"name":"a","type":"string","default":null}`), ""},
		{avroRecordOf(`{"name":"a","type":["null","int"],"default":"null"}`), ""},
		{`{"type":"bytes","logicalType":"decimal"}`, ""},
		{avroRecordOf(`{"name":"a","type":["null","F"]},{"name":"b","type":{"type":"map","values":` + fixed + `}}`), ""},
		{`["n.I",{"type":"record","name":"n.O","fields":[{"name":"i","type":{"type":"record","name":"I","fields":[
			{"name":"o","type":["null","O"]}]}}]}]`, ""},
		{chain(10), ""},
		{chain(50), "nested deeper"},
		{chain(500), "nested deeper"},
		{avroRecordOf(`{"name":"a","type":"F"},{"name":"b","type":` + fixed + `},{"name":"c","type":` + fixed + `}`),
			"already defined"},
		{avroRecordOf(`{"name":"a","type":"F"}`), "undefined type"},
		{`{"type":"fixed","name":"1F","size":1}`, "invalid name"},
		{avroRecordOf(`{"name":"a","type":"int","order":"up"}`), "order"},
		{`{"type":"enum","name":"E","symbols":["A B"]}`, "invalid name"},
		{`{"type":"enum","name":"E","symbols":["A","A"]}`, "twice"},
		{`{"type":"enum","name":"E","symbols":["A"],"default":"B"}`, "not one of its symbols"},
	} {
		s, err := Parse(Source{Type: Avro, Text: c[0], Strict: true})
		if (err == nil) != (c[1] == "") || !strings.Contains(fmt.Sprint(err), c[1]) {
			t.Errorf("%.200s: %v, want %q", c[0], err, c[1])
		} else if err == nil {
			stored, _ := s.Forms(false)
			if again, _ := mustParse(t, Avro, stored).Forms(false); again != stored {
				t.Errorf("%s is stored again as %s", stored, again)
			}
		}
	}
}

func TestAvroValues(t *testing.T) {
	decimal := func(members string) string { return `{"logicalType":"decimal",` + members + `}` }
	money := decimal(`"type":"bytes","precision":4,"scale":2`)
	const one = `"AQ=="`
	for _, c := range []struct{ schema, in, payload, out string }{ // no payload: rejected
		{money, "-99.99", "\xd8\xf1", ""},
		{`["null",` + money + `]`, "0.01", "\x02\x02\x01", ""},
		{money, "100", "", ""},
		{money, "0.001", "", ""},
		{decimal(`"type":"bytes"`), one, "\x01", ""},
		{decimal(`"type":"bytes","precision":1,"scale":2`), one, "\x01", ""},
		{decimal(`"type":"fixed","name":"F","size":1,"precision":3`), one, "\x01", ""},
		{decimal(`"type":"fixed","name":"F","size":1,"precision":2`), "1", "\x01", ""},
		{`{"type":"bytes","connect.name":"` + connectDecimal + `","connect.parameters":{"scale":"1"}}`, "0.1", "\x01", ""},
		{`["float","double"]`, "0.1", "\x00\xcd\xcc\xcc\x3d", ""},
		{`["float","double"]`, "16777217", "\x02\x00\x00\x00\x10\x00\x00\x70\x41", ""},
		{`["float","double"]`, "1.00000000000000000001", "\x02\x00\x00\x00\x00\x00\x00\xf0\x3f", "1"},
		{`["double","long"]`, "9007199254740993", "\x02\x82\x80\x80\x80\x80\x80\x80\x20", ""},
		{`["null","float"]`, "1.000000001", "\x02\x00\x00\x80\x3f", "1"},
		{`{"type":"record","name":"E","connect.name":"db.t.Envelope","fields":[{"name":"ts_us","type":"long"},
			{"name":"ts_ns","type":"long"}]}`,
			`{"ts_us":"1970-01-01T00:00:00.000001Z","ts_ns":"1970-01-01T00:00:00.000000001Z"}`, "\x02\x02", ""},
	} {
		s := mustParse(t, Avro, c.schema)
		value, err := s.Encode(1, []byte(c.in), "")
		if (err != nil) != (c.payload == "") || err == nil && string(value[5:]) != c.payload {
			t.Errorf("%s as %s: %q, %v; want %q", c.in, c.schema, value, err, c.payload)
		} else if got, _ := decode(s, []byte(c.payload)); err == nil && string(got) != cmp.Or(c.out, c.in) {
			t.Errorf("%s as %s is decoded as %s", c.in, c.schema, got)
		}
	}
}

func TestAvroComments(t *testing.T) {
	const plain = `{"type":"enum","name":"E","doc":"a \" // b /* c","symbols":["A"]}`
	commented := "// \"one\n" + strings.Replace(plain, `,"symbols"`, " /* \"two\n*/,\"symbols\"", 1) + " // end"
	if v, err := parseJSON(withoutComments(commented)); err != nil || string(v.append(nil, false)) != plain {
		t.Errorf("%q is read as %q: %v", commented, withoutComments(commented), err)
	}
	if _, err := Parse(Source{Type: Avro, Text: "/* one\ntwo */ nul"}); err == nil || !strings.Contains(err.Error(), "line 2, column 8") {
		t.Errorf("an error after a comment: %v", err)
	}
}
