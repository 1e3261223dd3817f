package stats

import (
	"math"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/internal/coder"
)

// Figures is the state for min, max, sum, avg, value_count, stats and extended_stats.
type Figures struct {
	Count    int64
	sum      total
	Min, Max float64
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

// code sends only the rounded value.
func (t *total) code(c *coder.Coder) {
	value := t.value()
	c.Float64(&value)
	if c.Decoding() {
		t.rounded = value
	}
}

// AddAll adds numbers. Only extended_stats needs their squares.
func (f *Figures) AddAll(numbers []float64, squares bool) {
	if f.Count == 0 && len(numbers) > 0 {
		f.Min, f.Max = numbers[0], numbers[0]
	}
	sum, least, greatest := f.sum, f.Min, f.Max
	for _, v := range numbers {
		sum = sum.plus(v)
		if v < least {
			least = v
		}
		if v > greatest {
			greatest = v
		}
	}
	f.Count, f.sum, f.Min, f.Max = f.Count+int64(len(numbers)), sum, least, greatest
	if squares {
		for _, v := range numbers {
			f.squares = f.squares.plus(float64(v * v)) // the conversion forbids a fused multiply-add
		}
	}
}

// Merge adds the numbers of o.
func (f *Figures) Merge(o Figures) {
	if f.Count == 0 {
		*f = o
		return
	}
	if o.Count > 0 {
		*f = Figures{f.Count + o.Count, f.sum.merged(o.sum), min(f.Min, o.Min), max(f.Max, o.Max), f.squares.merged(o.squares)}
	}
}

// Code encodes f, or decodes into an empty f. Only extended_stats needs the squares.
func (f *Figures) Code(c *coder.Coder, squares bool) {
	c.Int64(&f.Count)
	f.sum.code(c)
	c.Float64(&f.Min)
	c.Float64(&f.Max)
	if squares {
		f.squares.code(c)
	}
}

// Figure returns the value of a by which buckets are ordered. name is that of one of its stats.
func (f *Figures) Figure(a dsl.MetricAgg, name string) float64 {
	switch {
	case a.Op == dsl.Stats || a.Op == dsl.ExtendedStats:
		return f.Extended(name, a.Sigma)
	case f.Count == 0 && a.Op == dsl.Max: // as Elasticsearch orders them
		return math.Inf(-1)
	case f.Count == 0 && a.Op == dsl.Min:
		return math.Inf(1)
	}
	return f.Value(a.Op)
}

// Value returns a metric by its name.
func (f Figures) Value(op dsl.MetricOp) float64 {
	switch {
	case op == dsl.ValueCount || op == "count":
		return float64(f.Count)
	case op == dsl.Sum:
		return f.sum.value()
	case f.Count == 0:
		return math.NaN()
	case op == dsl.Min:
		return f.Min
	case op == dsl.Max:
		return f.Max
	}
	return f.sum.value() / float64(f.Count)
}

// Extended returns a value of stats or extended_stats by its name.
func (f Figures) Extended(name string, sigma float64) float64 {
	n, sum, squares := float64(f.Count), f.sum.value(), f.squares.value()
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
	return f.Value(dsl.MetricOp(name))
}
