package raftmeta

import (
	"cmp"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// A disk can lose writes that it reported as synced, and the log on it then looks whole. So an eligible leader that
// restarted after a crash is unverified: it is elected only after the controller has compared its log with those of
// the other replicas (replication.md 11.6, I50).

// RegisterAfterCrash is RegisterBroker after an unclean shutdown. The broker stays an eligible leader, but is marked
// unverified.
type RegisterAfterCrash struct{ RegisterBroker }

func (*RegisterAfterCrash) kind() kind { return kindRegisterAfterCrash }

func (x *RegisterAfterCrash) fields(c *coder) {
	x.RegisterBroker.fields(c)
	levelsFields(c, &x.Levels)
}

func (x *RegisterAfterCrash) apply(e *edit) (Result, error) {
	return x.register(e, !mutant.On(mutant.CrashIsVerified))
}

// AwaitsComparison reports whether a partition has no leader only because all of its active eligible leaders are
// unverified.
func (im *Image) AwaitsComparison(p *Partition) bool {
	return p.Leader == NoLeader && len(p.ISR) == 0 && slices.ContainsFunc(p.Unverified, func(id int32) bool {
		b, ok := im.Broker(id)
		return ok && b.State == Active
	})
}

// LogExtent describes the log of one replica for a comparison.
type LogExtent struct {
	Broker      int32
	BrokerEpoch int64
	// Unusable says that the log is corrupt or has a gap. The fields below are not set then.
	Unusable   bool
	Start, End int64
	// Epochs are the last leader epochs that have records in the log, newest first.
	Epochs []EpochExtent
}

// EpochExtent is a leader epoch and the offset at which its records end.
type EpochExtent struct {
	Epoch int32
	End   int64
}

func (l *LogExtent) lastEpoch() int32 {
	if len(l.Epochs) == 0 {
		return -1
	}
	return l.Epochs[0].Epoch
}

// contains reports whether l is known to continue the history of other. An offset and a leader epoch identify a batch
// and all batches before it (I7), so it is enough to find the last record of other in l.
func (l *LogExtent) contains(other *LogExtent) bool {
	return other.End <= l.Start || slices.ContainsFunc(l.Epochs, func(e EpochExtent) bool {
		return e.Epoch == other.lastEpoch() && e.End >= other.End
	})
}

func compareExtents(a, b *LogExtent) int {
	return cmp.Or(cmp.Compare(a.lastEpoch(), b.lastEpoch()), cmp.Compare(a.End, b.End))
}

// ChooseLeader chooses a leader from the logs of the replicas that have responded. It returns false while the controller
// should wait for more; timedOut ends that wait.
//
// Every eligible leader had all committed records, and a faulty disk leaves a prefix of the log. So if more eligible
// leaders respond than P1 allows faulty disks, the longest of their logs is complete. A replica that is not eligible
// still wins if its log extends that one. A log that is merely longer does not, because it may end in records of a
// deposed leader.
func (im *Image) ChooseLeader(t *Topic, number int32, logs []LogExtent, timedOut bool) (LeaderChoice, bool) {
	p := &t.Partitions[number]
	var eligible, others []*LogExtent
	responded := 0
	for _, id := range p.Replicas { // MaxFunc takes the first among equals, which is the preferred replica
		at := slices.IndexFunc(logs, func(l LogExtent) bool { return l.Broker == id })
		if at < 0 {
			continue
		}
		responded++
		switch {
		case logs[at].Unusable:
		case slices.Contains(p.ELR, id):
			eligible = append(eligible, &logs[at])
		default:
			others = append(others, &logs[at])
		}
	}
	enough := len(eligible) >= max(2, im.MinInSyncOf(t, p))
	complete := enough || responded == len(p.Replicas) || mutant.On(mutant.ComparisonSkipsAbsent)
	if len(eligible) == 0 || !complete && !timedOut {
		return LeaderChoice{}, false
	}
	best := slices.MaxFunc(eligible, compareExtents)
	longer := slices.DeleteFunc(others, func(l *LogExtent) bool {
		return l.End <= best.End || !l.contains(best) && !mutant.On(mutant.LongestLogWins)
	})
	if len(longer) > 0 {
		best = slices.MaxFunc(longer, compareExtents)
	}
	ambiguous := slices.ContainsFunc(longer, func(l *LogExtent) bool { return l != best && !best.contains(l) })
	return LeaderChoice{
		Partition: number, PartitionEpoch: p.PartitionEpoch, Leader: best.Broker, BrokerEpoch: best.BrokerEpoch,
		Unclean: !complete || ambiguous && !enough,
	}, true
}

// ElectCompared gives leaders to partitions of one topic whose logs the controller has compared. A choice is dropped if
// the partition or the epoch of the chosen broker has changed since the controller asked for the logs.
type ElectCompared struct {
	TopicID uuid.ID
	Choices []LeaderChoice
}

// LeaderChoice is the result of ChooseLeader.
type LeaderChoice struct {
	Partition      int32
	PartitionEpoch int32
	Leader         int32
	BrokerEpoch    int64
	// Unclean says that another replica may hold committed records which the leader lacks.
	Unclean bool
}

func (*ElectCompared) kind() kind { return kindElectCompared }

func (x *ElectCompared) fields(c *coder) {
	c.id(&x.TopicID)
	list(c, &x.Choices, 5, func(c *coder, choice *LeaderChoice) {
		c.int32(&choice.Partition)
		c.int32(&choice.PartitionEpoch)
		c.int32(&choice.Leader)
		c.int64(&choice.BrokerEpoch)
		c.bool(&choice.Unclean)
	})
}

func (x *ElectCompared) apply(e *edit) (Result, error) {
	t, ok := e.topic(x.TopicID)
	if !ok {
		return Result{}, ErrUnknownTopic
	}
	choices := make(map[int]LeaderChoice, len(x.Choices))
	for _, choice := range x.Choices {
		choices[int(choice.Partition)] = choice
	}
	partitions := e.eachPartition(t, func(number int, p *Partition) {
		choice, chosen := choices[number]
		if !chosen || !e.isCurrent(choice, p) {
			return
		}
		p.Leader = choice.Leader
		p.setISR([]int32{p.Leader}, nil, e.minInSyncOf(t, p))
		if choice.Unclean {
			p.UncleanEpoch = p.LeaderEpoch + 1
			p.Unverified = p.ELR // they may be ahead of this leader, or behind it
		}
	})
	if partitions == nil {
		return Result{}, ErrElectionNotNeeded
	}
	next := *t
	next.Partitions = partitions
	e.putTopic(&next)
	return Result{}, nil
}

// isCurrent reports whether a choice was made for the partition and the broker as they are now.
func (e *edit) isCurrent(choice LeaderChoice, p *Partition) bool {
	b, err := e.currentBroker(choice.Leader, choice.BrokerEpoch)
	return err == nil && b.State == Active && slices.Contains(p.Replicas, b.ID) &&
		choice.PartitionEpoch == p.PartitionEpoch && p.Leader == NoLeader && len(p.ISR) == 0
}

// unverifiedFields walks the unverified replicas of a topic's partitions. They are omitted if there are none, so such a
// topic has the same encoding as below ComparisonLevel.
func unverifiedFields(c *coder, partitions []Partition) {
	some := slices.ContainsFunc(partitions, func(p Partition) bool { return len(p.Unverified) > 0 })
	if !c.decoding && !some || c.decoding && len(c.buf) == 0 {
		return
	}
	for i := range partitions {
		c.int32s(&partitions[i].Unverified)
		some = some || len(partitions[i].Unverified) > 0
	}
	if !some && c.err == nil {
		c.corrupt("a list of unverified replicas without any")
	}
}
