package differential

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// spellings has values that Elasticsearch accepts for each type, most of them only by coercion.
var spellings = map[string][]string{
	"keyword": {`"web-1"`, `"Web 1"`, `7`, `"7"`, `"07"`, `10`, `true`, `"2026-01-15"`, `"10.0.0.1"`, `""`},
	"text":    {`"web"`, `"Web 1"`, `7`, `"07"`, `31`, `"31"`, `2026`, `7.5`, `true`, `"2026-01-31"`, `"2026/01/07"`, `1768435200000`},
	"long":    {`7`, `"7"`, `7.9`, `"-7.9"`, `1e3`, `10`, `9007199254740993`, `1768435200000`},
	"double":  {`7`, `"7"`, `7.5`, `"-0.25"`, `1e3`, `10`},
	"boolean": {`true`, `false`, `"true"`, `"false"`, `""`},
	"date":    {`"2026-01-15"`, `"2026-01-15T01:00:00+01:00"`, `1768435200000`, `"1768435200001"`, `"2026-02-01T12:00:00.250Z"`},
	"ip":      {`"10.0.0.1"`, `"9.0.0.1"`, `"2001:db8::1"`, `"2001:DB8:0::1"`, `"::ffff:10.0.0.1"`},
}

// bareYear matches the text's value 2026 in a search.
var bareYear = regexp.MustCompile(`[:,\[]2026[,\]}]`)

// typedIndex is the same generated mapping and documents on both servers.
type typedIndex struct {
	ours, theirs index
	types        []string // of the fields f0, f1 and so on
}

// generateTyped pads the mapping with unused fields. The last field has no values.
func generateTyped(t *testing.T, random *rand.Rand, ourURL, theirURL, name string, unused int) typedIndex {
	x, all := typedIndex{}, slices.Sorted(maps.Keys(spellings))
	properties := []string{`"seq":{"type":"long"}`}
	for i := range 7 {
		x.types = append(x.types, pick(chooser{random}, all...))
		properties = append(properties, fmt.Sprintf(`"f%d":{"type":%q}`, i, x.types[i]))
	}
	for i := range unused {
		properties = append(properties, fmt.Sprintf(`"f%d_unused":{"type":%q}`, i, pick(chooser{random}, all...)))
	}
	var documents []string
	for seq := range 40 {
		document := fmt.Sprintf(`{"seq":%d`, seq)
		for i, kind := range x.types[:len(x.types)-1] {
			if random.IntN(5) > 0 {
				document += fmt.Sprintf(`,"f%d":%s`, i, pick(chooser{random}, spellings[kind]...))
			}
		}
		documents = append(documents, document+"}")
	}
	body := `{"settings":{"index.mapping.total_fields.limit":5000},"mappings":{"properties":{` + strings.Join(properties, ",") + `}}}`
	x.ours, x.theirs = create(t, ourURL, name, body, documents), create(t, theirURL, name, body, documents)
	return x
}

// typedSearches returns searches of a field, with values of its type.
func typedSearches(random *rand.Rand, field int, kind string) (bodies []string) {
	values := slices.DeleteFunc(slices.Clone(spellings[kind]), func(v string) bool {
		return v == `""` && kind != "keyword" || v == "1e3" // OpenSearch would compare a keyword with Java's 1000.0
	})
	templates := []string{
		`"query":{"term":{F:V}}`, `"query":{"terms":{F:[V,W]}}`, `"query":{"exists":{"field":F}}`,
		`"aggs":{"a":{"terms":{"field":F,"size":99,"order":{"_key":"asc"}}}}`, `"aggs":{"a":{"cardinality":{"field":F}}}`,
	}
	if kind == "text" { // it has no aggregations
		templates = append(templates[:3], `"query":{"match_phrase":{F:V}}`, `"query":{"prefix":{F:V}}`, `"query":{"match":{F:"31 true"}}`)
	}
	if kind != "boolean" {
		templates = append(templates, `"query":{"range":{F:{"gte":V}}}`, `"query":{"range":{F:{"gt":V,"lte":W}}}`)
	}
	for _, template := range templates {
		fill := strings.NewReplacer("F", fmt.Sprintf(`"f%d"`, field), "V", pick(chooser{random}, values...), "W", pick(chooser{random}, values...))
		bodies = append(bodies, `{"size":99,"sort":["seq"],`+fill.Replace(template)+`}`)
	}
	return bodies
}

// gist returns the documents and the buckets of a response. complete is false if it reports that it lacks some.
func gist(status int, response obj) (text string, complete bool) {
	if status != http.StatusOK {
		return marshal(response), false
	}
	for _, hit := range response["hits"].(obj)["hits"].(list) {
		text += fmt.Sprint(hit.(obj)["_source"].(obj)["seq"], " ")
	}
	aggregations, _ := response["aggregations"].(obj)
	a, _ := aggregations["a"].(obj)
	buckets, _ := a["buckets"].(list)
	for _, b := range buckets {
		key := b.(obj)["key"]
		if _, isText := key.(string); !isText {
			key = number(key)
		}
		text += fmt.Sprintf("%v=%v ", key, b.(obj)["doc_count"])
	}
	ours, _ := response["_chronik"].(obj)
	return fmt.Sprint(text, a["value"]), number(response["_shards"].(obj)["failed"]) == 0 && ours["warnings"] == nil
}

func TestGeneratedMappingsAgainstOpenSearch(t *testing.T) {
	url, node := startOpenSearch(t), startChronik(t)
	random := rand.New(rand.NewPCG(testutil.Seed(t), 0))
	compared := map[bool]int{} // by whether the search was of two indexes
	compare := func(ours, theirs index, body string, ofTwo bool) {
		got, complete := gist(ours.send(t, "POST /_search", body))
		want, expected := gist(theirs.send(t, "POST /_search", body))
		if !expected || ofTwo && !complete { // each of the two may say that the types do not fit together
			return
		}
		compared[ofTwo]++
		if got != want {
			t.Errorf("%s at %s:\n got  %.400s\n want %.400s", body, ours, got, want)
		}
	}
	for round := range 6 {
		name := fmt.Sprint("typed", round)
		small, large := generateTyped(t, random, node.url, url, name+"-small", 0), generateTyped(t, random, node.url, url, name+"-large", 2000)
		both := func(i index) index { return index(strings.TrimSuffix(string(i), "small") + "*") }
		for _, x := range []typedIndex{small, large} {
			for field, kind := range x.types {
				compare(x.ours, x.theirs, fmt.Sprintf(`{"size":99,"sort":["f%d","seq"]}`, field), false)
				for _, body := range typedSearches(random, field, kind) {
					compare(x.ours, x.theirs, body, false)
					if kind != "date" && (small.types[field] == "date" || large.types[field] == "date") && bareYear.MatchString(body) {
						continue // the rule "a month or a year covers its whole period" applies in the other index
					}
					if small.types[field] == large.types[field] || !strings.Contains(body, "aggs") { // 7 and "7" are one value here
						compare(both(small.ours), both(small.theirs), body, true)
					}
				}
			}
		}
	}
	t.Logf("compared %d searches of one index, and %d of two", compared[false], compared[true])
	if compared[false] < 600 || compared[true] < 150 {
		t.Error("too many searches were rejected")
	}
}
