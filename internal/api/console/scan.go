package console

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/groups/share"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/leaderstats"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
	"github.com/chronik-stream/chronik/wire/serde"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// One scan reads about scanBytes, for about scanTime, divided equally among the partitions. The next scan continues from
// its cursor, so the node keeps no state between them.
const (
	scanBytes         = 64 << 20
	scanTime          = 2 * time.Second
	maxScanPartitions = 256
	// previewBytes of a key, a value and the headers are returned. readRecord has the rest.
	previewBytes = 8 << 10
	maxWords     = 16
)

type scanRequest struct {
	Partition *int32 `json:"partition"` // null for all
	Backward  bool   `json:"backward"`
	// Cursor has the position in some partitions, from the last response. Forward, a scan reads from that offset on;
	// backward, it reads below it. The other partitions start at Offset or Time, or else at their start or end.
	Cursor map[int32]int64 `json:"cursor"`
	Offset *int64          `json:"offset"`
	Time   *int64          `json:"time"`
	// Words must all occur in the key or the value of a record, in any case.
	Words []string `json:"words"`
	// FailedIn limits the scan to the dead letters of a share group, unless it is empty.
	FailedIn string `json:"failed_in"`
	Limit    int    `json:"limit"`
}

type scanResult struct {
	TopicID   string          `json:"topic_id"` // changes if the topic is deleted and created again, which makes the cursor void
	Records   []rawRecord     `json:"records"`
	Cursor    map[int32]int64 `json:"cursor"`
	Ends      map[int32]int64 `json:"ends"`      // the cursor from which a forward scan reads only newer records
	Scanned   int64           `json:"scanned"`   // offsets that the cursor has moved by
	Remaining int64           `json:"remaining"` // offsets beyond the cursor
	Failures  []string        `json:"failures"`  // partitions or batches that were not read, with the reason
	WaitMS    int64           `json:"wait_ms"`   // until a quota allows the next scan, if it has ended this one early
	Slowed    bool            `json:"slowed"`    // by a quota
	Lost      []string        `json:"lost"`      // the failures that the cursor has moved past
}

// scanner reads the partitions one after another, and keeps only the best Limit records so far.
type scanner struct {
	scanRequest
	words  [][]byte
	result scanResult
}

// span is what a scan has yet to read of a partition: the offsets [from, to).
type span struct {
	partition int32
	from, to  int64
}

func (c *Console) scan(ctx context.Context, q *request) (any, error) {
	t, err := c.topic(ctx, q, acl.Read, q.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	s := &scanner{result: scanResult{
		Records: []rawRecord{}, Cursor: map[int32]int64{}, Ends: map[int32]int64{}, Failures: []string{},
		Lost: []string{}, TopicID: t.ID.String(),
	}}
	if err := q.decode(&s.scanRequest); err != nil {
		return nil, err
	}
	if s.Limit < 1 || s.Limit > maxPage || len(s.Words) > maxWords {
		return nil, invalid("a scan needs a limit from 1 to %d, and at most %d words", maxPage, maxWords)
	}
	for _, word := range s.Words {
		s.words = append(s.words, bytes.ToLower([]byte(word)))
	}
	spans, err := s.plan(ctx, c, q, t)
	if err != nil {
		return nil, err
	}
	for _, sp := range spans {
		r := &reader{c: c, q: q, topic: t, partition: sp.partition, skip: func(err error) { s.lose(sp.partition, err) }}
		until, part := time.Now().Add(scanTime/time.Duration(len(spans))), scanBytes/len(spans)
		s.read(ctx, r, sp, func() bool { return r.bytes >= part || time.Now().After(until) })
		if err := q.memory.Err(); err != nil {
			return nil, err
		}
		s.result.Slowed = s.result.Slowed || r.slowed
		s.result.WaitMS = r.throttled.Milliseconds()
		if r.throttled > 0 {
			break
		}
	}
	for _, sp := range spans {
		behind, ahead := s.result.Cursor[sp.partition]-sp.from, sp.to-s.result.Cursor[sp.partition]
		if s.Backward {
			behind, ahead = ahead, behind
		}
		s.result.Scanned, s.result.Remaining = s.result.Scanned+behind, s.result.Remaining+ahead
	}
	return s.result, nil
}

// plan sets the cursor of each partition, and returns those that have records to read.
func (s *scanner) plan(ctx context.Context, c *Console, q *request, t *raftmeta.Topic) (spans []span, err error) {
	partitions, err := choosePartitions(t, s.Partition)
	if err != nil {
		return nil, err
	}
	if len(partitions) > maxScanPartitions {
		return nil, invalid("a scan reads at most %d partitions, and this topic has %d: choose one",
			maxScanPartitions, len(partitions))
	}
	found, err := c.partitionsOf(ctx, q, t)
	if err != nil {
		return nil, err
	}
	partitions = slices.DeleteFunc(partitions, func(p int32) bool {
		missing := found[leaderstats.PartitionKey(t.Name, p)].Partitions != 1
		if missing {
			s.fail(p, errors.New("its leader is down, cannot be reached, or runs a release without the console"))
			if at, ok := s.Cursor[p]; ok {
				s.result.Cursor[p] = at
			}
		}
		return missing
	})
	var atTime map[int32]int64
	if s.Time != nil {
		atTime, err = c.offsetsAt(ctx, q, t, partitions, *s.Time)
		if err != nil {
			return nil, err
		}
	}
	for _, p := range partitions {
		f := found[leaderstats.PartitionKey(t.Name, p)]
		at := min(max(s.position(p, f, atTime[p]), f.Start), f.Stable)
		sp := span{p, at, f.Stable}
		if s.Backward {
			sp = span{p, f.Start, at}
		} else if given, ok := s.Cursor[p]; ok && given < f.Start {
			s.lose(p, fmt.Errorf("offsets %d to %d were deleted before they were read", given, f.Start-1))
		}
		s.result.Cursor[p], s.result.Ends[p] = at, f.Stable
		if sp.from < sp.to {
			spans = append(spans, sp)
		}
	}
	return spans, nil
}

func (s *scanner) position(partition int32, f leaderstats.Figures, atTime int64) int64 {
	switch at, ok := s.Cursor[partition]; {
	case ok:
		return at
	case s.Offset != nil:
		return *s.Offset
	case s.Time != nil && atTime >= 0:
		return atTime
	case s.Time != nil || s.Backward:
		return f.Stable
	}
	return f.Start
}

func (s *scanner) fail(partition int32, err error) { addFailure(&s.result.Failures, partition, err) }

// lose is like fail, for records that the next scan will skip too.
func (s *scanner) lose(partition int32, err error) {
	s.fail(partition, err)
	addFailure(&s.result.Lost, partition, err)
}

func addFailure(to *[]string, partition int32, err error) {
	text := fmt.Sprintf("partition %d: %s", partition, err)
	if len(*to) < maxScanPartitions && !slices.Contains(*to, text) {
		*to = append(*to, text)
	}
}

// read adds the matches of one partition to the result. It makes some progress even if spent is true from the start.
func (s *scanner) read(ctx context.Context, r *reader, sp span, spent func() bool) {
	read := s.forward
	if s.Backward {
		read = s.backward
	}
	matches, cursor, err := read(ctx, r, sp, spent)
	if err != nil && r.throttled == 0 {
		s.fail(sp.partition, err)
	}
	s.result.Cursor[sp.partition] = cursor
	r.q.memory.Sub(s.merge(matches))
}

func (s *scanner) forward(
	ctx context.Context, r *reader, sp span, spent func() bool,
) (matches []rawRecord, cursor int64, err error) {
	for cursor = sp.from; cursor < sp.to && err == nil && (cursor == sp.from || !spent()); {
		cursor, err = r.fetch(ctx, cursor, sp.to, func(rec *record.Record) (err error) {
			matches, err = s.keep(ctx, r, matches, rec)
			if err == nil && len(matches) == s.Limit {
				return errEnough
			}
			return err
		})
	}
	if len(matches) > 0 { // a fetch that ends early returns the start of its batch
		cursor = max(cursor, matches[len(matches)-1].Offset+1)
	}
	if errors.Is(err, errEnough) {
		err = nil
	}
	return matches, cursor, err
}

// backward reads windows of growing size, each from its start, because a log can only be read forward.
func (s *scanner) backward(
	ctx context.Context, r *reader, sp span, spent func() bool,
) (matches []rawRecord, cursor int64, err error) {
	const firstWindow, growth = 16, 4
	cursor = sp.to
	for size := int64(firstWindow); cursor > sp.from && len(matches) < s.Limit; size *= growth {
		start, wanted := max(cursor-size, sp.from), s.Limit-len(matches)
		var window []rawRecord
		dropped := false
		for next := start; next < cursor; {
			if size > firstWindow && spent() {
				return matches, cursor, nil // a partial window cannot be used
			}
			next, err = r.fetch(ctx, next, cursor, func(rec *record.Record) (err error) {
				window, err = s.keep(ctx, r, window, rec)
				if len(window) > wanted {
					r.q.memory.Sub(window[0].memory)
					window, dropped = slices.Delete(window, 0, 1), true
				}
				return err
			})
			if err != nil {
				return matches, cursor, err
			}
		}
		cursor = start
		if dropped {
			cursor = window[0].Offset
		}
		slices.Reverse(window)
		matches = append(matches, window...)
	}
	return matches, cursor, nil
}

var errUnsureMiss = errors.New("the scan may miss records whose schema is missing or uncertain")

// keep appends a record to list if it matches.
func (s *scanner) keep(ctx context.Context, r *reader, list []rawRecord, rec *record.Record) ([]rawRecord, error) {
	ofGroup := func(h record.Header) bool { return string(h.Key) == share.GroupHeader && string(h.Value) == s.FailedIn }
	if s.FailedIn != "" && !slices.ContainsFunc(rec.Headers, ofGroup) {
		return list, nil
	}
	text, err := r.decode(ctx, rec)
	if err != nil {
		s.fail(r.partition, fmt.Errorf("some records are not decoded: %w", err))
		text = serde.Record{Key: rec.Key, Value: rec.Value}
	}
	if !s.matches(&text) {
		if text.Faults != (schemaid.Faults{}) {
			s.lose(r.partition, errUnsureMiss)
		}
		return list, nil
	}
	preview, size := copyOf(rec, r.partition, previewBytes)
	size += preview.addDecoded(&text, previewBytes)
	preview.memory = recordCopies * int64(size)
	return append(list, preview), r.q.memory.Add(preview.memory)
}

func (s *scanner) matches(rec *serde.Record) bool {
	if len(s.words) == 0 {
		return true
	}
	key, value := bytes.ToLower(rec.Key), bytes.ToLower(rec.Value)
	return !slices.ContainsFunc(s.words, func(word []byte) bool {
		return !bytes.Contains(value, word) && !bytes.Contains(key, word)
	})
}

// merge interleaves the matches of one partition with the result by timestamp, keeping the order of each partition.
// What exceeds the limit is left to the next scan. It returns the memory of those records.
func (s *scanner) merge(matches []rawRecord) (freed int64) {
	old := s.result.Records
	merged := make([]rawRecord, 0, len(old)+len(matches))
	for len(old) > 0 && len(matches) > 0 {
		if a, b := old[0].Timestamp, matches[0].Timestamp; a == b || (a > b) == s.Backward {
			merged, old = append(merged, old[0]), old[1:]
		} else {
			merged, matches = append(merged, matches[0]), matches[1:]
		}
	}
	merged = append(append(merged, old...), matches...)
	kept := min(len(merged), s.Limit)
	for _, r := range slices.Backward(merged[kept:]) { // so that the first of each partition sets its cursor
		freed += r.memory
		s.result.Cursor[r.Partition] = r.Offset
		if s.Backward {
			s.result.Cursor[r.Partition]++
		}
	}
	clear(merged[kept:])
	s.result.Records = merged[:kept]
	return freed
}
