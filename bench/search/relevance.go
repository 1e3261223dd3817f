package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/bench/bar"
	"github.com/chronik-stream/chronik/integration/corpus"
)

const (
	manyChunks     = 60
	queries        = 1000
	fewestTags     = 3 // the minimum for a query's package; with fewer tags, too many other packages share all of them
	relevanceField = "description"
)

func measureRelevance(ctx context.Context, b *bench) (err error) {
	l, err := b.newLab(ctx, 1, wholeMachine)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.close()) }()
	var tagged []corpus.Package // the others cannot be judged
	for _, p := range b.set.Packages {
		if len(p.Tags) > 0 && len(tagged) < b.Docs {
			tagged = append(tagged, p)
		}
	}
	j := newJudge(tagged)
	began, err := l.usage()
	if err != nil {
		return err
	}
	one, err := l.relevance(ctx, j, 1)
	if err != nil {
		return err
	}
	many, err := l.relevance(ctx, j, manyChunks)
	if err != nil {
		return err
	}
	ended, err := l.usage()
	if err != nil {
		return err
	}
	foreign := ended.ForeignSince(began)
	b.report.add(fmt.Sprintf("nDCG@10 over %d tagged packages in one index", len(tagged)), one, "", foreign, nil)
	b.report.add(fmt.Sprintf("nDCG@10 over %d indexes, to that over one", manyChunks), many/one, "", foreign, bar.AtLeast(0.99))
	return nil
}

// relevance spreads the packages over the given number of partitions, keeping neighbors together, and returns the mean
// nDCG@10.
func (l *lab) relevance(ctx context.Context, j *judge, partitions int) (float64, error) {
	topic := fmt.Sprintf("tagged-%d", partitions)
	if err := l.createTopic(ctx, topic, partitions, searchable(relevanceField+":text")); err != nil {
		return 0, err
	}
	n := len(j.packages)
	err := l.fill(ctx, topic, n, func(i int) *kgo.Record {
		return &kgo.Record{Key: strconv.AppendInt(nil, int64(i), 10), Value: j.packages[i].JSON(), Partition: int32(i * partitions / n)}
	})
	if err := errors.Join(err, l.awaitIndexed(ctx, topic, n)); err != nil {
		return 0, err
	}
	sum, asked := 0.0, 0
	for i := 0; i < n; i += max(1, n/queries) {
		if len(j.packages[i].Tags) < fewestTags {
			continue
		}
		hits, err := l.relatedTo(ctx, topic, j.packages[i].Description)
		if err != nil {
			return 0, err
		}
		sum += j.ndcg(i, hits)
		asked++
	}
	return sum / float64(asked), nil
}

// relatedTo returns the packages that a description finds, best first. It returns one extra, because the package finds
// itself.
func (l *lab) relatedTo(ctx context.Context, topic, description string) ([]int, error) {
	body := fmt.Sprintf(`{"size":%d,"_source":false,"query":{"match":{"%s":%s}}}`, judged+1, relevanceField, strconv.Quote(description))
	a, err := l.search(ctx, "/"+topic+"/_search", body)
	if err != nil {
		return nil, err
	}
	var hits []int
	for _, h := range a.Hits.Hits {
		if len(h.Fields.Key) != 1 {
			return nil, fmt.Errorf("a hit has the keys %q", h.Fields.Key)
		}
		i, err := strconv.Atoi(h.Fields.Key[0])
		if err != nil {
			return nil, err
		}
		hits = append(hits, i)
	}
	return hits, nil
}
