package elastic

import (
	"math"
	"testing"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/mapping"
)

func TestShapesOfAggregations(t *testing.T) {
	h := New(testOptions(testMemory(t)))
	const halves = `"h":{"histogram":{"field":"ms","interval":100},"aggs":{"d":{"derivative":{"buckets_path":"_count","unit":"50ms"}}}}`
	for aggs, want := range map[string]string{
		`"a":{"missing":{"field":"none"}}`:                              `{"a":{"doc_count":20}}`,
		`"a":{"histogram":{"field":"ms","interval":1000,"keyed":true}}`: `{"a":{"buckets":{"0.0":{"key":0,"doc_count":20}}}}`,
		`"a":{"composite":{"size":1,"sources":[{"l":{"terms":{"field":"level"}}}]}}`: `{"a":{"after_key":{"l":"error"},` +
			`"buckets":[{"key":{"l":"error"},"doc_count":5}]}}`,
		`"a":{"extended_stats":{"field":"none"}}`: `{"a":{"count":0,"min":null,"max":null,"avg":null,"sum":0,"sum_of_squares":null,` +
			`"variance":null,"variance_population":null,"variance_sampling":null,"std_deviation":null,"std_deviation_population":null,` +
			`"std_deviation_sampling":null,"std_deviation_bounds":{"upper":null,"lower":null,"upper_population":null,` +
			`"lower_population":null,"upper_sampling":null,"lower_sampling":null}}}`,
		`"a":{"min_bucket":{"buckets_path":"h>_count"}},` + halves: `{"a":{"value":10,"keys":["0.0","100.0"]},"h":{"buckets":[` +
			`{"key":0,"doc_count":10},{"key":100,"doc_count":10,"d":{"value":0,"normalized_value":0}}]}}`,
	} {
		if got := readPage(t, h, "POST /logs/_search\n"+`{"size":0,"aggs":{`+aggs+`}}`).Aggregations; string(got) != want {
			t.Errorf("%s:\n%s, want\n%s", aggs, got, want)
		}
	}
}

func TestShapesOfTopHits(t *testing.T) {
	top := &exec.TopHits{Total: 7, MaxScore: math.NaN(), Search: &dsl.Search{DocvalueFields: []dsl.FieldFormat{{Field: "ms"}, {Field: "none"}}}}
	hit := index.Hit{Topic: "logs", Offset: 3, Score: math.NaN(), Timestamp: mapping.NoTimestamp, Sort: []any{int64(5)}, Fields: map[string][]any{"ms": {int64(5)}}}
	w := &writer{}
	w.aggregations([]exec.AggResult{{Name: "h", Type: "top_hits", Top: top}, {Name: "m", Type: "top_metrics", Top: top}},
		&index.Answer{Search: &dsl.Search{}, TopHits: map[*exec.TopHits][]index.Hit{top: {hit}}})
	const want = `{"h":{"hits":{"total":{"value":7,"relation":"eq"},"max_score":null,"hits":[{"_index":"logs","_id":"0-3","_score":null,` +
		`"fields":{"_partition":[0],"_offset":[3],"ms":[5]},"sort":[5]}]}},"m":{"top":[{"sort":[5],"metrics":{"ms":5,"none":null}}]}}`
	if string(w.buf) != want {
		t.Errorf("%s, want\n%s", w.buf, want)
	}
}
