package elastic

import (
	"reflect"
	"testing"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/exec"
)

func TestGrafanaGetsAnErrorForAnIncompleteResult(t *testing.T) {
	for name, c := range map[string]struct {
		found index.Answer
		fails bool
	}{
		"complete":             {index.Answer{Shards: []index.Shard{{}}}, false},
		"a lagging partition":  {index.Answer{Total: 5, Shards: []index.Shard{{}, {Failure: "behind"}}}, true},
		"a timeout":            {index.Answer{Total: 5, TimedOut: true}, true},
		"a warning and lines":  {index.Answer{Total: 5, Hits: []index.Hit{{}}, Warnings: []string{"records may be missing"}}, false},
		"a warning and counts": {index.Answer{Total: 5, Warnings: []string{"records may be missing"}}, true},
		"a warning and zero":   {index.Answer{Warnings: []string{"records may be missing"}}, true},
	} {
		if err := checkForGrafana(&c.found); (err != nil) != c.fails {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestGrafanaGetsKeysOfOneType(t *testing.T) {
	terms := func(keys ...any) []exec.AggResult {
		r := exec.AggResult{Name: "status", Type: "lterms"}
		for _, key := range keys {
			r.Buckets = append(r.Buckets, exec.Bucket{Key: key})
		}
		return []exec.AggResult{r}
	}
	hosts := func(a, b []exec.AggResult) []exec.AggResult {
		return []exec.AggResult{{Name: "shard", Type: "lterms", Buckets: []exec.Bucket{{Key: int64(1), Aggs: a}, {Key: int64(2), Aggs: b}}}}
	}
	got := hosts(terms(int64(200), 0.5), terms("-"))
	keysAsText(got)
	if want := hosts(terms("200", "0.5"), terms("-")); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}
