package exec

import (
	"math"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/schema"
)

// figures are what min, max, sum, avg, value_count, stats and extended_stats are made of.
type figures struct {
	count    int64
	sum      float64
	min, max float64
	squares  float64 // their sum
}

func (f *figures) add(v float64) {
	if f.count == 0 || v < f.min {
		f.min = v
	}
	if f.count == 0 || v > f.max {
		f.max = v
	}
	f.count, f.sum, f.squares = f.count+1, f.sum+v, f.squares+v*v
}

func (f *figures) merge(o figures) {
	if f.count == 0 {
		*f = o
		return
	}
	if o.count > 0 {
		*f = figures{f.count + o.count, f.sum + o.sum, min(f.min, o.min), max(f.max, o.max), f.squares + o.squares}
	}
}

// value is a figure by its name.
func (f figures) value(op dsl.MetricOp) float64 {
	switch {
	case op == dsl.ValueCount || op == "count":
		return float64(f.count)
	case op == dsl.Sum:
		return f.sum
	case f.count == 0:
		return math.NaN()
	case op == dsl.Min:
		return f.min
	case op == dsl.Max:
		return f.max
	}
	return f.sum / float64(f.count)
}

// extended is a figure of stats or extended_stats by its name.
func (f figures) extended(name string, sigma float64) float64 {
	n := float64(f.count)
	deviations := max(0, f.squares-f.sum*f.sum/n) // NaN without values
	population, sampling := deviations/n, deviations/(n-1)
	switch name {
	case "sum_of_squares":
		return f.squares + 0*population
	case "variance", "variance_population":
		return population
	case "variance_sampling":
		return sampling
	case "std_deviation", "std_deviation_population":
		return math.Sqrt(population)
	case "std_deviation_sampling":
		return math.Sqrt(sampling)
	case "std_upper", "std_upper_population":
		return f.sum/n + sigma*math.Sqrt(population)
	case "std_lower", "std_lower_population":
		return f.sum/n - sigma*math.Sqrt(population)
	case "std_upper_sampling":
		return f.sum/n + sigma*math.Sqrt(sampling)
	case "std_lower_sampling":
		return f.sum/n - sigma*math.Sqrt(sampling)
	}
	return f.value(dsl.MetricOp(name))
}

// StatsResult is the figures of stats; all but Count and Sum may be none.
type StatsResult struct {
	Count              int64
	Min, Max, Avg, Sum Number
	Extended           bool // it is extended_stats; see Figure

	figures figures
	sigma   float64
}

// Figure returns one of dsl.ExtendedFigures. It is NaN if there is none.
func (s *StatsResult) Figure(name string) float64 { return s.figures.extended(name, s.sigma) }

func statsOf(f figures, kind schema.Kind, format string, extended bool, sigma float64) *StatsResult {
	number := func(op dsl.MetricOp) Number { return numberOf(f.value(op), kind, format) }
	return &StatsResult{f.count, number(dsl.Min), number(dsl.Max), number(dsl.Avg), number(dsl.Sum), extended, f, sigma}
}
