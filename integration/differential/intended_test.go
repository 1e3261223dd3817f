package differential

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// The generators avoid these differences, or give OpenSearch another search. Here both servers get the same one, so
// that docs/migrate/elasticsearch.md stays true.
func TestIntendedDifferences(t *testing.T) {
	url := startOpenSearch(t)
	long := strings.Repeat("x ", 150)
	documents := []string{
		`{"seq":0,"n":1,"f":0.5,"s":"java.net.Socket","t":"read-timeout","at":"2026-01-15","ok":true,"_u":"hidden"}`,
		`{"seq":1,"n":1.9,"f":16777217,"s":"Not Found","t":"read","d":"15/Jan/2026:10:00:00 +0000","w":"Straße"}`,
		`{"seq":2,"s":"` + long + `","t":"first a.b.c last","w":"error"}`,
	}
	reference, accepted := loadReference(t, url, documents)
	topic := startChronik(t).load(t, 0, layouts[0], accepted)
	inString := func(query string) string { return `{"query_string":{"query":` + marshal(query) + `}}` }
	for _, c := range []struct{ query, ours, theirs string }{
		{inString("s:net"), "0", ""},
		{inString("t:read-timeout"), "0", "0 1"},
		{inString(`t:"first last"~1`), "", "2"},
		{inString("w:strasse"), "1", ""},
		{inString("w:arror~1"), "2", "2"},
		{inString("hidden"), "0", ""},
		{inString("true"), "0", "0"},
		{`{"query_string":{"query":"found read","default_operator":"AND"}}`, "1", ""},
		{`{"term":{"s":"Not Found"}}`, "1", ""},
		{`{"range":{"s":{"gte":"f","lt":"g"}}}`, "", "1"},
		{`{"term":{"s.keyword":"` + long + `"}}`, "2", ""},
		{`{"regexp":{"s.keyword":{"value":"not [a-z]*","case_insensitive":true}}}`, "1", ""},
		{inString("n:1"), "0", "0 1"},
		{inString("f:16777216"), "", "1"},
		{inString("at:2026-01"), "0", ""},
		{inString("d:>2026-01-16"), "", "1"},
		{`{"match":{"d":{"query":"jan","lenient":true}}}`, "1", "1"},
	} {
		s := Search{Body: `{"query":` + c.query + `}`}
		for i, want := range map[index]string{topic: c.ours, reference: c.theirs} {
			a := i.search(t, s, s.Body)
			got := a.rejected
			if got == "" {
				got = strings.Join(slices.Sorted(maps.Keys(a.pages[0].(obj)["hits"].(obj)["hits"].(obj))), " ")
			}
			if got != want {
				t.Errorf("%.100s at %s: %q, want %q", c.query, i, got, want)
			}
		}
	}

	// The second bucket of the outer histogram is empty.
	s := Search{Body: `{"size":0,"aggs":{"a":{"histogram":{"field":"seq","interval":0.5},"aggs":{"b":{"date_histogram":{` +
		`"field":"at","fixed_interval":"3d","offset":"+6h","format":"yyyy-MM-dd HH:mm",` +
		`"extended_bounds":{"min":"2026-01-14 00:00","max":"2026-01-18 00:00"}}}}}}}`}
	for i, want := range map[index]string{topic: "2026-01-16 06:00", reference: "2026-01-13 12:00"} {
		second := func(of any, name string) obj { return of.(obj)[name].(obj)["buckets"].(list)[1].(obj) }
		inner := second(second(i.search(t, s, s.Body).pages[0].(obj)["aggregations"], "a"), "b")
		if inner["key_as_string"] != want {
			t.Errorf("the second bucket of an empty date_histogram at %s is %v, want %s", i, inner, want)
		}
	}
}
