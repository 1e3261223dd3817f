package mirror

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Kafka shows -1 or nothing for a partition in which a share group has acknowledged nothing.
func TestShareGroupWithoutSomeStartOffsets(t *testing.T) {
	p := promotion{
		topics: []*raftmeta.Topic{{Name: "t", Config: map[string]string{config.MirrorTopicID: uuid.ID{}.String()}}},
		found:  catalog{topics: map[string]kmsg.MetadataResponseTopic{"t": {}}},
		status: []Topic{{Partitions: []Partition{{HighWatermark: 9}, {HighWatermark: 9}, {HighWatermark: 9}, {HighWatermark: 9}}}},
		starts: partitionOffsets{"t": {1: 9, 2: 3, 3: 4}},
		groups: sourceGroups{shares: map[string]kadm.ShareOffsets{"q": {"t": {0: {StartOffset: 5}, 1: {StartOffset: -1}, 2: {StartOffset: -1}}}}},
	}
	found := obstacles{}
	positions, lag := p.sharePositions(raftmeta.NewImage(), "q", found)
	if lag != 4+0+6+5 {
		t.Errorf("the lag is %d", lag)
	}
	unknown := found[lasting]
	for i, want := range []int64{5, 9, 3, 4} {
		if positions[i].Next != want {
			t.Errorf("partition %d continues at %d, want %d", i, positions[i].Next, want)
		}
	}
	if len(unknown) != 2 || !strings.Contains(unknown[0], "t:2") || !strings.Contains(unknown[1], "t:3") {
		t.Errorf("obstacles: %q", unknown)
	}
}
