package exec

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/integration/differential"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// A running node cannot be told where to end its chunks, so this part of the differential test is here.
func TestGeneratedSearchesDoNotDependOnChunks(t *testing.T) {
	data := differential.NewData(testutil.Seed(t), 60, false)
	m, one := layouts[0].open(t, data.Documents)
	_, many := layout{size: 7}.open(t, data.Documents)
	compared := 0
	for i := range 400 {
		body := []func() differential.Search{data.Search, data.FreeSearch}[i%2]().Body
		_, err := dsl.ParseSearch([]byte(body), dsl.DefaultLimits(), time.Time{})
		if err != nil || strings.Contains(body, `"percentiles":`) { // which are estimates
			continue
		}
		compared++
		if got, want := outcomeOf(t, body, m, many), outcomeOf(t, body, m, one); got != want {
			t.Errorf("%s:\n got  %.500s\n want %.500s", body, got, want)
		}
	}
	if compared < 300 {
		t.Errorf("only %d searches were compared", compared)
	}
}

// bucketsOf returns the key and the count of each bucket of an aggregation.
func bucketsOf(t *testing.T, agg string, values []string) string {
	t.Helper()
	m, chunks := layout{size: 2}.open(t, values)
	s := parse(t, `{"size":0,"aggs":{"a":`+agg+`}}`)
	_, found, err := trySearch(s, m, chunks...)
	if err != nil {
		return err.Error()
	}
	aggs, err := Aggregations(t.Context(), s, DefaultLimits(), found)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, b := range aggs[0].Buckets {
		if b.KeyText != "" {
			b.Key = b.KeyText
		}
		all = append(all, fmt.Sprint(b.Key, "=", b.DocCount))
	}
	return strings.Join(all, " ")
}

func TestBucketsThatTheDifferentialTestCorrected(t *testing.T) {
	values := []string{
		`{"at":"2026-01-01T12:00:00Z","n":7,"k":"x","v":1}`, `{"at":"2026-01-02T12:00:00Z","n":"7","k":"y"}`,
		`{"at":"2026-01-03T12:00:00Z","n":["8",8],"ats":["2026-01-01","2026-01-02"]}`, `{"n":"6"}`,
	}
	daily := func(options string) string {
		return `{"date_histogram":{"field":"at","calendar_interval":"day","format":"yyyy-MM-dd",` + options + `}}`
	}
	for agg, want := range map[string]string{
		`{"terms":{"field":"n"}}`:                                          "7=2 6=1 8=1",
		`{"terms":{"field":"n","order":{"_key":"asc"}}}`:                   "6=1 7=2 8=1",
		`{"composite":{"sources":{"s":{"terms":{"field":"n"}}}}}`:          "[{s 6}]=1 [{s 7}]=2 [{s 8}]=1",
		`{"filters":{"filters":[{"term":{"k":"x"}}],"other_bucket":true}}`: "<nil>=1 <nil>=3",

		`{"terms":{"field":"k","order":{"m":"asc"}},"aggs":{"m":{"max":{"field":"v"}}}}`: "y=1 x=1",

		`{"histogram":{"field":"n","interval":2,"offset":1,"hard_bounds":{"min":6,"max":6}}}`: "7=3",

		daily(`"missing":"2026-01-03","time_zone":"-05:00"`):             "2026-01-01=1 2026-01-02=1 2026-01-03=2",
		daily(`"hard_bounds":{"min":1767243600000,"max":1767416400000}`): "2026-01-01=1 2026-01-02=1",
		daily(`"offset":"+6h","extended_bounds":{"max":1767488400000}`):  "2026-01-01=1 2026-01-02=1 2026-01-03=1 2026-01-04=0",
	} {
		if got := bucketsOf(t, agg, values); got != want {
			t.Errorf("%s: %s, want %s", agg, got, want)
		}
	}
	if got := bucketsOf(t, `{"auto_date_histogram":{"field":"ats"}}`, values); !strings.Contains(got, "one date per record") {
		t.Errorf("auto_date_histogram of several dates: %s", got)
	}
}

// The coordinator of such a topic has not learned the field, so it knows nothing about its values.
func TestFieldThatNoChunkIndexes(t *testing.T) {
	_, chunks := layouts[4].open(t, []string{`{"ms":"-"}`, `{"ms":9,"at":"2026-01-31"}`, `{"ms":20}`})
	m := mapping.NewMapping(chunks[0].Mapping.Config())
	if got := outcomeOf(t, `{"sort":[{"ms":"desc"}]}`, m, chunks); got != "[2 1 0]" {
		t.Errorf("sorted by ms: %s", got)
	}
	for _, options := range []string{`"field":"at"`, `"field":"none","missing":"2026-01-31"`} {
		got := outcomeOf(t, `{"size":0,"aggs":{"a":{"min":{`+options+`}}}}`, m, chunks)
		if !strings.Contains(got, "2026-01-31T") {
			t.Errorf("min with %s: %s", options, got)
		}
	}
}

func TestSortByAFieldThatNoRecordHas(t *testing.T) {
	m, chunks := layouts[0].open(t, []string{`{"n":1}`})
	if got := outcomeOf(t, `{"sort":["nowhere"]}`, m, chunks); !strings.Contains(got, "No mapping found for [nowhere]") {
		t.Error(got)
	}
}

func TestPeersExchangeTheSortKeysOfTheEarlierRelease(t *testing.T) {
	m, chunks := layouts[0].open(t, []string{`{"n":1,"s":"b"}`})
	s := parse(t, `{"sort":[{"n":"desc"},{"gone":{"unmapped_type":"long"}},{"s":"desc"}]}`)
	_, found, err := trySearch(s, m, chunks...)
	if err != nil {
		t.Fatal(err)
	}
	sent := found.canonical(s)
	if !strings.Contains(string(sent), string([]byte{present, ^byte('s'), ^byte('b')})) {
		t.Errorf("sent %q", sent)
	}
	got, err := DecodePartial(t.Context(), s, DefaultLimits(), sent)
	if err != nil || compareKeys(got.Hits[0].Key, found.Hits[0].Key) != 0 {
		t.Errorf("received %+v, %v, want %+v", got, err, found)
	}
}
