package exec

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// requestGrammar generates the parts of the language that neither the model nor the differential test knows. Each $NAME is
// replaced by one of its alternatives.
var requestGrammar = map[string][]string{
	"SEARCH": {
		`{"query":$QUERY,"sort":$SORT,"size":$N,"track_total_hits":$TOTAL}`, `{"query":$QUERY,"sort":$SORT,"size":$N,"collapse":{"field":$GROUP}}`,
		`{"query":$QUERY,"sort":[{$FIELD:$ORDER},"_doc"],"search_after":[$VALUE,$N]}`,
		`{"query":$QUERY,"size":0,"aggs":{"a":$AGG}}`, `{"query":$QUERY,"size":0,"aggs":{"a":$AGG}}`, `{"size":0,"aggs":{"a":$AGG}}`,
	},
	"QUERY": {
		`$LEAF`, `$LEAF`, `{"bool":{"should":[$LEAF,$LEAF]}}`, `{"bool":{"must_not":$LEAF,"filter":$QUERY}}`,
		`{"bool":{"should":[$LEAF,{"match_phrase":{"_value":"$WORD $WORD"}}]}}`,
	},
	"LEAF": {
		`{"ids":{"values":["0-$N","k$N","k$N","0-1$N"]}}`, `{"term":{$OWN:$VALUE}}`, `{"terms":{$OWN:[$VALUE,$VALUE]}}`, `{"exists":{"field":$FIELD}}`,
		`{"range":{$OWN:{"gte":$VALUE}}}`, `{"wildcard":{$OWN:"*1*"}}`, `{"range":{"_offset":{"gt":$N,"lt":$N00}}}`, `{"terms":{$FIELD:[$VALUE,$VALUE]}}`,
		`{"match_phrase":{"message._pattern":"$WORD $WORD <*>"}}`, `{"term":{"value._pattern":"Failure in worker <*>"}}`,
		`{"match_phrase_prefix":{$TEXT:{"query":"$WORD $WORD pa","slop":2}}}`, `{"match_bool_prefix":{$TEXT:"$WORD pa"}}`,
		`{"match":{$TEXT:{"query":"$WORD","fuzziness":1}}}`, `{"regexp":{$TEXT:"@$WORD\\W\\d{1,2}[^\\]]*|\"$WORD\""}}`,
		`{"query_string":{"query":"$TYPED"}}`, `{"query_string":{"query":"$TYPED"}}`, `{"query_string":{"query":"$TYPED","default_field":"mess*"}}`,
		`{"query_string":{"query":"$ANYWHERE"}}`,
	},
	"TYPED": {
		`$WORD*$WORD`, `*$WORD\\ $WORD*`, `*e*\\ *r*`, `pod-$N*`, `*-$N`, `2026-01-05*`, `\"10.0.$N.0/24\"`, `\"2001:db8::/32\"`,
		`value:$WORD`, `err*:E1`, `_id:k$N`, `client:\"2001:db8::$N\"`, `_offset:*`, `message:>f`,
	},
	"ANYWHERE": {`>$N`, `[$N TO 404]`, `[2026-01-01 TO 2026-02-01]`, `2026-01-05`},
	"AGG": {
		`$METRIC`, `{$BUCKETS}`, `{$BUCKETS,"aggs":{"m":$METRIC}}`, `{$BUCKETS,"aggs":{"m":$METRIC,"p":$PIPELINE}}`,
		`{"terms":{"field":$FIELD,"order":{"m$PATH":$ORDER}},"aggs":{"m":$METRIC}}`, `{"terms":{"field":"level"},"aggs":{"b":{$BUCKETS}}}`,
		`{"terms":{"field":$FIELD,"order":{"f$INNER":$ORDER}},"aggs":{"f":{"filter":$LEAF,"aggs":{"m":$METRIC}}}}`,
		`{"filter":$LEAF,"aggs":{"c":{"composite":{"size":$N,"sources":[{"s":{"terms":{"field":$FIELD}}}]}}}}`,
		`{"terms":{"field":"node"},"aggs":{"c":{"composite":{"size":$N,"sources":[{"s":{"terms":{"field":$FIELD}}}]}}}}`,
		`{"terms":{"field":"level"},"aggs":{"f":{"filter":$LEAF},"p":{"bucket_sort":{"sort":["f"]}}}}`,
		`{"histogram":{"field":"ms","interval":200},"aggs":{"m":$METRIC,"p":$PIPELINE}}`,
	},
	"BUCKETS": {
		`"terms":{"field":$FIELD,"size":$N,"shard_size":$N,"order":{$BY:$ORDER}}`, `"terms":{"field":$FIELD,"missing":$VALUE,"min_doc_count":0}`,
		`"multi_terms":{"terms":[{"field":$FIELD,"missing":$VALUE},{"field":$FIELD}],"size":$N,"min_doc_count":2}`, `"rare_terms":{"field":$FIELD}`,
		`"categorize_text":{"field":$TEXT}`, `"histogram":{"field":$NUMBER,"interval":300,"missing":$N,"extended_bounds":{"min":0}}`,
	},
	"METRIC": {
		`{"top_metrics":{"metrics":{"field":$NUMBER},"sort":{$FIELD:$ORDER}}}`, `{"percentiles":{"field":$NUMBER,"percents":[50,100]}}`,
		`{"percentile_ranks":{"field":$NUMBER,"values":[$N,404]}}`, `{"extended_stats":{"field":$NUMBER}}`, `{"min":{"field":$NUMBER}}`,
		`{"cardinality":{"field":$FIELD,"precision_threshold":$N}}`, `{"sum":{"field":$NUMBER,"missing":$N}}`,
	},
	"PIPELINE": {
		`{"bucket_script":{"buckets_path":{"x":"m$PATH","n":"_count"},"script":"params.x / params.n"$GAPS}}`,
		`{"bucket_selector":{"buckets_path":{"x":"m$PATH","k":"_key"},"script":"params.x > $N"$GAPS}}`,
		`{"bucket_sort":{"sort":[{"m$PATH":$ORDER},{"_key":$ORDER}],"from":1,"size":$N$GAPS}}`,
	},
	"PATH":   {``, ``, ``, `.50`, `.ms`, `.variance_sampling`, `.std_deviation`, `.std_lower`, `.std_upper_sampling`, `.sum_of_squares`},
	"INNER":  {``, `>m`},
	"GAPS":   {``, `,"gap_policy":"insert_zeros"`},
	"SORT":   {`[{$FIELD:$ORDER},"_doc"]`, `[{$OWN:$ORDER}]`, `["_shard_doc"]`, `[{"nowhere":{"unmapped_type":"long"}},{"@timestamp":$ORDER}]`},
	"FIELD":  {`"pod"`, `"node"`, `"user"`, `"trace"`, `"tags"`, `"error.code"`, `"client"`, `"_key"`, `"@timestamp"`, `"message.keyword"`, `$NUMBER`, `$NUMBER`},
	"NUMBER": {`"ms"`, `"ms"`, `"seq"`, `"status"`, `"load"`, `"nowhere"`},
	"TEXT":   {`"message"`, `"message"`, `"message.keyword"`, `"_value"`, `"_key"`},
	"OWN":    {`"_id"`, `"_index"`, `"_partition"`, `"_offset"`},
	"GROUP":  {`"_partition"`, `"_key"`, `"node"`, `"status"`},
	"VALUE":  {`0`, `$N`, `"$N"`, `404`, `"t"`, `"k$N"`, `"0-$N"`, `"pod-$N"`},
	"WORD":   {`payment`, `failed`, `order`, `read`, `worker`, `in`},
	"N":      {`1`, `2`, `3`, `7`, `12`, `25`},
	"TOTAL":  {`true`, `false`, `$N`},
	"BY":     {`"_count"`, `"_key"`},
	"ORDER":  {`"asc"`, `"desc"`},
}

var grammarName = regexp.MustCompile(`\$[A-Z]+`)

func generateRequest(rng *rand.Rand, text string) string {
	return grammarName.ReplaceAllStringFunc(text, func(name string) string { return generateRequest(rng, pick(rng, requestGrammar[name[1:]]...)) })
}

func generateSearch(rng *rand.Rand) *dsl.Search {
	for {
		if s, err := dsl.ParseSearch([]byte(generateRequest(rng, "$SEARCH")), dsl.DefaultLimits(), brute.Now); err == nil {
			return s
		}
	}
}

// A chunk that indexes no field reads each record for every value, so it is the plain form of the index. A chunk of an earlier
// mapping, and one that lacks a field, must agree with it too wherever the plan would use them without a warning.
func TestIndexedFieldsAgreeWithRecords(t *testing.T) {
	eachSeed(t, 2, func(t *testing.T, rng *rand.Rand) {
		records, m := keyedLines(rng, 800), mapping.NewMapping(mapping.DefaultConfig())
		info := Info{Topic: "t", End: int64(len(records)), HasIDs: true}
		open := func(made *mapping.Mapping, records []mapping.Record, how storage) *Chunk { // in one order, on which a digest depends
			c := openRecords(t, made, info, records, nil, how)
			c.Mapping = made.With(c.Learned)
			return c
		}
		plain := open(testMapping(t, "_value:text"), records, sealed)
		indexed := []*Chunk{open(m, records, inBatches), open(m, records, sealed), open(m, records, sparse)}
		earlier := open(mappingOf(t, map[string]string{mapping.KeyFields: "status:keyword,pod:text,_value:text,*"}), records, sealed)
		abridged := open(m, withoutField(records, "ms"), sealed)
		const searches = 400
		compared := 0
		for range searches {
			s := generateSearch(rng)
			topic, tested := indexed[0].Mapping, pick(rng, indexed...)
			if rng.IntN(5) == 0 {
				topic, tested = m, plain // only the records know the types of the fields
			}
			search := func(c *Chunk, how tuning) (outcome, error) {
				return (&world{mapping: topic, chunks: []*Chunk{c}}).outcome(t.Context(), s, how)
			}
			got, err := search(tested, randomTuning(rng))
			if _, is := errors.AsType[*dsl.Error](err); is {
				continue
			}
			want, wantErr := search(plain, plainTuning())
			plan, planErr := NewPlan(s, "t", indexed[0].Mapping, DefaultLimits())
			if err := errors.Join(err, wantErr); err != nil {
				t.Fatalf("%v: %s, %+v", err, show(s), s.Aggs)
			}
			got.check(t, s, want)
			compared++
			if planErr != nil || topic == m {
				continue
			}
			for c, usable := range map[*Chunk]bool{
				earlier: plan.Reads(earlier.Mapping), abridged: !plan.Needs(info, mapping.Omission{Paths: []string{"ms"}}),
			} {
				if usable {
					got, err := search(c, defaultTuning())
					testutil.Must(t, err)
					got.check(t, s, want)
				}
			}
		}
		if compared < searches/2 {
			t.Errorf("only %d searches were compared", compared)
		}
	})
}

// withoutField removes a number that is not the last field.
func withoutField(records []mapping.Record, name string) []mapping.Record {
	records, member := slices.Clone(records), regexp.MustCompile(`"`+name+`":\d+,`)
	for i := range records {
		records[i].Value = member.ReplaceAll(records[i].Value, nil)
	}
	return records
}

// keyedLines are log lines with addresses and keys. Some were written with their key as _id.
func keyedLines(rng *rand.Rand, n int) (records []mapping.Record) {
	keys := brute.Runs(rng, n, 30, 100)
	for i, line := range brute.LogLines(rng, n, 300) {
		if doc, is := line.Doc.(map[string]any); is {
			doc["client"] = fmt.Sprintf(pick(rng, "10.0.%d.7", "from 2001:db8::%d now"), keys[i])
		}
		r := line.Schema()
		if keys[i] > 3 {
			r.Key = fmt.Append(nil, "k", keys[i])
		}
		if keys[i]%2 == 1 {
			r.Headers = []mapping.Header{{Name: []byte(mapping.IDHeader)}}
		}
		records = append(records, r)
	}
	return records
}

// A highlight marks a word of a message exactly if the model finds a message that is only that word, or the phrase with it.
func TestHighlightsAgreeWithBruteForce(t *testing.T) {
	eachSeed(t, 4, func(t *testing.T, rng *rand.Rand) {
		records := slices.DeleteFunc(brute.LogLines(rng, 300, 10), func(r *brute.Record) bool { // this test splits words at spaces
			doc, is := r.Doc.(map[string]any)
			return !is || strings.ContainsAny(doc["message"].(string), "\"\n")
		})
		m := testMapping(t, pick(rng, "_value:text,*", brute.LogFields))
		m = m.With(openStored(t, m, Info{}, records, nil, sealed).Learned)
		for range 200 {
			r, fragments := pick(rng, records...), pick(rng, 0, 100)
			words := strings.Fields(r.Doc.(map[string]any)["message"].(string))
			leaf, length := generateRequest(rng, pick(rng, `{"match":{"message":"$WORD $WORD"}}`, `{"terms":{"message":["$WORD","$N"]}}`,
				`{"prefix":{"message":"fa"}}`, `{"fuzzy":{"message":{"value":"x$WORD","fuzziness":1}}}`)), 1
			if rng.IntN(4) == 0 {
				leaf, length = fmt.Sprintf(`{"match_phrase":{"message":"%s %s"}}`, words[0], words[1]), 2
			}
			own := pick(rng, "", `"highlight_query":`+leaf+`,`)
			s := parse(t, fmt.Sprintf(`{"query":%s,"highlight":{%s"no_match_size":9,"fields":{%q:{"number_of_fragments":%d,"fragment_size":%d}}}}`,
				leaf, own, pick(rng, "message", "mess*", "*"), fragments, 1+rng.IntN(60)))
			plan, err := NewPlan(s, "t", m, DefaultLimits())
			testutil.Must(t, err)
			got, want := plan.NewHighlighter().Highlight(new(r.Schema()))["message"], markedByModel(s.Query, words, length)
			marks := strings.Count(strings.Join(got, ""), "<em>")
			foreign := slices.ContainsFunc(got, func(fragment string) bool { return !strings.Contains(want, fragment) })
			if len(got) == 0 || foreign || marks != strings.Count(want, "<em>") || marks > 0 && fragments == 0 && got[0] != want {
				t.Fatalf("%s: %q, want parts of %q", leaf, got, want)
			}
		}
	})
}

// markedByModel marks each run of length words that matches q.
func markedByModel(q dsl.Query, words []string, length int) string {
	marked := slices.Clone(words)
	for at := 0; at+length <= len(words); at++ {
		run := &brute.Record{Doc: map[string]any{"message": strings.Join(words[at:at+length], " ")}, Kinds: brute.Kinds{"message": mapping.Text}}
		found, _ := new(brute.Model).Match(q, run)
		for i := at; found && i < at+length; i++ {
			marked[i] = "<em>" + words[i] + "</em>"
		}
	}
	return strings.Join(marked, " ")
}
