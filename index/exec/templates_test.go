package exec

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/mapping"
)

// With the real limits, a large chunk has whole values, whole templates and templates with variables. Chunks of a few hundred
// records have only the first two, and must give the same hits, scores and buckets.
func TestTemplatesChangeNoResult(t *testing.T) {
	const count, small = 6000, 300
	chance := rand.New(rand.NewPCG(5, 6))
	formats := []string{
		"retry %d of %d failed: read timeout at db.example.org", "user u%d paid for order ORD-%d in time", "pool:main is %d%%20full, %d ms late",
		"\x1b[31mERROR\x1b[0m job %d took %d µs today", "GET /api/v%d/items/%d", "read timeout", strings.Repeat("at com.shop.Pool.run(Pool.java:7) ", 9) + "%d %d",
	}
	var records []mapping.Record
	for i := range int64(count) {
		message, _, _ := strings.Cut(fmt.Sprintf(formats[chance.IntN(len(formats))], chance.IntN(40), chance.IntN(3000)), "%!")
		value, _ := json.Marshal(map[string]any{"msg": message, "n": chance.IntN(3000), "pod": fmt.Sprint("db-", i%9), "zone": i % 9 / 3})
		if i%10 == 0 {
			value = []byte(message)
		}
		records = append(records, mapping.Record{Offset: i, Timestamp: i, Value: value})
	}
	m := testMapping(t, "*,_value:text")
	large := openRecords(t, m, Info{Topic: "t", End: count}, records, nil, sealed)
	if terms, err := large.Snapshot.CountTerms("=msg", []byte(mapping.PlainValue), nil); err != nil || terms == 0 {
		t.Fatal("the large chunk keeps all messages", err)
	}
	var smalls []*Chunk
	for from := int64(0); from < count; from += small {
		smalls = append(smalls, openRecords(t, m, Info{Topic: "t", Base: from, End: from + small}, records[from:from+small], nil, inBatches))
	}
	m = m.With(large.Learned)
	texts := []string{
		`timeout`, `7`, `db`, `pool`, `full`, `error`, `example.org`, `"read timeout"`, `"timeout read"`, `"retry 7"`, `"7 failed"`, `"paid for order"`,
		`"of failed"`, `"retry failed"~3`, `ORD-1*`, `u1*`, `*imeou*`, `*example.or*`, `db.*.org`, `a_0*`, `*_0*`, `pool\:main`, `"java 7"`, `tme~1`,
		`/api/v7/*`, `"took 7"`, `read AND db`, `-timeout`,
	}
	var queries []string
	for _, text := range texts {
		for _, field := range []string{"*", "msg"} {
			queries = append(queries, fmt.Sprintf(`{"query_string":{"default_field":%q,"query":%q}}`, field, text))
		}
	}
	for _, r := range records[count-9:] {
		var value struct{ Msg json.RawMessage }
		_ = json.Unmarshal(r.Value, &value)
		queries = append(queries, fmt.Sprintf(`{"term":{"msg.keyword":%s}}`, value.Msg))
	}
	queries = append(queries, `{"wildcard":{"msg.keyword":"*of 1? failed*"}}`, `{"wildcard":{"msg.keyword":"*31mERROR*"}}`,
		`{"prefix":{"msg.keyword":"user u1"}}`, `{"regexp":{"msg.keyword":".*ORD-[0-9]{2} .*"}}`, `{"range":{"msg.keyword":{"gt":"retry 3"}}}`,
		`{"match_phrase_prefix":{"msg":"order ORD 1"}}`, `{"query_string":{"query":"pool:main"}}`)
	for _, query := range queries {
		for _, rest := range []string{`"track_total_hits":true`, `"size":0,"aggs":{"a":{"terms":{"field":"zone"}}}`} {
			s := parse(t, `{"query":`+query+`,`+rest+`}`)
			_, want := search(t, s, m, smalls...)
			_, got := search(t, s, m, large)
			if !reflect.DeepEqual(got.canonical(s), want.canonical(s)) {
				t.Errorf("%s, %s: %d hits, want %d, or other results differ", query, rest, got.Total, want.Total)
			}
		}
	}
}

// The index has some values only whole, or only as templates and variables. Their words find what they find in the records.
func TestWordsOfIDsAndMessagesAgreeWithRecords(t *testing.T) {
	eachSeed(t, 6, func(t *testing.T, rng *rand.Rand) {
		spell := func(alphabet string, n int) string {
			text := make([]byte, n)
			for i := range text {
				text[i] = alphabet[rng.IntN(len(alphabet))]
			}
			return string(text)
		}
		var values, words []string
		word := func() string {
			next := pick(rng, spell("12", 3+rng.IntN(5)), spell("19", 17+rng.IntN(3)), spell("aAb1", 7+rng.IntN(3)), spell("abC", 4), "0"+spell("12", 5))
			words = append(words, next)
			return next
		}
		for range 40 + rng.IntN(4) {
			number := "2" + spell("120", 2+rng.IntN(4)) + pick(rng, "1", "1", "1", "1.0", "1.5", "1e1")
			number = pick(rng, "", "", "", "-") + pick(rng, number, number, spell("19", 17+rng.IntN(3)))
			message := fmt.Sprintf("job %s-%s-%s took %s ms in all\n\tat step \"%s of the job\"", word(), word(), word(), word(), word())
			words = append(words, strings.TrimPrefix(number, "-"))
			values = append(values, fmt.Sprintf(`{"id":%q,"n":%s,"list":[%q,%[2]s],"msg":%[4]q}`, word(), number, word(), message))
		}
		plain, plainChunks := layouts[4].open(t, values)
		m, chunks := pick(rng, layouts[0], layouts[2], layouts[6]).open(t, values)
		for range 150 {
			at := rng.IntN(len(words) - 1)
			w, cut := pick(rng, strings.ToLower, strings.ToUpper)(words[at]), 1+rng.IntN(3)
			query := pick(rng, "", "", "id:", "list:", "msg:") + pick(rng,
				w, w[:len(w)-cut]+"*", "*"+w[cut:], "*"+w[1:len(w)-1]+"*", w[:1]+"?"+w[2:], w+"~1", "/"+w[:cut]+".*/", "("+w+" OR "+words[at+1]+")",
				`"`+w+" "+words[at+1]+`"`, `"took `+w+`"`, `"all at step `+w+`"`, w+"-"+words[at+1][:cut]+"*")
			if got, want := outcomeOf(t, query, m, chunks), outcomeOf(t, query, plain, plainChunks); got != want {
				t.Fatalf("%s finds %s, and the records have %s", query, got, want)
			}
		}
	})
}

// A parsed line has its words in its template, and its keywords have them again.
func TestAWordOfALineAndOfItsKeywordCountsOnce(t *testing.T) {
	m := mappingOf(t, map[string]string{mapping.KeyFields: "user:keyword,_value:text", mapping.KeyParse: "_value:logfmt"})
	records := []mapping.Record{{Value: []byte("action=login result=ok user=ann")}}
	c := buildChunk(t, m, Info{Topic: "t", End: 1}, [][]mapping.Record{records}, true).open(t, nil, false)
	if _, found := search(t, parse(t, `{"size":0,"query":{"match":{"_value":"ann"}}}`), m, c); found.Total != 1 {
		t.Errorf("one record counts %d times", found.Total)
	}
}
