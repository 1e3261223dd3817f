package raftmeta

import (
	"slices"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// crashedCluster is a partition on brokers 1 to 3 after all have crashed and registered again, in this order.
func crashedCluster(t *testing.T, minISR string) (*Image, func(Command) *Image) {
	t.Helper()
	im := NewImage()
	apply := func(cmd Command) *Image {
		t.Helper()
		next, _, err := Apply(im, im.Index()+1, 1, cmd)
		if err != nil {
			t.Fatalf("%T: %v", cmd, err)
		}
		im = next
		return im
	}
	apply(&InitCluster{testID(200)})
	for run := range 2 {
		for _, id := range worldBrokers {
			cmd := RegisterBroker{ID: id, Incarnation: testID(10*run + int(id)), StorageIDs: []uuid.ID{testID(int(id))}, Levels: SupportedLevels}
			if old, ok := im.Broker(id); ok {
				cmd.Previous = old.Epoch
			}
			apply(&RegisterAfterCrash{cmd})
		}
		for b := range im.Brokers() {
			apply(&ActivateBroker{b.ID, b.Epoch})
		}
		if run == 0 {
			apply(&RaiseFeatureLevel{Level: ComparisonLevel})
			apply(&CreateTopic{ID: testID(1), Name: "t", Config: map[string]string{minInSyncKey: minISR}, Assignments: [][]int32{{1, 2, 3}}})
		}
	}
	return im, apply
}

// extent is a log from offset 0, by pairs of an epoch and its end, newest first.
func extent(broker int32, history ...int64) LogExtent {
	l := LogExtent{Broker: broker}
	for pair := range slices.Chunk(history, 2) {
		l.End, l.Epochs = max(l.End, pair[1]), append(l.Epochs, EpochExtent{int32(pair[0]), pair[1]})
	}
	return l
}

func TestChooseLeader(t *testing.T) {
	for name, c := range map[string]struct {
		minISR   string // with 2, brokers 2 and 3 are eligible; with 1, broker 3
		logs     []LogExtent
		timedOut bool
		want     int32
		unclean  bool
	}{
		"equal logs":                 {"2", []LogExtent{extent(2, 0, 8), extent(3, 0, 8)}, false, 2, false},
		"one is short":               {"2", []LogExtent{extent(2, 0, 5), extent(3, 0, 8)}, false, 3, false},
		"both eligible are short":    {"2", []LogExtent{extent(1, 0, 9), extent(2, 0, 8), extent(3, 0, 8)}, false, 1, false},
		"one eligible is not":        {"2", []LogExtent{extent(1, 0, 8), extent(2, 0, 5)}, false, NoLeader, false},
		"the other stays down":       {"2", []LogExtent{extent(1, 0, 8), extent(2, 0, 5)}, true, 1, true},
		"no eligible one responds":   {"2", []LogExtent{extent(1, 0, 8)}, true, NoLeader, false},
		"the only eligible is short": {"1", []LogExtent{extent(1, 0, 7), extent(2, 0, 8), extent(3, 0, 5)}, false, 2, false},
		"it lost a whole epoch":      {"1", []LogExtent{extent(1, 1, 8, 0, 6), extent(2), extent(3, 0, 5)}, false, 1, false},
		"it lost everything":         {"1", []LogExtent{extent(1, 1, 8), {Broker: 2, Unusable: true}, extent(3)}, false, 1, false},
		"a deposed leader's tail":    {"1", []LogExtent{extent(1, 1, 20, 0, 3), extent(2, 0, 4), extent(3, 0, 5)}, false, 3, false},
		"two continue differently":   {"1", []LogExtent{extent(1, 1, 9, 0, 6), extent(2, 0, 8), extent(3, 0, 5)}, false, 1, true},
	} {
		im, _ := crashedCluster(t, c.minISR)
		topic, _ := im.Topic("", "t")
		choice, ok := im.ChooseLeader(topic, 0, c.logs, c.timedOut)
		if !ok {
			choice.Leader = NoLeader
		}
		if choice.Leader != c.want || choice.Unclean != c.unclean {
			t.Errorf("%s: chose %+v, want broker %d with unclean = %v", name, choice, c.want, c.unclean)
		}
	}
}

func TestOnlyACurrentComparisonElects(t *testing.T) {
	im, apply := crashedCluster(t, "2")
	topic, _ := snapshotAndBack(t, im).Topic("", "t")
	p := topic.Partitions[0]
	if !im.AwaitsComparison(&p) || !slices.Equal(p.Unverified, []int32{2, 3}) {
		t.Fatalf("after a crash of all replicas and a snapshot: %+v", p)
	}
	b, _ := im.Broker(3)
	for _, stale := range []LeaderChoice{{0, p.PartitionEpoch - 1, 3, b.Epoch, false}, {0, p.PartitionEpoch, 3, b.Epoch - 1, false}} {
		if _, _, err := Apply(im, im.Index()+1, 1, &ElectCompared{topic.ID, []LeaderChoice{stale}}); err != ErrElectionNotNeeded {
			t.Errorf("%+v: %v", stale, err)
		}
	}
	topic, _ = apply(&ElectCompared{topic.ID, []LeaderChoice{{0, p.PartitionEpoch, 3, b.Epoch, false}}}).Topic("", "t")
	if got := topic.Partitions[0]; got.Leader != 3 || got.LeaderEpoch != p.LeaderEpoch+1 || got.UncleanEpoch != -1 || !slices.Equal(got.Unverified, []int32{2}) {
		t.Errorf("after the election: %+v", got)
	}
}

// TestRollbackIssuesNothingTwice goes back to the same table twice, as two restores of one backup do.
func TestRollbackIssuesNothingTwice(t *testing.T) {
	im, apply := crashedCluster(t, "2")
	shard := func(id string) int32 { return im.Shard(ShardOf("", id)).Epoch }
	im = apply(&InitTxn{TxnRequest{CoordEpoch: shard("x"), ID: "x", Producer: NoProducer}, 1000})
	producer := im.Transaction("", "x").Producer
	apply(&EnrolTxn{TxnRequest: TxnRequest{CoordEpoch: shard("x"), ID: "x", Producer: producer}, Partitions: []TopicPartition{{testID(1), 0}}})
	apply(&PutTenant{Tenant{Name: "acme"}})
	im = apply(&PutGroup{shard("g"), Group{ID: "g", Generation: 1}})
	counters := func(im *Image) []int64 {
		topic, _ := im.Topic("", "t")
		group, _ := im.Group("", "g")
		tenant, _ := im.Tenant("acme")
		return []int64{
			im.nextProducerID, im.Transaction("", "x").Producer.ID, int64(im.Shard(0).Epoch), int64(group.Generation),
			int64(topic.Partitions[0].LeaderEpoch), int64(topic.Partitions[0].PartitionEpoch), int64(tenant.Revision),
		}
	}
	last, now := counters(im), time.Date(2027, time.March, 1, 0, 0, 0, 0, time.UTC)
	for _, at := range []time.Time{{}, now, now.Add(time.Hour)} { // the first has a clock that was never set
		after := snapshotAndBack(t, AfterRollback(im, at))
		for i, value := range counters(after) {
			if value < last[i]+3600 {
				t.Errorf("at %v counter %d goes from %d to %d", at, i, last[i], value)
			}
		}
		last = counters(after)
		if txn := after.Transaction("", "x"); txn.State != TxnPrepareAbort || txn.Marker != producer || txn.Check(producer) == nil {
			t.Errorf("the open transaction is %+v", txn)
		}
		if !after.IssuedBeforeRollback(producer.ID) || after.IssuedBeforeRollback(after.nextProducerID) || im.IssuedBeforeRollback(producer.ID) {
			t.Errorf("at %v producer ids of before and after the rollback are confused", at)
		}
	}
}
