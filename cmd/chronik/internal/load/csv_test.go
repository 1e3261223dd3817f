package load

import (
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestCSVAsItIsSaved(t *testing.T) {
	read := func(text string) (string, error) {
		var all strings.Builder
		for next := (&Reader{Input: "csv"}).Records(strings.NewReader(text)); ; {
			record, _, err := next()
			if err == io.EOF {
				return all.String(), nil
			} else if err != nil {
				return "", err
			}
			all.Write(record.Value)
		}
	}
	const plain = "id,city,note\n007,Zürich,\"a,b;c\"\n2.5,<b>,\n"
	const want = `{"id":"007","city":"Zürich","note":"a,b;c"}{"id":2.5,"city":"<b>","note":null}`
	semicolons := "id;city;note\r\n007;Zürich;\"a,b;c\"\r\n2.5;<b>;\r\n"
	for name, text := range map[string]string{
		"plain": plain, "byte-order mark": "\ufeff" + plain, "semicolons": semicolons, "sep line": "sep=;\r\n" + semicolons,
		"tabs in UTF-16": inUTF16(binary.LittleEndian, "id\tcity\tnote\r\n007\tZürich\ta,b;c\r\n2.5\t<b>\r\n"),
		"joined files":   "\ufeff" + plain + "\ufeffid,city,note\n",
		"empty rows":     "\n" + plain + ",,\n\n",
	} {
		if got, err := read(text); got != want || err != nil {
			t.Errorf("%s: %s, %v", name, got, err)
		}
	}
	for text, want := range map[string]string{
		"Preis, netto;Menge\n1,5;3\n": `{"Preis, netto":1.5,"Menge":3}`, "a, b\tc\nx, y\tz\n": `{"a, b":"x, y","c":"z"}`,
		"word\nfoo|\nword\n": `{"word":"foo|"}{"word":"word"}`, "a,b\n x,y\n": `{"a":" x","b":"y"}`, "a, b\nx, \"y\"\n": `{"a":"x","b":"y"}`,
		"a,b;c,d\n1,2;3,4\n": `{"a":1,"b;c":"2;3","d":4}`, "\"a, b\",c\n1, x\n": `{"a, b":1,"c":" x"}`,
		",a|b\n0,x|y\n,1e-120\n": `{"index":0,"a|b":"x|y"}{"index":null,"a|b":1e-120}`,
	} {
		if got, err := read(text); got != want || err != nil {
			t.Errorf("%q: %s, %v", text, got, err)
		}
	}
	for text, message := range map[string]string{
		"a,a\n1,2\n": "two columns", "a,,b\n": "no name", "Report\na,b\n": "first row", "a\nZ\xfcrich\n": "UTF-8", "a\n\"open\n": "quote",
		",ms,n\n,mean,sum\nsvc,,\na,1,2\n": "second header row",
	} {
		if _, err := read(text); err == nil || !strings.Contains(err.Error(), message) {
			t.Errorf("%q: %v, want %q", text, err, message)
		}
	}
}

func TestCSVFromAPipeIsNotHeldBack(t *testing.T) {
	r, w := io.Pipe()
	defer w.Close()
	go fmt.Fprint(w, "item\tsize\n\"disk\t5\" wide\n")
	record, line, err := (&Reader{Input: "csv", NoQuotes: true}).Records(r)()
	if err != nil || line != 2 || string(record.Value) != `{"item":"\"disk","size":"5\" wide"}` {
		t.Errorf("%v on line %d, %v", record, line, err)
	}
}
