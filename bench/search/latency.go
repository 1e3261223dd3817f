package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/bench/bar"
	"github.com/chronik-stream/chronik/bench/load"
	"github.com/chronik-stream/chronik/integration/corpus"
)

const packageTopic = "packages"

// fillPackages indexes n packages, repeating the corpus if necessary. Their timestamps are one second apart.
func (b *bench) fillPackages(ctx context.Context, l *lab, n int) error {
	configs := searchable(corpus.PackageFields)
	configs["segment.bytes"] = strconv.Itoa(8 << 20) // so that most of the index is sealed, as in any topic of some age
	if err := l.createTopic(ctx, packageTopic, partitions, configs); err != nil {
		return err
	}
	err := l.fill(ctx, packageTopic, n, func(i int) *kgo.Record {
		p := &b.set.Packages[i%len(b.set.Packages)]
		return &kgo.Record{Key: []byte(p.Name), Value: p.JSON(), Timestamp: corpus.LineTime(i), Partition: int32(i % partitions)}
	})
	return errors.Join(err, l.awaitIndexed(ctx, packageTopic, n), l.awaitIdle(ctx))
}

// searches are the kinds of search that have latency targets. body takes some words of a description.
var searches = []struct {
	name     string
	times    int
	p50, p99 float64 // ms; 0: no bar
	body     func(words string) string
}{
	{"match, 10 values", 1000, 5, 25, func(words string) string {
		return fmt.Sprintf(`{"query":{"match":{"description":%q}}}`, words)
	}},
	{"newest first, 10 values", 1000, 3, 12, func(words string) string {
		return fmt.Sprintf(`{"query":{"match":{"description":%q}},"sort":[{"_timestamp":"desc"}]}`, words)
	}},
	{"date_histogram of all", 50, 150, 0, func(string) string {
		return `{"size":0,"aggs":{"hours":{"date_histogram":{"field":"@timestamp","fixed_interval":"1h"}}}}`
	}},
}

func measureLatency(ctx context.Context, b *bench) (err error) {
	l, err := b.newLab(ctx, 1, wholeMachine)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.close()) }()
	if err := b.fillPackages(ctx, l, b.Docs); err != nil {
		return err
	}
	rng := rand.New(rand.NewPCG(1, 1))
	for _, s := range searches {
		var took load.Hist
		if err := l.mark(); err != nil {
			return err
		}
		for range s.times {
			a, err := l.search(ctx, "/"+packageTopic+"/_search", s.body(b.someWords(rng)))
			if err != nil {
				return err
			}
			took.Record(a.Took)
		}
		cpu, foreign, err := l.spent()
		if err != nil {
			return err
		}
		name := fmt.Sprintf("%s, %d documents, ", s.name, b.Docs)
		b.report.add(name+"p50", milliseconds(took.Quantile(0.5)), "ms", foreign, bar.AtMost(s.p50))
		if s.p99 > 0 {
			b.report.add(name+"p99", milliseconds(took.Quantile(0.99)), "ms", foreign, bar.AtMost(s.p99))
		}
		b.report.add(name+"CPU of the broker each", milliseconds(cpu)/float64(s.times), "ms", foreign, nil)
	}
	return nil
}

// someWords returns up to three consecutive words from a random package's description, like a typed query.
func (b *bench) someWords(rng *rand.Rand) string {
	words := strings.Fields(b.set.Packages[rng.IntN(len(b.set.Packages))].Description)
	from := rng.IntN(len(words))
	return strings.Join(words[from:min(from+1+rng.IntN(3), len(words))], " ")
}
