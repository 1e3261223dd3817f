package core

import (
	"errors"
	"testing"
	"time"
)

// fixedLog is a log of one epoch.
type fixedLog struct {
	epoch LeaderEpoch
	end   int64
}

func (l fixedLog) StartOffset() int64       { return 0 }
func (l fixedLog) EndOffset() int64         { return l.end }
func (l fixedLog) DurableOffset() int64     { return l.end }
func (l fixedLog) LatestEpoch() LeaderEpoch { return l.epoch }
func (l fixedLog) EpochEnd(epoch LeaderEpoch) EpochEnd {
	if epoch < l.epoch {
		return EpochEnd{epoch, 0}
	}
	return EpochEnd{l.epoch, l.end}
}

// TestFollowerNeverRewindsAConsumer checks that a follower reports no divergence to a consumer that has read past the
// follower's log end, or in a later epoch (I18, KIP-392).
func TestFollowerNeverRewindsAConsumer(t *testing.T) {
	r := NewReplica[int](fixedLog{epoch: 3, end: 10})
	r.StartAt(8)
	r.Follow(Leadership{Epoch: 4, Unclean: AnyEpoch})
	for _, q := range []Read{
		{From: 12, CurrentEpoch: 4, LastFetchedEpoch: 3, FromFollower: true},
		{From: 10, CurrentEpoch: 4, LastFetchedEpoch: 4, FromFollower: true},
		{From: 9, CurrentEpoch: 4, LastFetchedEpoch: 4, FromFollower: true},
	} {
		if diverging, err := r.MayRead(&q); diverging != nil || err != nil {
			t.Errorf("%+v: diverging %v, %v", q, diverging, err)
		}
	}
	q := Read{From: 5, CurrentEpoch: 4, LastFetchedEpoch: 2, FromFollower: true}
	if diverging, err := r.MayRead(&q); diverging == nil || err != nil {
		t.Errorf("a history that parts below the high watermark: diverging %v, %v", diverging, err)
	}
}

// TestStaleLeaderNeverRewindsAConsumer checks that a replaced leader that does not know it yet reports no divergence to
// a consumer that has read from its successor (I18).
func TestStaleLeaderNeverRewindsAConsumer(t *testing.T) {
	r := NewReplica[int](fixedLog{epoch: 3, end: 10})
	r.Lead(1, View{Replicas: []int32{1}, ISR: []int32{1}, LeaderEpoch: 3, MinISR: 1}, time.Unix(1, 0))
	q := Read{From: 12, CurrentEpoch: 3, LastFetchedEpoch: 4}
	if diverging, err := r.MayRead(&q); diverging != nil || !errors.Is(err, ErrUnknownEpoch) {
		t.Errorf("%+v: diverging %v, %v", q, diverging, err)
	}
}

// TestARejectedProposalCounts checks that a replica in a rejected ISR proposal still counts for the high watermark. A
// duplicate of the proposal may still be accepted at the same partition epoch, until a withdrawal advances the epoch
// (replication.md 9.4).
func TestARejectedProposalCounts(t *testing.T) {
	now := time.Unix(1, 0)
	active := func(id int32) (BrokerEpoch, bool) { return 10 + BrokerEpoch(id), true }
	view := View{Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}, LeaderEpoch: 1, PartitionEpoch: 5, MinISR: 2}
	l := Lead(1, view, Known{}, now)
	for _, id := range []int32{2, 3} {
		if err := l.Fetched(&Fetch{Replica: id, BrokerEpoch: 10 + BrokerEpoch(id), Now: now}, 0); err != nil {
			t.Fatal(err)
		}
	}
	change, due := l.Propose(0, now, always(time.Second), active)
	if !due || len(change.ISR) != 3 {
		t.Fatalf("proposed %+v, %v", change, due)
	}
	l.Refused(5)
	if err := l.Fetched(&Fetch{Replica: 2, BrokerEpoch: 12, From: 7, Now: now}, 7); err != nil {
		t.Fatal(err)
	}
	if l.Advance(7) {
		t.Errorf("the high watermark rose to %d, and 3 may be in sync any moment", l.HighWatermark())
	}
	withdrawal, due := l.Propose(7, now, always(time.Second), active)
	if !due || len(withdrawal.ISR) != 2 || withdrawal.PartitionEpoch != 5 {
		t.Fatalf("withdrawn with %+v, %v", withdrawal, due)
	}
	view.PartitionEpoch = 6
	l.Adopt(view, now)
	if !l.Advance(7) || l.HighWatermark() != 7 {
		t.Errorf("after the withdrawal the high watermark is %d", l.HighWatermark())
	}
}

// TestStuckFollowerStaysOut checks a follower that fetches but cannot append. Below min it reaches the high watermark, which
// does not advance, and must not rejoin because of that.
func TestStuckFollowerStaysOut(t *testing.T) {
	const lag = time.Second
	now := time.Unix(1, 0)
	active := func(int32) (BrokerEpoch, bool) { return 0, true }
	l := Lead(1, View{Replicas: []int32{1, 2}, ISR: []int32{1}, MinISR: 2}, Known{End: 5, HW: 5}, now)
	now = now.Add(2 * lag)
	for _, from := range []int64{5, 5, 9} {
		if err := l.Fetched(&Fetch{Replica: 2, From: from, Now: now}, 9); err != nil {
			t.Fatal(err)
		}
		if _, joins := l.Propose(9, now, always(lag), active); joins != (from == 9) {
			t.Errorf("at offset %d of 9 it joins: %v", from, joins)
		}
	}
}

func always(lag time.Duration) func(int32) time.Duration {
	return func(int32) time.Duration { return lag }
}
