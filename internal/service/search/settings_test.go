package search

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/shard"
	"github.com/chronik-stream/chronik/internal/base/config"
)

// TestSearchSettingsHaveTheirDefaults checks that the config table and the packages that use the settings have the same
// defaults.
func TestSearchSettingsHaveTheirDefaults(t *testing.T) {
	got := newLimits(config.ResolveBroker(config.Layers{}))
	want := index.Settings{AnswerBytes: 32 << 20, Request: dsl.DefaultLimits(), Chunk: exec.DefaultLimits()}
	if diff := cmp.Diff(want, got.searching); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if diff := cmp.Diff(shard.Settings{Request: want.Request, Chunk: want.Chunk, Queue: 128}, got.shards); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if diff := cmp.Diff(indexer.Settings{CPUPercent: 40, Yield: 5 * time.Millisecond, MemoryBytes: 256 << 20, MaxOpen: 256}, got.indexing); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// TestSearchConfigsAct checks that the search configs of a topic have the index's defaults, and that changing each one
// changes what is indexed.
func TestSearchConfigsAct(t *testing.T) {
	defaults := map[string]string{}
	for _, k := range config.Topic.Keys() {
		if strings.HasPrefix(k.Name, "search.") && !slices.Contains([]string{"search.enable", config.SearchIndexName, config.SearchMappingMeta, config.SearchLatest}, k.Name) {
			defaults[k.Name] = k.Default
		}
	}
	standard := mapping.DefaultConfig()
	if got, err := mapping.ParseConfig(defaults); err != nil || !cmp.Equal(got, standard) {
		t.Errorf("the defaults make %+v, %v", got, err)
	}
	others := map[string]string{
		"search.fields": "a:long", "search.format": "text", "search.headers": "true", "search.key": "false", "search.dynamic": "true",
		"search.max.fields": "1000", "search.linger.ms": "10000", "search.start": "latest", "search.key.raw": "true",
		config.SearchMapping: config.PackMapping("a:long"), config.SearchIDPartitions: "2",
		mapping.KeyParse: "_value:logfmt", mapping.KeyTimeField: "time", mapping.KeyTimeZone: "Europe/Berlin",
	}
	for name := range defaults {
		other := map[string]string{name: others[name]}
		without := standard
		if name == "search.dynamic" { // the default fields have a '*' for it
			other["search.fields"] = "_value:text"
			without, _ = mapping.ParseConfig(map[string]string{"search.fields": "_value:text"})
		}
		if err := config.Topic.ValidateAll(other); err != nil {
			t.Errorf("the table refuses %v: %v", other, err)
		}
		if got, err := mapping.ParseConfig(other); err != nil || cmp.Equal(got, without) {
			t.Errorf("%v changes nothing: %v", other, err)
		}
	}
}
