package main

import (
	"math"
	"slices"

	"github.com/chronik-stream/chronik/integration/corpus"
)

// judged is how many hits of each search are scored.
const judged = 10

// judge rates the similarity of packages by their Debian tags.
type judge struct {
	packages []corpus.Package
	tagged   map[string][]int // packages by tag
}

func newJudge(packages []corpus.Package) *judge {
	j := &judge{packages: packages, tagged: map[string][]int{}}
	for i, p := range packages {
		for _, tag := range p.Tags {
			j.tagged[tag] = append(j.tagged[tag], i)
		}
	}
	return j
}

// worth returns the fraction of two packages' tags that they share.
func (j *judge) worth(a, b int) float64 {
	shared := 0
	for _, tag := range j.packages[a].Tags {
		if slices.Contains(j.packages[b].Tags, tag) {
			shared++
		}
	}
	return float64(shared) / float64(len(j.packages[a].Tags)+len(j.packages[b].Tags)-shared)
}

// ndcg returns the normalized discounted cumulative gain of hits for a search for packages like p. p itself is ignored.
func (j *judge) ndcg(p int, hits []int) float64 {
	var got []float64
	for _, hit := range hits {
		if hit != p {
			got = append(got, j.worth(p, hit))
		}
	}
	return gain(got) / gain(j.best(p))
}

// best returns the scores of the ten packages that are most similar to p.
func (j *judge) best(p int) []float64 {
	shared := map[int]int{}
	for _, tag := range j.packages[p].Tags {
		for _, other := range j.tagged[tag] {
			shared[other]++
		}
	}
	delete(shared, p)
	var worth []float64
	for other, n := range shared {
		worth = append(worth, float64(n)/float64(len(j.packages[p].Tags)+len(j.packages[other].Tags)-n))
	}
	slices.SortFunc(worth, func(a, b float64) int { return int(math.Copysign(1, b-a)) })
	return worth
}

// gain discounts by rank, as DCG does.
func gain(worth []float64) float64 {
	sum := 0.0
	for i, w := range worth[:min(judged, len(worth))] {
		sum += w / math.Log2(float64(i)+2)
	}
	return sum
}
