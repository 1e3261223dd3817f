package exec

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/mapping"
)

// textChunk has the records {"m": text}, each with the extra fields that extra returns.
func textChunk(t *testing.T, fields string, docs ...any) (*mapping.Mapping, *Chunk) {
	t.Helper()
	m := testMapping(t, fields)
	var records []*brute.Record
	for i, doc := range docs {
		records = append(records, &brute.Record{Offset: int64(i), Timestamp: int64(1000 * i), Doc: doc, Kinds: brute.Kinds{}})
	}
	return m, openChunk(t, m, Info{Topic: "t", Base: 0, End: int64(len(docs))}, records, nil)
}

func check(t *testing.T, m *mapping.Mapping, c *Chunk, want map[string]string) {
	t.Helper()
	for query, want := range want {
		for _, more := range []string{``, `,"track_total_hits":true`} { // each hit by itself, and all
			s := parse(t, `{"size":50,"sort":["_offset"],"query":`+query+more+`}`)
			plan, err := NewPlan(s, "t", m, DefaultLimits())
			if err != nil {
				t.Errorf("%s: %v", query, err)
				continue
			}
			found, err := plan.Run(context.Background(), c, nil, nil)
			if err != nil || fmt.Sprint(offsets(found)) != want || more != "" && found.Total != int64(len(found.Hits)) {
				t.Errorf("%s%s: %v of %d, not %s (%v)", query, more, offsets(found), found.Total, want, err)
			}
		}
	}
}

type obj = map[string]any

// Text that is typed without spaces is one unit, and its parts can also be found separately.
func TestThingsWithoutBlanks(t *testing.T) {
	things := []string{
		"10.0.0.1", "fe80::1", "10.0.0.1:8080", "12.50", "v1.2.3", "java.lang.NullPointerException", "ann.smith+x@mail.example.com", "/var/log/syslog",
		"https://www.example.com/a/b?c=d#e", "order-4711", "123e4567-e89b-12d3-a456-426614174000", "key=value", "connection-timeout", "std::vector", "2026-01-31T12:30:45.123Z",
	}
	docs := []any{}
	for i, thing := range things {
		docs = append(docs, obj{"m": "at " + thing + ", it was"}, obj{"m": strings.Join(reversed(strings.FieldsFunc(thing, func(r rune) bool { return strings.ContainsRune(".:/-@=+?#", r) })), " ")})
		_ = i
	}
	m, c := textChunk(t, "m:text", docs...)
	for i, thing := range things {
		for _, query := range []string{`{"match":{"m":%q}}`, `{"query_string":{"query":%q,"default_field":"m"}}`, `{"match":{"m":{"query":%q,"operator":"and"}}}`} {
			want := fmt.Sprintf("[%d]", 2*i)
			if thing == "10.0.0.1" {
				want = "[0 4]" // also with a port
			}
			check(t, m, c, map[string]string{fmt.Sprintf(query, thing): want})
		}
	}
	check(t, m, c, map[string]string{
		`{"match":{"m":"NullPointerException timeout"}}`:                                 "[10 11 24 25]",
		`{"match":{"m":"example.com"}}`:                                                  "[12 16]",
		`{"query_string":{"query":"10.0.0.* OR /var/l*","default_field":"m"}}`:           "[0 4 14]",
		`{"query_string":{"query":"connection-*","default_field":"m"}}`:                  "[24 25]",
		`{"bool":{"must":{"match":{"m":"it"}},"must_not":{"match":{"m":"order-4711"}}}}`: "[0 2 4 6 8 10 12 14 16 20 22 24 26 28]",
	})
}

func reversed(words []string) []string {
	out := make([]string, len(words))
	for i, w := range words {
		out[len(words)-1-i] = w
	}
	return out
}

// A clause that has no terms after analysis is ignored.
func TestWordsOfNothing(t *testing.T) {
	m, c := textChunk(t, "t:text,e:text(analyzer=en)", obj{"t": "payment & timeout", "e": "the payment of the bill"}, obj{"t": "timeout", "e": "a bill"})
	check(t, m, c, map[string]string{
		`{"simple_query_string":{"query":"payment & timeout","fields":["t"],"default_operator":"and"}}`: "[0]",
		`{"query_string":{"query":"payment AND \"->\" AND timeout","default_field":"t"}}`:               "[0]",
		`{"query_string":{"query":"the AND payment","default_field":"e"}}`:                              "[0]",
		`{"query_string":{"query":"+the +payment -of","default_field":"e"}}`:                            "[0]",
		`{"query_string":{"query":"(the OR of) AND (payment^2 OR the)","default_field":"e"}}`:           "[0]",
		`{"query_string":{"query":"the","default_field":"e"}}`:                                          "[]",
		`{"query_string":{"query":"the of payment bill","default_field":"e","minimum_should_match":2}}`: "[0]",
		`{"match":{"e":{"query":"the payment","operator":"and"}}}`:                                      "[0]",
		`{"match":{"e":{"query":"the payment of","minimum_should_match":"100%"}}}`:                      "[0]",
		`{"match":{"e":"the"}}`: "[]",
		`{"match":{"e":{"query":"the","zero_terms_query":"all"}}}`:                  "[0 1]",
		`{"match_phrase":{"e":"payment of the bill"}}`:                              "[0]",
		`{"match_phrase":{"e":"the payment"}}`:                                      "[0]",
		`{"match_phrase":{"e":"payment bill"}}`:                                     "[]",
		`{"bool":{"must":{"match":{"e":"bill"}},"must_not":{"match":{"e":"the"}}}}`: "[0 1]",
	})
}

// A date matches the whole period that it names.
func TestDatesAreSpans(t *testing.T) {
	m, c := textChunk(t, "d:date", obj{"d": "2015-10-12T14:10:55.500Z"}, obj{"d": "2015-10-12"}, obj{"d": "2015-10-13"}, obj{"d": "2016-01-01"}, obj{"d": "2015-10-12T23:59:59.999Z"})
	check(t, m, c, map[string]string{
		`{"term":{"d":"2015-10-12"}}`: "[0 1 4]", `{"term":{"d":"2015"}}`: "[0 1 2 4]", `{"term":{"d":"2015-10"}}`: "[0 1 2 4]", `{"term":{"d":"2015-10-12T14"}}`: "[0]",
		`{"term":{"d":"2015-10-12T14:10:55"}}`: "[0]", `{"term":{"d":"2015-10-12 14:10"}}`: "[0]", `{"term":{"d":"2015-10-12T14:10:55.5Z"}}`: "[0]", `{"term":{"d":1444608000000}}`: "[1]",
		`{"term":{"d":"2015-12-31||/M"}}`: "[]", `{"term":{"d":"2015-10-31||/M"}}`: "[0 1 2 4]", `{"terms":{"d":["2015-10-13","2016"]}}`: "[2 3]", `{"match":{"d":"2015-10-12"}}`: "[0 1 4]",
		`{"range":{"d":{"lte":"2015-10-12"}}}`: "[0 1 4]", `{"range":{"d":{"gt":"2015-10-12"}}}`: "[2 3]", `{"range":{"d":{"gt":"2015"}}}`: "[3]", `{"range":{"d":{"lt":"2015-10-13","gte":"2015-10"}}}`: "[0 1 4]",
		`{"query_string":{"query":"d:2015-10-12"}}`: "[0 1 4]", `{"query_string":{"query":"d:[2015-10-13 TO 2015]"}}`: "[2]", `{"query_string":{"query":"d:>2015-10"}}`: "[3]",
	})
}

// A value that does not fit its field is rejected, unless the search is lenient.
func TestValuesThatDoNotFit(t *testing.T) {
	m, c := textChunk(t, "ms:long,d:date,_value:text,level:keyword", obj{"ms": 5, "level": "warn"})
	for _, text := range []string{"ms:5s", "d:yesterday", "ms:5*", "ms:/5/", "d:[soon TO *]", "warn AND ms:x"} {
		for _, lenient := range []string{`,"lenient":false`, ``, `,"lenient":true`} {
			_, err := NewPlan(parse(t, fmt.Sprintf(`{"query":{"query_string":{"query":%q%s}}}`, text, lenient)), "t", m, DefaultLimits())
			var refusal *dsl.Error
			if errors.As(err, &refusal) != (lenient != `,"lenient":true`) {
				t.Errorf("%s%s: %v", text, lenient, err)
			}
		}
	}
	check(t, m, c, map[string]string{
		`{"query_string":{"query":"level.keyword:warn"}}`: "[0]", `{"exists":{"field":"level.keyword"}}`: "[0]", `{"term":{"level.keyword":"warn"}}`: "[0]", `{"query_string":{"query":"warn"}}`: "[0]",
	})
}

// Every value counts, including long ones and those that a record has several times.
func TestEveryValueCounts(t *testing.T) {
	long, many := "https://example.com/callback?token="+strings.Repeat("a", 1500), []int{}
	for i := range 5000 {
		many = append(many, i)
	}
	m, c := textChunk(t, "key:long,d:double,url:keyword,n:long", obj{"key": 2}, obj{"key": []int{4, 4, 5}, "d": []float64{1.5, 1.5}}, obj{"url": long}, obj{"n": many})
	s := parse(t, `{"size":0,"aggs":{"sum":{"sum":{"field":"key"}},"avg":{"avg":{"field":"key"}},"count":{"value_count":{"field":"key"}},"d":{"sum":{"field":"d"}},
		"max":{"max":{"field":"n"}},"terms":{"terms":{"field":"key"}},"median":{"percentiles":{"field":"key","percents":[50]}},"inside":{"filter":{"term":{"key":5}},"aggs":{"s":{"stats":{"field":"key"}}}}}}`)
	_, found := search(t, s, m, c)
	results, err := Aggregations(t.Context(), s, DefaultLimits(), found)
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(results[0].Value.Value, results[1].Value.Value, results[2].Value.Value, results[3].Value.Value, results[4].Value.Value, len(results[5].Buckets), results[6].Percentiles[0].Value, results[7].Aggs[0].Stats.Sum.Value)
	if got != "15 3.75 4 3 4999 3 4 13" {
		t.Errorf("got %s", got)
	}
	check(t, m, c, map[string]string{
		`{"prefix":{"url":"https://example.com/"}}`: "[2]", `{"exists":{"field":"url"}}`: "[2]", `{"term":{"n":4999}}`: "[3]", `{"term":{"url":"` + long + `"}}`: "[2]", `{"term":{"url":"` + long + `b"}}`: "[]",
	})
}

// The built-in fields of a record can be queried like its other fields.
func TestOwnFields(t *testing.T) {
	m, c := textChunk(t, "n:long", obj{"n": 3}, obj{"n": 2}, obj{"n": 1})
	check(t, m, c, map[string]string{
		`{"term":{"_index":"t"}}`: "[0 1 2]", `{"term":{"_index":"other"}}`: "[]", `{"wildcard":{"_index":"t*"}}`: "[0 1 2]", `{"terms":{"_partition":[0,7]}}`: "[0 1 2]", `{"term":{"_partition":1}}`: "[]",
		`{"range":{"_offset":{"gte":1}}}`: "[1 2]", `{"terms":{"_offset":[0,2]}}`: "[0 2]", `{"term":{"_id":"0-1"}}`: "[1]", `{"prefix":{"_id":"0-"}}`: "[0 1 2]", `{"exists":{"field":"_offset"}}`: "[0 1 2]",
		`{"query_string":{"query":"_offset:[1 TO *] AND _partition:0 AND NOT _id:0-2"}}`: "[1]",
	})
	s := parse(t, `{"sort":[{"_id":"desc"}],"aggs":{"i":{"terms":{"field":"_index"}},"p":{"terms":{"field":"_partition"}},"o":{"max":{"field":"_offset"}},"d":{"cardinality":{"field":"_id"}}}}`)
	_, found := search(t, s, m, c)
	results, err := Aggregations(t.Context(), s, DefaultLimits(), found)
	if err != nil {
		t.Fatal(err)
	}
	if got := showFull(results); got != `sterms#i [t "" 3] error 0 other 0lterms#p [0 "" 3] error 0 other 0max#o 2 cardinality#d 3 ` || fmt.Sprint(offsets(found)) != "[2 1 0]" {
		t.Errorf("%s, %v", got, offsets(found))
	}
}

// A chunk with an earlier config serves the searches that do not depend on the difference.
func TestChunksOfAnEarlierConfig(t *testing.T) {
	named, err := mapping.ParseConfig(map[string]string{mapping.KeyFields: "_value:text"})
	if err != nil {
		t.Fatal(err)
	}
	earlier := mapping.NewMapping(named)
	for body, want := range map[string]bool{
		`{"query":{"match":{"_value":"10.0.0.1"}}}`: true,
		`{"query":{"term":{"level":"x"}}}`:          true, `{"query":{"exists":{"field":"level"}}}`: true, `{}`: true, // from the records
		`{"query":{"multi_match":{"query":"x","fields":["l*"]}}}`: false,
	} {
		plan, err := NewPlan(parse(t, body), "t", mapping.NewMapping(mapping.DefaultConfig()), DefaultLimits())
		if err != nil || plan.Reads(earlier) != want {
			t.Errorf("%s: an earlier chunk answers as a new one: %v, %v", body, !want, err)
		}
	}
}
