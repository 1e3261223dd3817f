package exec

import (
	"math"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// figures is the state for min, max, sum, avg, value_count, stats and extended_stats.
type figures struct {
	count    int64
	sum      total
	min, max float64
	squares  total
}

// total is a sum with twice the precision of a float64 (Knuth's TwoSum). Sums of integers are exact, and are rounded
// once at the end, so they do not depend on the order of the records or on where chunks and partitions end.
type total struct {
	rounded, lost float64 // lost is the sum of the rounding errors
}

func (t total) plus(v float64) total {
	sum := t.rounded + v
	added := sum - t.rounded
	return total{sum, t.lost + ((t.rounded - (sum - added)) + (v - added))}
}

func (t total) merged(o total) total {
	t = t.plus(o.rounded)
	t.lost += o.lost
	return t
}

func (t total) value() float64 {
	if math.IsInf(t.rounded, 0) { // lost is NaN then
		return t.rounded
	}
	return t.rounded + t.lost
}

// addAll adds numbers. Only extended_stats needs their squares.
func (f *figures) addAll(numbers []float64, squares bool) {
	if f.count == 0 && len(numbers) > 0 {
		f.min, f.max = numbers[0], numbers[0]
	}
	sum, least, greatest := f.sum, f.min, f.max
	for _, v := range numbers {
		sum = sum.plus(v)
		if v < least {
			least = v
		}
		if v > greatest {
			greatest = v
		}
	}
	f.count, f.sum, f.min, f.max = f.count+int64(len(numbers)), sum, least, greatest
	if squares {
		for _, v := range numbers {
			f.squares = f.squares.plus(float64(v * v)) // the conversion forbids a fused multiply-add
		}
	}
}

func (f *figures) merge(o figures) {
	if f.count == 0 {
		*f = o
		return
	}
	if o.count > 0 {
		*f = figures{f.count + o.count, f.sum.merged(o.sum), min(f.min, o.min), max(f.max, o.max), f.squares.merged(o.squares)}
	}
}

// figure returns the value of a by which buckets are ordered. name is that of one of its stats.
func (f *figures) figure(a dsl.MetricAgg, name string) float64 {
	switch {
	case a.Op == dsl.Stats || a.Op == dsl.ExtendedStats:
		return f.extended(name, a.Sigma)
	case f.count == 0 && a.Op == dsl.Max: // as Elasticsearch orders them
		return math.Inf(-1)
	case f.count == 0 && a.Op == dsl.Min:
		return math.Inf(1)
	}
	return f.value(a.Op)
}

// value returns a metric by its name.
func (f figures) value(op dsl.MetricOp) float64 {
	switch {
	case op == dsl.ValueCount || op == "count":
		return float64(f.count)
	case op == dsl.Sum:
		return f.sum.value()
	case f.count == 0:
		return math.NaN()
	case op == dsl.Min:
		return f.min
	case op == dsl.Max:
		return f.max
	}
	return f.sum.value() / float64(f.count)
}

// extended returns a value of stats or extended_stats by its name.
func (f figures) extended(name string, sigma float64) float64 {
	n, sum, squares := float64(f.count), f.sum.value(), f.squares.value()
	deviations := max(0, squares-sum*sum/n) // NaN without values
	population, sampling := deviations/n, deviations/(n-1)
	switch name {
	case "sum_of_squares":
		return squares + 0*population
	case "variance", "variance_population":
		return population
	case "variance_sampling":
		return sampling
	case "std_deviation", "std_deviation_population":
		return math.Sqrt(population)
	case "std_deviation_sampling":
		return math.Sqrt(sampling)
	case "std_upper", "std_upper_population":
		return sum/n + sigma*math.Sqrt(population)
	case "std_lower", "std_lower_population":
		return sum/n - sigma*math.Sqrt(population)
	case "std_upper_sampling":
		return sum/n + sigma*math.Sqrt(sampling)
	case "std_lower_sampling":
		return sum/n - sigma*math.Sqrt(sampling)
	}
	return f.value(dsl.MetricOp(name))
}

// StatsResult is the result of stats. All values except Count and Sum may be absent.
type StatsResult struct {
	Count              int64
	Min, Max, Avg, Sum Number
	Extended           bool // it is extended_stats; see Figure

	figures figures
	sigma   float64
}

// Figure returns one of dsl.ExtendedFigures. It is NaN if there is none.
func (s *StatsResult) Figure(name string) float64 { return s.figures.extended(name, s.sigma) }

func statsOf(f figures, kind mapping.Kind, format string, extended bool, sigma float64) *StatsResult {
	number := func(op dsl.MetricOp) Number { return numberOf(f.value(op), kind, format) }
	return &StatsResult{f.count, number(dsl.Min), number(dsl.Max), number(dsl.Avg), number(dsl.Sum), extended, f, sigma}
}
