package main

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/bench/bar"
	"github.com/chronik-stream/chronik/integration/corpus"
)

// wholeMachine lets indexing take every core.
const wholeMachine = "search.cpu.percent=200"

// costCase is a corpus that is indexed from its log, with its targets.
type costCase struct {
	name, fields string
	line         func(int) []byte
	perSecond    float64 // documents per CPU-second
	perByte      float64 // index bytes per value byte
}

func measureCost(ctx context.Context, b *bench) error {
	for _, c := range []costCase{
		{"JSON", corpus.JSONFields, corpus.JSONLine, 14_000, 0.9},
		{"log lines", "_value:text", corpus.TextLine, 16_000, 1.5},
	} {
		if err := c.measure(ctx, b); err != nil {
			return err
		}
	}
	return nil
}

func (c costCase) measure(ctx context.Context, b *bench) (err error) {
	l, err := b.newLab(ctx, 1, wholeMachine)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.close()) }()
	n := b.Docs / 2
	input, err := c.fill(ctx, l, n)
	if err != nil {
		return err
	}
	idle, err := l.idleCPU(ctx)
	if err != nil {
		return err
	}
	if err := l.mark(); err != nil {
		return err
	}
	began := time.Now()
	if err := l.setConfig(ctx, costTopic, "search.enable", "true"); err != nil {
		return err
	}
	if err := l.awaitIndexed(ctx, costTopic, n+1); err != nil {
		return err
	}
	wall := time.Since(began)
	if err := errors.Join(l.awaitSealed(ctx), l.awaitIdle(ctx)); err != nil {
		return err
	}
	cpu, foreign, err := l.spent()
	if err != nil {
		return err
	}
	cpu -= time.Duration(idle * float64(time.Since(began)))
	size, err := treeBytes(filepath.Join(l.fleet.Node(1).DataDir, "index"))
	if err != nil {
		return err
	}
	b.report.add(c.name+", documents per CPU-second", float64(n)/cpu.Seconds(), "", foreign, bar.AtLeast(c.perSecond))
	b.report.add(c.name+", bytes of index per byte of values", float64(size)/float64(input), "", foreign, bar.AtMost(c.perByte))
	b.report.add(c.name+", documents a second when search is turned on", float64(n)/wall.Seconds(), "", foreign, bar.AtLeast(20_000))
	return nil
}

const (
	costTopic = "cost"
	// costSegment holds about 90,000 compressed JSON lines, which is enough for one chunk that is sealed separately.
	costSegment = 5 << 20
)

// fill produces n records and returns the size of their values. One more record starts a new segment, so that the index
// of the others can be sealed.
func (c costCase) fill(ctx context.Context, l *lab, n int) (input int64, err error) {
	config := map[string]string{"search.fields": c.fields, "search.key": "false", "segment.bytes": strconv.Itoa(costSegment)}
	if err := l.createTopic(ctx, costTopic, 1, config); err != nil {
		return 0, err
	}
	recordOf := func(i int) *kgo.Record {
		r := &kgo.Record{Value: c.line(i), Timestamp: corpus.LineTime(i)}
		input += int64(len(r.Value))
		return r
	}
	if err := l.fill(ctx, costTopic, n, recordOf); err != nil {
		return 0, err
	}
	if err := l.setConfig(ctx, costTopic, "segment.bytes", strconv.Itoa(1<<20)); err != nil {
		return 0, err
	}
	return input, l.fill(ctx, costTopic, 1, recordOf)
}

// idleCPU is how many cores the nodes use without work.
func (l *lab) idleCPU(ctx context.Context) (float64, error) {
	if err := l.awaitIdle(ctx); err != nil {
		return 0, err
	}
	if err := l.mark(); err != nil {
		return 0, err
	}
	const look = 2 * time.Second
	select {
	case <-time.After(look):
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	cpu, _, err := l.spent()
	return cpu.Seconds() / look.Seconds(), err
}

// treeBytes is the size of all files below dir.
func treeBytes(dir string) (size int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			size += info.Size()
		}
		return err
	})
	return size, err
}
