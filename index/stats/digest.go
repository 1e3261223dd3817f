package stats

import (
	"math"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/internal/coder"
)

// Digest is a t-digest: it keeps clusters of numbers, small ones at both ends and large ones in the middle, so that
// the outer percentiles are the most exact. Up to compression numbers it keeps each of them.
//
// Dunning, Ertl: Computing Extremely Accurate Quantiles Using t-Digests (the merging variant, scale function k1).
type Digest struct {
	compression float64
	clusters    []cluster // sorted by mean
	loose       bool      // clusters has those of merged digests, which are not joined yet
	pending     []float64 // numbers that are not in clusters yet
	min, max    float64
}

type cluster struct {
	mean   float64
	weight float64
}

// NewDigest returns an empty Digest. A higher compression gives more clusters, and better estimates.
func NewDigest(compression float64) *Digest {
	return &Digest{compression: compression, min: math.Inf(1), max: math.Inf(-1)}
}

func (d *Digest) add(v float64) {
	d.pending = append(d.pending, v)
	if len(d.pending) > 5*int(d.compression) {
		d.compact()
	}
}

// AddAll adds numbers. The estimates depend on their order, but not on how they are divided into calls.
func (d *Digest) AddAll(numbers []float64) {
	for len(numbers) > 0 {
		n := min(len(numbers), max(0, 5*int(d.compression)-len(d.pending)))
		d.pending = append(d.pending, numbers[:n]...)
		numbers = numbers[n:]
		if len(numbers) > 0 {
			d.add(numbers[0])
			numbers = numbers[1:]
		}
	}
}

// Merge adds the numbers of o.
func (d *Digest) Merge(o *Digest) {
	d.AddAll(o.pending)
	d.min, d.max = min(d.min, o.min), max(d.max, o.max)
	old, next := len(d.clusters)-1, len(o.clusters)-1
	d.clusters, d.loose = append(d.clusters, o.clusters...), d.loose || next >= 0
	for to := len(d.clusters) - 1; next >= 0; to-- {
		if old >= 0 && d.clusters[old].follows(o.clusters[next]) {
			d.clusters[to], old = d.clusters[old], old-1
		} else {
			d.clusters[to], next = o.clusters[next], next-1
		}
	}
	if len(d.clusters) > 5*int(d.compression) {
		d.compact()
	}
}

func (c cluster) follows(o cluster) bool {
	return c.mean > o.mean || c.mean == o.mean && c.weight > o.weight
}

// compact joins neighbors, as long as a cluster stays within one step of the scale.
func (d *Digest) compact() {
	if !d.loose && len(d.pending) == 0 {
		return
	}
	d.takePending()
	if float64(len(d.clusters)) > d.compression {
		d.join()
	}
	d.loose = false
}

// takePending sorts the pending numbers in among the clusters, which are sorted.
func (d *Digest) takePending() {
	if len(d.pending) == 0 {
		return
	}
	sortNumbers(d.pending)
	d.min, d.max = min(d.min, d.pending[0]), max(d.max, d.pending[len(d.pending)-1])
	old, next := len(d.clusters)-1, len(d.pending)-1
	d.clusters = append(d.clusters, make([]cluster, len(d.pending))...)
	for to := len(d.clusters) - 1; next >= 0; to-- {
		if old >= 0 && d.clusters[old].mean >= d.pending[next] {
			d.clusters[to], old = d.clusters[old], old-1
		} else {
			d.clusters[to], next = cluster{d.pending[next], 1}, next-1
		}
	}
	d.pending = d.pending[:0]
}

func (d *Digest) join() {
	total := 0.0
	for _, c := range d.clusters {
		total += c.weight
	}
	joined := d.clusters[:1]
	before := 0.0 // the weight before the last of joined
	sin, cos := math.Sincos(scaleStep / d.compression)
	limit := total * stepFrom(0, sin, cos)
	for _, c := range d.clusters[1:] {
		last := &joined[len(joined)-1]
		if before+last.weight+c.weight <= limit {
			last.weight += c.weight
			last.mean += (c.mean - last.mean) * c.weight / last.weight
			continue
		}
		before += last.weight
		joined, limit = append(joined, c), total*stepFrom(before/total, sin, cos)
	}
	d.clusters = joined
}

// scaleStep, divided by the compression, is the angle of one step of the scale. A cluster then has at most half that
// share of the numbers, and an estimate lies within one and a half clusters of its rank: 3 % at compression 100.
const scaleStep = 1.25 * math.Pi

// stepFrom returns the quantile that is one step of the scale above q. sin and cos are the sine and cosine of the step's
// angle.
func stepFrom(q, sin, cos float64) float64 {
	x := 2*min(q, 1) - 1 // the sine of the angle of q
	if x >= cos {
		return 1
	}
	return (x*cos + math.Sqrt(1-x*x)*sin + 1) / 2
}

// quantile estimates the q-quantile, or returns NaN for an empty digest. It interpolates between cluster centers, and
// toward the minimum and maximum at the ends.
func (d *Digest) quantile(q float64) float64 {
	d.compact()
	switch len(d.clusters) {
	case 0:
		return math.NaN()
	case 1:
		return d.clusters[0].mean
	}
	total := 0.0
	for _, c := range d.clusters {
		total += c.weight
	}
	rank := q * total
	at, value := 0.0, d.min // the previous cluster center
	seen := 0.0
	for _, c := range d.clusters {
		middle := seen + c.weight/2
		if rank < middle {
			return between(value, c.mean, (rank-at)/(middle-at))
		}
		at, value = middle, c.mean
		seen += c.weight
	}
	if at == total {
		return d.max
	}
	return between(value, d.max, (rank-at)/(total-at))
}

// Figure returns a percentile, or the rank of a value.
func (d *Digest) Figure(a dsl.PercentilesAgg, of float64) float64 {
	if a.Ranks {
		return 100 * d.rank(of)
	}
	return d.quantile(of / 100)
}

// rank estimates the share of the numbers that are at most v, NaN if there are none. It is exact while each cluster is
// one number.
func (d *Digest) rank(v float64) float64 {
	d.compact()
	below, total := 0.0, 0.0
	for i, c := range d.clusters {
		low, high := d.min, d.max // the cluster's numbers are taken to be spread between the middles to its neighbors
		if i > 0 {
			low = (d.clusters[i-1].mean + c.mean) / 2
		}
		if i+1 < len(d.clusters) {
			high = (c.mean + d.clusters[i+1].mean) / 2
		}
		share := 0.0
		if c.weight > 1 && low < high {
			share = min(max((v-low)/(high-low), 0), 1)
		} else if c.mean <= v {
			share = 1
		}
		below, total = below+share*c.weight, total+c.weight
	}
	return below / total
}

// Code encodes d, or decodes into an empty d.
func (d *Digest) Code(c *coder.Coder) {
	d.compact()
	c.Float64(&d.min)
	c.Float64(&d.max)
	coder.List(c, &d.clusters, func(one *cluster) {
		c.Float64(&one.mean)
		c.Float64(&one.weight)
		c.Require(!math.IsNaN(one.mean) && one.weight > 0)
	})
}

func between(a, b, part float64) float64 { return a + (b-a)*part }

// Bytes returns the memory of d.
func (d *Digest) Bytes() int64 { return int64(16*cap(d.clusters) + 8*cap(d.pending)) }
