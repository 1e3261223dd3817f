package dsl

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The clauses of Elasticsearch 8. This package rejects by name those that it has no parser for.
var (
	elasticsearchQueries = []string{
		"bool", "boosting", "combined_fields", "constant_score", "dis_max", "distance_feature", "exists", "function_score",
		"fuzzy", "geo_bounding_box", "geo_distance", "geo_grid", "geo_polygon", "geo_shape", "has_child", "has_parent", "ids",
		"intervals", "knn", "match", "match_all", "match_bool_prefix", "match_none", "match_phrase", "match_phrase_prefix",
		"more_like_this", "multi_match", "nested", "parent_id", "percolate", "pinned", "prefix", "query_string", "range",
		"rank_feature", "regexp", "rule", "script", "script_score", "semantic", "shape", "simple_query_string",
		"span_containing", "span_field_masking", "span_first", "span_multi", "span_near", "span_not", "span_or", "span_term",
		"span_within", "sparse_vector", "term", "terms", "terms_set", "wildcard", "wrapper",
	}
	elasticsearchAggs = []string{
		"adjacency_matrix", "auto_date_histogram", "avg", "avg_bucket", "boxplot", "bucket_correlation",
		"bucket_count_ks_test", "bucket_script", "bucket_selector", "bucket_sort", "cardinality", "categorize_text",
		"change_point", "children", "composite", "cumulative_cardinality", "cumulative_sum", "date_histogram", "date_range",
		"derivative", "diversified_sampler", "extended_stats", "extended_stats_bucket", "filter", "filters",
		"frequent_item_sets", "geo_bounds", "geo_centroid", "geo_distance", "geo_line", "geohash_grid", "geohex_grid",
		"geotile_grid", "global", "histogram", "inference", "ip_prefix", "ip_range", "matrix_stats", "max", "max_bucket",
		"median_absolute_deviation", "min", "min_bucket", "missing", "moving_fn", "moving_percentiles", "multi_terms",
		"nested", "normalize", "parent", "percentile_ranks", "percentiles", "percentiles_bucket", "random_sampler", "range",
		"rare_terms", "rate", "reverse_nested", "sampler", "scripted_metric", "serial_diff", "significant_terms",
		"significant_text", "stats", "stats_bucket", "string_stats", "sum", "sum_bucket", "t_test", "terms", "time_series",
		"top_hits", "top_metrics", "value_count", "variable_width_histogram", "weighted_avg",
	}
)

// supported splits the names of Elasticsearch into those that have a parser and the others.
func supported[P any](all []string, parsers map[string]P) (yes, no []string) {
	no = slices.DeleteFunc(slices.Clone(all), func(name string) bool { _, has := parsers[name]; return has })
	return slices.Sorted(maps.Keys(parsers)), no
}

// The table of queries and aggregations in the manual is generated. After a change: go test ./index/dsl -run InDocs -update
func TestSupportedInDocs(t *testing.T) {
	const page = "../../docs/reference/queries.md"
	table := "| | Supported | Rejected |\n| --- | --- | --- |\n"
	row := func(name string, yes, no []string) {
		table += "| " + name + " | `" + strings.Join(yes, "`, `") + "` | `" + strings.Join(no, "`, `") + "` |\n"
	}
	yes, no := supported(elasticsearchQueries, clauses)
	row("Queries", yes, no)
	yes, no = supported(elasticsearchAggs, aggKinds)
	row("Aggregations", yes, no)
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if *update {
		text = regexp.MustCompile(`(?m)^\| \| Supported .*\n(\|.*\n)*`).ReplaceAllLiteral(text, []byte(table))
		if err := os.WriteFile(page, text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if !strings.Contains(string(text), table) {
		t.Errorf("%s lacks this table:\n%s", page, table)
	}
}
