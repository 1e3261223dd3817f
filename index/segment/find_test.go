package segment

import (
	"math/rand/v2"
	"testing"
)

func BenchmarkFind(b *testing.B) {
	const docs, terms = 1 << 20, 200
	rng, numbers := rand.New(rand.NewPCG(1, 1)), make([]uint32, docs)
	for i := range numbers {
		numbers[i] = 1 + rng.Uint32N(terms)
	}
	packed, err := ReadPacked(AppendPacked(nil, numbers), docs)
	if err != nil {
		b.Fatal(err)
	}
	var scattered choice
	for _, ordinal := range []uint64{7, 60, 61, 100} {
		scattered.add(ordinal, terms)
	}
	for name, c := range map[string]choice{"one": {low: 7, high: 7, size: 1}, "range": {low: 7, high: 10, size: 4}, "scattered": scattered} {
		b.Run(name, func(b *testing.B) {
			var found [BlockDocs]uint32
			for b.Loop() {
				for at := uint64(0); at < docs; {
					_, at = packed.find(&c, at, docs, &found)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/docs, "ns/doc")
		})
	}
}
