package broker

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/service/mirror"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/wire/record"
)

// writeKeyed writes a batch for each line, whose words are records.
func (n *testNode) writeKeyed(topic, lines string) {
	n.t.Helper()
	for line := range strings.Lines(lines) {
		n.writeKeyedBatch(topic, strings.Fields(line)...)
	}
}

// writeKeyedBatch writes records of the form KEY=VALUE, or only KEY for a tombstone. A value may have any bytes.
func (n *testNode) writeKeyedBatch(topic string, records ...string) {
	n.t.Helper()
	builder := record.NewBuilder(record.Spec{})
	for i, text := range records {
		key, value, hasValue := strings.Cut(text, "=")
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

// purge compacts a topic without keeping tombstones or markers, until so many records are left, and restores its configs.
func (n *testNode) purge(topic string, left int) {
	n.t.Helper()
	before, _ := n.b.meta.Image().Topic("", topic)
	n.alterTopic(topic, "cleanup.policy", "compact")
	n.alterTopic(topic, "delete.retention.ms", "0")
	replica, runs := n.replicaOf(topic), 0
	until(n.t, topic+" is not compacted", func() bool { // each run needs a new segment, whose indexes are on disk
		n.writeKeyed(topic, "f=filler")
		testutil.Must(n.t, replica.Log().Roll())
		stats, err := replica.Log().Compact(n.t.Context())
		if err == nil && stats.SegmentsRead > 0 {
			runs++
		}
		return runs >= 4 && len(withoutFillers(committedRecords(replica))) == left // a marker goes after its records
	})
	n.alterTopic(topic, "delete.retention.ms", "86400000")
	n.alterTopic(topic, "cleanup.policy", before.Config["cleanup.policy"])
}

func withoutFillers(records []string) []string {
	return slices.DeleteFunc(records, func(r string) bool { return strings.HasSuffix(r, ":filler") })
}

func (s *mirrorSite) isUnchecked(topic string) bool {
	return s.status(topic).Unchecked > 0
}

func (s *mirrorSite) expectStale(topic string, want bool) {
	s.t.Helper()
	s.awaitCopy(topic)
	until(s.t, topic+" is not checked", func() bool { return !s.isUnchecked(topic) })
	if stale := s.status(topic).Stale; stale != want {
		s.t.Errorf("%s: stale is %t", topic, stale)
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
		"not-compacted":    {"a=1", "a\nb=1", 1, true},
		"part-of-a-batch":  {"a=1 b=1", "b\nc=1", 2, true},
		"among-overwrites": {large + "a=1 b=1 c=1", "a=2 b c=2", 4, true},
	}
	s := newMirrorSite(t, 1)
	for topic, c := range cases {
		s.source.createTopic(topic, 1, "cleanup.policy", map[bool]string{false: "compact", true: "delete"}[topic == "not-compacted"])
		s.source.writeKeyed(topic, c.copied)
	}
	p := s.source.transactor("p", time.Minute)
	p.want(nil, p.write(12, "aborted", "never committed"))
	p.want(nil, p.end(5, false))
	p.await("CompleteAbort")
	s.add(`"topics":".*"`)
	for topic := range cases {
		s.awaitCopy(topic)
		if s.isUnchecked(topic) {
			t.Errorf("%s: a log without gaps is read twice", topic)
		}
	}
	s.outage("aborted", func() {
		for topic, c := range cases {
			s.source.writeKeyed(topic, c.missed)
			s.source.purge(topic, c.left)
		}
	})
	for topic, c := range cases {
		s.expectStale(topic, c.stale)
		s.source.writeKeyed(topic, "z=more")
		s.awaitCopy(topic)
		if here := committedRecords(s.replicaOf(topic)); !slices.ContainsFunc(here, func(r string) bool { return strings.HasSuffix(r, ":more") }) {
			t.Errorf("%s: copying has not resumed", topic)
		}
	}
}

// A transactor writes the key k.
func TestMirrorFindsMissedMarkersAfterAnOutage(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	producers := map[string]*transactor{}
	end := func(topic string, commit bool) {
		p := producers[topic]
		p.want(nil, p.end(5, commit))
		p.await(map[bool]string{true: "CompleteCommit", false: "CompleteAbort"}[commit])
	}
	write := func(topic, value string) { producers[topic].want(nil, producers[topic].write(12, topic, value)) }
	for _, topic := range []string{"aborted", "committed", "masked", "kept", "kept-key"} {
		s.source.createTopic(topic, 1, "cleanup.policy", "compact,delete")
		producers[topic] = s.source.transactor(topic, time.Minute)
	}
	write("aborted", "first")
	write("committed", "first")
	write("kept", "first")
	s.source.writeKeyed("masked", "k=first")
	s.source.writeKeyed("kept-key", "k=first")
	s.add(`"topics":"kept.*","keep":true`)
	s.add(`"topics":".*"`)
	for topic := range producers {
		s.awaitCopy(topic)
	}
	s.outage("masked", func() {
		end("aborted", false)
		write("aborted", "second")
		end("aborted", true)
		s.source.purge("aborted", 1)

		s.source.writeKeyed("committed", "f=filler")
		end("committed", true)
		s.source.purge("committed", 1)

		s.source.writeKeyed("kept", "f=filler")
		end("kept", true)
		s.source.purge("kept", 1)
		s.source.deleteBefore("kept", 1)

		s.source.writeKeyed("kept-key", "k")
		s.source.purge("kept-key", 0)
		s.source.deleteBefore("kept-key", 1)

		s.source.writeKeyed("masked", "k")
		s.source.purge("masked", 0)
		write("masked", "open")
	})
	s.awaitState("kept", mirror.Diverged)
	s.expectStale("kept-key", true)
	s.expectStale("masked", true)
	for topic, want := range map[string]string{"aborted": "2:second", "committed": "0:first"} {
		s.expectStale(topic, false)
		if got := withoutFillers(committedRecords(s.replicaOf(topic))); !slices.Equal(got, []string{want}) {
			t.Errorf("%s has %v", topic, got)
		}
	}
}

// Release 0.4 marked a topic as stale if it had been behind for longer than delete.retention.ms.
func TestCheckClearsAPresumedStaleness(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	for _, topic := range []string{"exact", "purged"} {
		s.source.createTopic(topic, 2, "cleanup.policy", "compact", "delete.retention.ms", "1")
		s.source.writeKeyed(topic, "a=1\nb=1")
		s.add(`"topics":"` + topic + `"`)
		s.awaitCopy(topic)
	}
	s.outage("exact", func() {
		s.source.writeKeyed("exact", "a=2\na=3")
		s.source.purge("exact", 2)
		s.source.writeKeyed("purged", "a")
		s.source.purge("purged", 1)
		for _, topic := range []string{"exact", "purged"} {
			s.setState(topic, config.MirrorStale, "it was behind for longer than delete.retention.ms")
		}
	})
	s.expectStale("exact", false)
	s.expectStale("purged", true)
	s.command("/promote", `"topics":"exact"`, http.StatusOK, `["exact"]`)
}

// The source overwrites and compacts keys all the time, also those that the check has passed.
func TestCheckOfABusyTopicEndsBesideTheCopying(t *testing.T) {
	t.Parallel()
	s := newMirrorSite(t, 1)
	s.source.createTopic("t", 1, "cleanup.policy", "compact")
	for i := range 100 {
		s.source.writeKeyed("t", fmt.Sprintf("k%d=%s\nhot=0", i, strings.Repeat("v", 10_000)))
	}
	s.source.purge("t", 101)
	s.limitRate("400000")
	s.add(`"topics":"t"`)
	s.awaitCopy("t")
	source, rounds := s.source.replicaOf("t").Log(), 0
	until(t, "the check does not end", func() bool {
		rounds++
		s.source.writeKeyed("t", fmt.Sprintf("hot=1\nhot=2\nk%d=new", rounds*7%100))
		testutil.Must(t, source.Roll())
		_, _ = source.Compact(t.Context()) // it may have nothing to do yet
		s.awaitCopy("t")
		return !s.isUnchecked("t")
	})
	if rounds < 3 || s.status("t").Stale {
		t.Errorf("the mirror caught up %d times during the check, and has the status %+v", rounds, s.status("t"))
	}
}
