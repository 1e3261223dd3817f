package index

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/pierrec/lz4/v4"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/integration/corpus"
	"github.com/chronik-stream/chronik/wire/record"
)

// BenchmarkSearch searches Debian's packages for some words of a description, as bench/search does over HTTP.
func BenchmarkSearch(b *testing.B) {
	set, err := corpus.Packages(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	w := newWorld(b, 1)
	w.pack = func(batch []byte) []byte { return inOneBlock(b, batch) }
	const partitions, perBatch = 6, 1000
	here := make([][]int32, partitions)
	for p := range here {
		here[p] = []int32{1}
	}
	topic := w.topic("packages", corpus.PackageFields, here...)
	for i := 0; i < len(set.Packages); i += perBatch {
		var batch []mapping.Record
		for j := i; j < min(i+perBatch, len(set.Packages)); j++ {
			batch = append(batch, mapping.Record{Timestamp: corpus.LineTime(j).UnixMilli(), Value: set.Packages[j].JSON()})
		}
		w.append(topic, int32(i/perBatch%partitions), batch...)
	}
	w.indexed()
	b.Run("histogram", func(b *testing.B) {
		for b.Loop() {
			w.nodes[1].search(`{"size":0,"aggs":{"a":{"date_histogram":{"field":"_timestamp","fixed_interval":"1h"}}}}`)
		}
	})
	for name, sort := range map[string]string{"match": "", "newest": `,"sort":[{"_timestamp":"desc"}]`} {
		b.Run(name, func(b *testing.B) {
			rng := rand.New(rand.NewPCG(1, 1))
			b.ReportAllocs()
			before := cpuTime(b)
			for b.Loop() {
				words := strings.Fields(set.Packages[rng.IntN(len(set.Packages))].Description)
				from := rng.IntN(len(words))
				text := strings.Join(words[from:min(from+1+rng.IntN(3), len(words))], " ")
				w.nodes[1].search(fmt.Sprintf(`{"query":{"match":{"description":%q}}%s}`, text, sort))
			}
			b.ReportMetric(float64(cpuTime(b)-before)/float64(b.N), "cpu-ns/op")
		})
	}
}

// inOneBlock compresses a batch as Go's clients do, with LZ4 in a block of up to 4 MiB.
func inOneBlock(b *testing.B, batch record.Batch) []byte {
	const lengthAt, codecAt = 8, 22
	packed := bytes.NewBuffer(bytes.Clone(batch[:len(batch)-len(batch.Payload())]))
	w := lz4.NewWriter(packed)
	if _, err := w.Write(batch.Payload()); err != nil || w.Close() != nil {
		b.Fatal("the batch cannot be compressed: ", err)
	}
	batch = packed.Bytes()
	binary.BigEndian.PutUint32(batch[lengthAt:], uint32(len(batch)-lengthAt-4))
	batch[codecAt] |= byte(record.LZ4)
	batch.Seal()
	return batch
}

func cpuTime(b *testing.B) (nanoseconds int64) {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return u.Utime.Nano() + u.Stime.Nano()
}
