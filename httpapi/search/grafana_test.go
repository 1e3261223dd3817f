package search

import (
	"testing"

	"github.com/chronik-stream/chronik/index"
)

func TestGrafanaGetsAnErrorForAnIncompleteResult(t *testing.T) {
	for name, c := range map[string]struct {
		found index.Answer
		fails bool
	}{
		"complete":            {index.Answer{Shards: []index.Shard{{}}}, false},
		"a lagging partition": {index.Answer{Total: 5, Shards: []index.Shard{{}, {Failure: "behind"}}}, true},
		"a timeout":           {index.Answer{Total: 5, TimedOut: true}, true},
		"a warning":           {index.Answer{Total: 5, Warnings: []string{"records may be missing"}}, false},
		"a warning and zero":  {index.Answer{Warnings: []string{"records may be missing"}}, true},
	} {
		if err := checkForGrafana(&c.found); (err != nil) != c.fails {
			t.Errorf("%s: %v", name, err)
		}
	}
}
