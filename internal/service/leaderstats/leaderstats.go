// Package leaderstats asks all brokers for figures of the partitions that they lead: offsets, sizes and lag. Each broker has
// all metadata and committed offsets, so one round trip gives the sizes of 10,000 topics, or the lag of all groups. The
// Kafka API, the status routes and the console all use it, and apply the ACLs themselves.
//
// Surveys travel as cluster.MethodConsole, where release 0.6 expects them, so their JSON must not change.
package leaderstats

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"log/slog"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/lag"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Node surveys the cluster, and responds to the surveys of other nodes. It has no state of its own.
type Node struct {
	Peers    fanout.Peers // for cluster.MethodConsole
	Host     *manager.Host
	Isolated func() bool  // the metadata of this node may be stale
	Memory   *budget.Pool // nil for no limit
	Logger   *slog.Logger
}

// Request says which figures to report, and what to sum them by.
type Request struct {
	Tenant string `json:"tenant"`
	By     string `json:"by"`
	// Topics limits the survey to some, and Groups does that with ByGroup. Nil means all.
	Topics []string     `json:"topics"`
	Groups map[Key]bool `json:"groups"`
}

// The values of Request.By.
const (
	ByTopic     = "topic"
	ByPartition = "partition"
	ByGroup     = "group"
)

const (
	// maxFigures limits the response of one broker. Further entries count as not reported.
	maxFigures = 25_000
	// figureBytes is the memory of one entry: as JSON, decoded, and in the sum.
	figureBytes = 400
	// Wait bounds the wait for a broker that hangs and is not fenced yet.
	Wait = 2 * time.Second
)

// Key is the hash of a name, which may be 32 KiB long.
type Key uint64

// KeyOf returns the Key of a topic or a group.
func KeyOf(name string) Key {
	sum := sha256.Sum256([]byte(name))
	return Key(binary.BigEndian.Uint64(sum[:]))
}

// PartitionKey returns the Key of a partition, for ByPartition.
func PartitionKey(topic string, number int32) Key {
	return KeyOf(topic + ":" + strconv.Itoa(int(number)))
}

// Figures are sums over some partitions. They are complete only if Partitions is the number that the reader expects.
type Figures struct {
	Partitions int   `json:"n"`
	Start      int64 `json:"s,omitempty"`
	Stable     int64 `json:"t,omitempty"` // last stable offset
	End        int64 `json:"e,omitempty"` // high watermark
	Bytes      int64 `json:"b,omitempty"`
	Lag        int64 `json:"l,omitempty"`
}

// Tally is the result of a survey.
type Tally map[Key]Figures

// Add adds f to the figures of k.
func (t Tally) Add(k Key, f Figures) {
	s := t[k]
	t[k] = Figures{
		s.Partitions + f.Partitions, s.Start + f.Start, s.Stable + f.Stable, s.End + f.End, s.Bytes + f.Bytes, s.Lag + f.Lag,
	}
}

// message is the body of cluster.MethodConsole for a survey.
type message struct {
	Survey *Request `json:"survey"`
}

// Ask returns the sums from all brokers that respond. It fails only if it runs out of memory.
func (n Node) Ask(ctx context.Context, s Request, memory *budget.Meter) (Tally, error) {
	ctx, cancel := context.WithTimeout(ctx, Wait)
	defer cancel()
	ask := func(ctx context.Context, broker int32) (Tally, error) {
		if broker == n.Peers.NodeID {
			return n.here(&s), nil
		}
		return fanout.JSON[Tally](ctx, n.Peers.Send, broker, message{&s})
	}
	sum := Tally{}
	failed := fanout.Ask(ctx, append(n.Peers.Others(), n.Peers.NodeID), ask, func(_ int32, part Tally) {
		if memory.Add(int64(len(part))*figureBytes) == nil {
			for k, f := range part {
				sum.Add(k, f)
			}
		}
	})
	for broker, err := range failed {
		n.Logger.Debug("a broker did not report the offsets of its partitions", "broker", broker, "err", err)
	}
	return sum, memory.Err()
}

// Serve returns the response to another node's survey.
func (n Node) Serve(s *Request) ([]byte, error) {
	found := n.here(s)
	memory, err := n.Memory.Reserve(s.Tenant, int64(len(found))*figureBytes)
	if err != nil {
		return nil, err
	}
	defer memory.Release()
	return json.Marshal(found)
}

func (n Node) here(s *Request) Tally {
	img := n.Peers.Image()
	found := Tally{}
	switch {
	case n.Isolated(): // other brokers may have taken over its partitions
	case s.By == ByGroup:
		for g := range img.Groups(s.Tenant) {
			if k := KeyOf(g.ID); (s.Groups == nil || s.Groups[k]) && len(found) < maxFigures {
				n.addLag(found, k, img, g)
			}
		}
	case s.Topics == nil:
		for t := range img.Topics(s.Tenant) {
			n.addPartitions(found, t, s.By == ByPartition)
		}
	default:
		for _, name := range s.Topics {
			if t, ok := img.Topic(s.Tenant, name); ok {
				n.addPartitions(found, t, s.By == ByPartition)
			}
		}
	}
	return found
}

func (n Node) addPartitions(to Tally, t *raftmeta.Topic, separately bool) {
	k := KeyOf(t.Name)
	for number := range int32(len(t.Partitions)) {
		if f, ok := n.led(t, number); ok && len(to) < maxFigures {
			if separately {
				k = PartitionKey(t.Name, number)
			}
			to.Add(k, f)
		}
	}
}

func (n Node) addLag(to Tally, k Key, img *raftmeta.Image, g *raftmeta.Group) {
	for t, o := range lag.Partitions(img, g) {
		if f, ok := n.led(t, o.Partition); ok && o.Lag(f.Start, f.End) != lag.Unknown {
			to.Add(k, Figures{Partitions: 1, Lag: o.Lag(f.Start, f.End)})
		}
	}
}

// led returns the figures of a partition if this node leads it and knows its high watermark.
func (n Node) led(t *raftmeta.Topic, number int32) (Figures, bool) {
	if t.Partitions[number].Leader != n.Peers.NodeID {
		return Figures{}, false
	}
	h := n.Host.Get(manager.Key{Topic: t.ID, Number: number})
	if h == nil {
		return Figures{}, false
	}
	o, err := h.Replica.LeaderOffsets(partition.AnyEpoch)
	f := Figures{Partitions: 1, Start: o.Start, Stable: o.LastStable, End: o.HighWatermark, Bytes: h.Replica.Log().Size()}
	return f, err == nil && o.KnowsHW
}

// Bounds asks the leaders of some topics for their offsets.
func (n Node) Bounds(ctx context.Context, tenant string, topics []string) lag.Bounds {
	memory := n.Memory.Meter(tenant)
	defer memory.Release()
	found, _ := n.Ask(ctx, Request{Tenant: tenant, By: ByPartition, Topics: topics}, memory) // without memory, they are unknown
	return func(topic string, number int32) (start, end int64, known bool) {
		f := found[PartitionKey(topic, number)]
		return f.Start, f.End, f.Partitions == 1
	}
}
