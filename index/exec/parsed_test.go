package exec

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/category"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// parseRule finds fields in most of the lines that the tests of the laws draw.
const parseRule = `_value:logfmt,message:logfmt,_value:grok(^at %{NOTSPACE:first}),message:dissect(at %{first} %{others})`

// with returns l with further topic configs.
func (l layout) with(pairs ...string) layout {
	l.topic = maps.Clone(l.topic)
	if l.topic == nil {
		l.topic = map[string]string{}
	}
	for i := 0; i < len(pairs); i += 2 {
		l.topic[pairs[i]] = pairs[i+1]
	}
	return l
}

func parsedLine(t *rapid.T) string {
	status := rapid.SampledFrom([]string{"500", "7", "1.5", "error", `"a\terror"`, "2026-03-04", "10.0.0.1", "4bf92f3577b3"}).Draw(t, "status")
	return asRecord(t, logLine(t)+" status="+status)
}

func TestParsedFieldsActLikeTheSameJSON(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		records := rapid.SliceOfN(rapid.OneOf(rapid.Custom(parsedLine), rapid.Custom(logRecord)), 1, 8).Draw(t, "records")
		l := rapid.SampledFrom(layouts[:5]).Draw(t, "layout")
		m, chunks := l.with(mapping.KeyParse, parseRule).open(t, records)
		var sources []string
		for _, r := range records {
			sources = append(sources, string(m.Source(&mapping.Record{Value: []byte(r)})))
		}
		plain, plainChunks := layouts[0].open(t, sources)
		queries := rapid.SliceOfN(rapid.Custom(logQuery), 8, 8).Draw(t, "queries")
		for _, query := range append(queries, `"a error"`, "4bf92f3577b3", `{"sort":["status","_offset"]}`, `{"aggs":{"a":{"terms":{"field":"status"}}}}`) {
			if strings.HasPrefix(query, "value:") { // a line is a text, and not a string of JSON
				continue
			}
			got, want := outcomeOf(t, query, m, chunks), outcomeOf(t, query, plain, plainChunks)
			if got != want && !(l.configs != nil && strings.Contains(got, "has fields that are not indexed")) {
				t.Fatalf("%s: %s, but %s in %q", query, got, want, sources)
			}
		}
	})
}

func TestTimeFieldAndLinesThatDoNotFit(t *testing.T) {
	records := []string{
		"time=2026-03-04T10:00:00Z a=1", `{"@timestamp":"2020-01-01","time":1772618400}`, `{"@timestamp":"2020-01-01"}`, "time=soon", "prose",
	}
	for _, l := range layouts[:5] {
		m, chunks := l.with(mapping.KeyParse, "_value:logfmt", mapping.KeyTimeField, "time").open(t, records)
		for query, want := range map[string]string{
			"@timestamp:2026-03-04": "[0 1]", "@timestamp:2020": "[2]", "@timestamp:2023": "[3 4]", "_ignored:@timestamp": "[3]",
			"_ignored:_value": "[4]", "prose": "[4]", "a:1": "[0]",
		} {
			if got := outcomeOf(t, query, m, chunks); got != want {
				t.Errorf("%s: %s finds %s, want %s", l.name, query, got, want)
			}
		}
	}
	m, chunks := layouts[0].with(mapping.KeyParse, "_value:logfmt", mapping.KeyFormat, "text").open(t, []string{`{"a":2, b=3 "":0}`, "a=2"})
	if got := outcomeOf(t, "a:2", m, chunks) + outcomeOf(t, "b:>2", m, chunks); got != "[1][0]" {
		t.Errorf("with search.format=text: %s", got)
	}
}

// The patterns depend only on the messages, and not on what the index keeps of them. A query for one finds its records.
func TestPatternsAreThoseOfTheMessages(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		field := rapid.SampledFrom([]string{"value", "message"}).Draw(t, "field")
		lines := rapid.SliceOfN(rapid.Custom(logLine), 1, 6).Draw(t, "lines")
		var records []string
		offsets := map[string][]int{} // by mask
		for i := range rapid.IntRange(1, 40).Draw(t, "records") {
			line := rapid.SampledFrom(lines).Draw(t, "line") + " for " + rapid.SampledFrom(logWords).Draw(t, "word") +
				rapid.SampledFrom([]string{"", " in 12 ms", " id a7\nat x", strings.Repeat(" long", 300)}).Draw(t, "end")
			record := rapid.SampledFrom([]string{line, inJSON("value", line), inJSON("message", line), inJSON("message", []string{line, "a"})}).Draw(t, "record")
			records = append(records, record)
			if strings.HasPrefix(record, `{"message"`) == (field == "message") {
				mask := string(category.Mask(nil, []byte(line)))
				offsets[mask] = append(offsets[mask], i)
			}
		}
		l := rapid.SampledFrom(layouts).Draw(t, "layout")
		switch fields := rapid.SampledFrom([]string{"", "parse", "message:text", "message:keyword"}).Draw(t, "configs"); {
		case fields == "parse":
			l = l.with(mapping.KeyParse, "_value:grok(^at %{NOTSPACE:first})")
		case fields != "":
			l = l.with(mapping.KeyFields, "_value:text,*,"+fields)
		}
		m, chunks := l.open(t, records)
		s := parse(t, fmt.Sprintf(`{"size":0,"aggs":{"a":{"categorize_text":{"field":%q,"size":99},"aggs":{"first":{"min":{"field":"_offset"}}}}}}`, field))
		_, found := search(t, s, m, chunks...)
		aggs, err := Aggregations(t.Context(), s, DefaultLimits(), found)
		groups, _ := category.Merge(t.Context(), slices.Collect(maps.Keys(offsets))) // the context does not end
		if err != nil || len(aggs[0].Buckets) != len(groups) {
			t.Fatalf("%s, %v; want %v", showFull(aggs), err, groups)
		}
		for _, g := range groups {
			var want []int
			for _, mask := range g.Members {
				want = append(want, offsets[mask]...)
			}
			slices.Sort(want)
			at := slices.IndexFunc(aggs[0].Buckets, func(b Bucket) bool { return b.Key == g.Text })
			if at < 0 || aggs[0].Buckets[at].DocCount != int64(len(want)) || aggs[0].Buckets[at].Aggs[0].Value.Value != float64(want[0]) {
				t.Fatalf("%s; want %q with %v", showFull(aggs), g.Text, want)
			}
			clause := func(text string) string {
				return field + `._pattern:"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `"`
			}
			query := clause(g.Text)
			for _, other := range aggs[0].Buckets[at].Category.Except {
				query += " AND NOT " + clause(other)
			}
			if got := outcomeOf(t, readTyped(t, query), m, chunks); got != fmt.Sprint(want) {
				t.Fatalf("%s finds %s, want %v", query, got, want)
			}
		}
	})
}

// Masks that are too many are merged early, in batches. The patterns are still the kinds that the messages were made from.
func TestEarlyMergesAgreeWithTheKindsOfMessages(t *testing.T) {
	rng := rand.New(rand.NewPCG(testutil.Seed(t), 0))
	kinds := []string{"Invalid user %s from the gateway", "queue %s has been drained completely", "closed the session of the guest %s"}
	var records []string
	want := map[any]int64{}
	for i := range 2 * maxMasks {
		kind := pick(rng, kinds...)
		word := strings.Map(func(r rune) rune { return r - '0' + 'g' }, fmt.Sprint(100_000+i))
		records = append(records, inJSON("message", fmt.Sprintf(kind, word)))
		want[fmt.Sprintf(kind, "**")]++
	}
	m, chunks := layouts[0].open(t, records)
	s := parse(t, `{"size":0,"aggs":{"a":{"categorize_text":{"field":"message"}}}}`)
	_, found := search(t, s, m, chunks...)
	got, result := map[any]int64{}, aggsOf(t, s, found)[0]
	for _, b := range result.Buckets {
		got[b.Key] = b.DocCount
	}
	if !maps.Equal(got, want) || result.DocCountErrorUpperBound != 0 {
		t.Errorf("%v with an error of %d, want %v", got, result.DocCountErrorUpperBound, want)
	}
}

func TestTooManyPatternsAreReported(t *testing.T) {
	word := func(n int) string { return strings.Map(func(r rune) rune { return r - '0' + 'g' }, fmt.Sprint(n)) }
	for form, wantBound := range map[string]int64{"Invalid user %s": 0, "%s went": -1} {
		var records []string
		for i := range maxMasks + 1 {
			records = append(records, inJSON("message", fmt.Sprintf(form, word(i))))
		}
		m, chunks := layouts[0].open(t, records)
		s := parse(t, `{"size":0,"aggs":{"a":{"categorize_text":{"field":"message","size":1}}}}`)
		_, found := search(t, s, m, chunks...)
		aggs, err := Aggregations(t.Context(), s, DefaultLimits(), found)
		if err != nil {
			t.Fatal(err)
		}
		if a := aggs[0]; a.DocCountErrorUpperBound != wantBound || a.Buckets[0].DocCount+a.SumOtherDocCount != int64(len(records)) {
			shown, _ := json.Marshal(a.Buckets[0].Key)
			t.Errorf("%s: %s has %d, others %d, bound %d", form, shown, a.Buckets[0].DocCount, a.SumOtherDocCount, a.DocCountErrorUpperBound)
		}
	}
}

// A line leaves some of its words to its fields, which no search may notice.
func TestParsingLosesNoMatch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var lines []string
		for range rapid.IntRange(1, 6).Draw(t, "lines") {
			value := rapid.SampledFrom([]string{"4bf92f3577b3", "-7", "1.50", "2026-03-04T10:15:00Z", `"a 7 b"`, `"x\n7"`, "10.0.0.1:80", "1,000"})
			lines = append(lines, logLine(t)+" a="+value.Draw(t, "a")+" b="+value.Draw(t, "b")+" "+logToken(t))
		}
		rule := rapid.SampledFrom([]string{parseRule, "_value:grok((?<all>.*))", `_value:grok((?<x>\d.*?) (?<y>.*\d))`}).Draw(t, "rule")
		l := rapid.SampledFrom(layouts[:4]).Draw(t, "layout")
		fields := rapid.SampledFrom([]string{"", ",a:keyword,b:long", ",a:object(enabled=false)"}).Draw(t, "fields")
		var c topic
		c.mapping, c.chunks = l.with(mapping.KeyParse, rule, mapping.KeyFields, "_value:text,*"+fields).open(t, lines)
		plain := drawParsed(t, "", lines...)
		tokens := strings.Fields(lines[0])
		for i, token := range tokens {
			phrase := strings.Join(tokens[i:min(i+2, len(tokens))], " ")
			words := strings.FieldsFunc(token, func(r rune) bool { return strings.ContainsRune(`=":\`, r) })
			for _, text := range append(words, `"`+strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(phrase)+`"`) {
				query := readTyped(t, text)
				got := outcomeOf(t, query, c.mapping, c.chunks)
				found := strings.Fields(strings.Trim(got, "[]"))
				for _, offset := range plain.find(t, query) {
					if !slices.Contains(found, offset) && !strings.Contains(got, "has fields that are not indexed") {
						t.Fatalf("%s finds %s, and without the rule also %s", query, got, offset)
					}
				}
			}
		}
	})
}
