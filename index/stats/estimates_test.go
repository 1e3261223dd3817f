package stats

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSketchEstimates(t *testing.T) {
	for _, n := range []int{0, 1, 3000, 3001, 30_000, 150_000} {
		a, b := NewSketch(3000), NewSketch(3000)
		for i := range n {
			hash := Hash(1, fmt.Append(nil, i))
			[]*Sketch{a, b}[i%2].Add(hash)
			a.Add(hash)
		}
		a.Merge(b)
		got := float64(a.Estimate())
		if exact := n <= 3000; exact && got != float64(n) || math.Abs(got-float64(n)) > 0.025*float64(n) {
			t.Errorf("%d different values are estimated as %v", n, got)
		}
	}
}

func TestDigestEstimates(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	parts := []*Digest{NewDigest(100), NewDigest(100), NewDigest(100)}
	var values []float64
	for i := range 60_000 {
		v := math.Exp(2 * random.NormFloat64()) // a long tail, as latencies have
		values = append(values, v)
		parts[i%3].add(v)
	}
	parts[0].Merge(parts[1])
	parts[0].Merge(parts[2])
	slices.Sort(values)
	for _, q := range []float64{0, 0.001, 0.01, 0.25, 0.5, 0.9, 0.99, 0.999, 1} {
		estimate := parts[0].quantile(q)
		at, _ := slices.BinarySearch(values, estimate)
		if off := math.Abs(float64(at)/float64(len(values)) - q); off > 0.01*math.Sqrt(q*(1-q))+2e-4 {
			t.Errorf("the estimate of quantile %v, %v, is at %v", q, estimate, float64(at)/float64(len(values)))
		}
	}
	if n := len(parts[0].clusters); n > 200 {
		t.Errorf("%d clusters", n)
	}
}
