package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/wire/record"
)

// writeKeyed writes a batch for each line, whose words are records: KEY=VALUE, or only KEY for a tombstone.
func (n *testNode) writeKeyed(topic, lines string) {
	n.t.Helper()
	for line := range strings.Lines(lines) {
		builder := record.NewBuilder(record.Spec{})
		for i, word := range strings.Fields(line) {
			key, value, hasValue := strings.Cut(word, "=")
			r := record.Record{Offset: int64(i), Timestamp: time.Now().UnixMilli(), Key: []byte(key)}
			if hasValue {
				r.Value = []byte(value)
			}
			testutil.Must(n.t, builder.Add(&r))
		}
		batch, err := builder.Build(nil)
		testutil.Must(n.t, err)
		if r := n.raw().produce(9, -1, topic, 0, batch); r.ErrorCode != 0 {
			n.t.Fatalf("produce to %s: %+v", topic, r)
		}
	}
}

// The source removes all tombstones under a config that is set and undone during an outage of the mirror.
func TestMirrorFindsMissedTombstonesAfterAnOutage(t *testing.T) {
	t.Parallel()
	large := fmt.Sprintf("x=%s\ny=%s\n", strings.Repeat("x", 300<<10), strings.Repeat("y", 900<<10))
	cases := map[string]struct {
		copied, missed string
		left           int // records at the source
		stale          bool
	}{
		"overwritten":      {"a=1\nb=1 c=1\n" + large, "a=2 b=2\na=3", 5, false},
		"deleted-before":   {"a=1\na", "b=1\nb=2", 1, false},
		"never-copied":     {"a=1", "b=1\nb\nc=1", 2, false},
		"written-again":    {"a=1\n" + large, "a\na=2", 3, false},
		"aborted":          {"a=1", "a=2\na=3", 1, false},
		"whole-batch":      {"a=1\n" + large, "a\nb=1", 3, true},
		"part-of-a-batch":  {"a=1 b=1", "b\nc=1", 2, true},
		"among-overwrites": {large + "a=1 b=1 c=1", "a=2 b c=2", 4, true},
	}
	s := newMirrorSite(t, 1)
	for topic, c := range cases {
		s.source.createTopic(topic, 1, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0")
		s.source.writeKeyed(topic, c.copied)
	}
	p := s.source.transactor("p", time.Minute)
	p.want(nil, p.write(12, "aborted", "never committed"))
	p.want(nil, p.end(5, false))
	p.await("CompleteAbort")
	s.add(`"topics":".*"`)
	isUnchecked := func(topic string) bool {
		here, _ := s.b.meta.Image().Topic("", topic)
		return here.Config[config.MirrorUnchecked] != ""
	}
	for topic := range cases {
		s.awaitCopy(topic)
		if isUnchecked(topic) {
			t.Errorf("%s: the first copy of a current source is read twice", topic)
		}
	}
	s.outage("aborted", func() {
		for topic, c := range cases {
			s.source.writeKeyed(topic, c.missed)
			s.source.alterTopic(topic, "delete.retention.ms", "0")
			replica := s.source.replicaOf(topic)
			until(t, topic+" is not compacted", func() bool { // each run needs a new segment, whose indexes are on disk
				s.source.writeKeyed(topic, "f=filler")
				testutil.Must(t, replica.Log().Roll())
				_, err := replica.Log().Compact(t.Context())
				left := slices.DeleteFunc(committedRecords(replica), func(r string) bool { return strings.HasSuffix(r, ":filler") })
				return err == nil && len(left) == c.left
			})
			s.source.alterTopic(topic, "delete.retention.ms", "86400000")
		}
	})
	for topic, c := range cases {
		s.awaitCopy(topic)
		until(t, topic+" is not checked", func() bool { return !isUnchecked(topic) })
		if stale := s.status(topic).Stale; stale != c.stale {
			t.Errorf("%s: stale is %t", topic, stale)
		}
		s.source.writeKeyed(topic, "z=more")
		s.awaitCopy(topic)
		if here := committedRecords(s.replicaOf(topic)); !slices.ContainsFunc(here, func(r string) bool { return strings.HasSuffix(r, ":more") }) {
			t.Errorf("%s: copying has not resumed", topic)
		}
	}
}
