package dsl

import (
	"maps"
	"slices"
)

// QueryTypes returns the names of all queries, so that a benchmark can cover them all. No product code calls it.
func QueryTypes() []string { return slices.Sorted(maps.Keys(clauses)) }

// AggregationTypes is like QueryTypes, for aggregations.
func AggregationTypes() []string { return slices.Sorted(maps.Keys(aggKinds)) }
