package console

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"strconv"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/hosting"
	"github.com/chronik-stream/chronik/internal/lag"
	"github.com/chronik-stream/chronik/internal/limits/budget"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/raftmeta"
)

// survey asks all brokers for figures of the partitions that they lead. Each has all metadata and committed offsets,
// so one round trip gives the sizes of 10,000 topics, or the lag of all groups. The asking node applies the ACLs.
type survey struct {
	Tenant string `json:"tenant"`
	By     string `json:"by"`
	// Topics limits the survey to some, and Groups does that with byGroup. Nil means all.
	Topics []string     `json:"topics"`
	Groups map[key]bool `json:"groups"`
}

const (
	byTopic     = "topic"
	byPartition = "partition"
	byGroup     = "group"
)

const (
	// maxFigures limits the response of one broker. Further entries count as not reported.
	maxFigures = 25_000
	// figureBytes is the memory of one entry: as JSON, decoded, and in the sum.
	figureBytes = 400
	// surveyWait bounds the wait for a broker that hangs and is not fenced yet.
	surveyWait = 2 * time.Second
)

// key is the hash of a name, which may be 32 KiB long.
type key uint64

func keyOf(name string) key {
	sum := sha256.Sum256([]byte(name))
	return key(binary.BigEndian.Uint64(sum[:]))
}

func partitionKey(topic string, number int32) key {
	return keyOf(topic + ":" + strconv.Itoa(int(number)))
}

// figures are sums over some partitions. They are complete only if Partitions is the number that the reader expects.
type figures struct {
	Partitions int   `json:"n"`
	Start      int64 `json:"s,omitempty"`
	Stable     int64 `json:"t,omitempty"` // last stable offset
	End        int64 `json:"e,omitempty"` // high watermark
	Bytes      int64 `json:"b,omitempty"`
	Lag        int64 `json:"l,omitempty"`
}

type tally map[key]figures

func (t tally) add(k key, f figures) {
	s := t[k]
	t[k] = figures{
		s.Partitions + f.Partitions, s.Start + f.Start, s.Stable + f.Stable, s.End + f.End, s.Bytes + f.Bytes, s.Lag + f.Lag,
	}
}

// survey returns the sums from all brokers that respond. It fails only if it runs out of memory.
func (c *Console) survey(ctx context.Context, s survey, memory *budget.Meter) (tally, error) {
	ctx, cancel := context.WithTimeout(ctx, surveyWait)
	defer cancel()
	var mu sync.Mutex // guards sum and memory
	sum := tally{}
	add := func(part tally) {
		mu.Lock()
		defer mu.Unlock()
		if memory.Add(int64(len(part))*figureBytes) == nil {
			for k, f := range part {
				sum.add(k, f)
			}
		}
	}
	var asking sync.WaitGroup
	for b := range c.o.Meta.Image().Brokers() {
		if b.ID == c.o.NodeID || b.State == raftmeta.Fenced {
			continue
		}
		asking.Go(func() {
			var part tally
			if raw, err := c.callPeer(ctx, b.ID, peerCall{Survey: &s}); err == nil && json.Unmarshal(raw, &part) == nil {
				add(part)
			}
		})
	}
	add(c.surveyHere(&s))
	asking.Wait()
	return sum, memory.Err()
}

func (c *Console) surveyHere(s *survey) tally {
	img, found := c.o.Meta.Image(), tally{}
	switch {
	case c.o.Isolated(): // other brokers may have taken over its partitions
	case s.By == byGroup:
		for g := range img.Groups(s.Tenant) {
			if k := keyOf(g.ID); (s.Groups == nil || s.Groups[k]) && len(found) < maxFigures {
				c.addLag(found, k, img, g)
			}
		}
	case s.Topics == nil:
		for t := range img.Topics(s.Tenant) {
			c.addPartitions(found, t, s.By == byPartition)
		}
	default:
		for _, name := range s.Topics {
			if t, ok := img.Topic(s.Tenant, name); ok {
				c.addPartitions(found, t, s.By == byPartition)
			}
		}
	}
	return found
}

func (c *Console) addPartitions(to tally, t *raftmeta.Topic, separately bool) {
	k := keyOf(t.Name)
	for number := range int32(len(t.Partitions)) {
		if f, ok := c.led(t, number); ok && len(to) < maxFigures {
			if separately {
				k = partitionKey(t.Name, number)
			}
			to.add(k, f)
		}
	}
}

func (c *Console) addLag(to tally, k key, img *raftmeta.Image, g *raftmeta.Group) {
	for t, o := range lag.Partitions(img, g) {
		if f, ok := c.led(t, o.Partition); ok && o.Lag(f.Start, f.End) != lag.Unknown {
			to.add(k, figures{Partitions: 1, Lag: o.Lag(f.Start, f.End)})
		}
	}
}

// led returns the figures of a partition if this node leads it and knows its high watermark.
func (c *Console) led(t *raftmeta.Topic, number int32) (figures, bool) {
	if t.Partitions[number].Leader != c.o.NodeID {
		return figures{}, false
	}
	h := c.o.Host.Get(hosting.Key{Topic: t.ID, Number: number})
	if h == nil {
		return figures{}, false
	}
	o, err := h.Replica.LeaderOffsets(partition.AnyEpoch)
	f := figures{Partitions: 1, Start: o.Start, Stable: o.LastStable, End: o.HighWatermark, Bytes: h.Replica.Log().Size()}
	return f, err == nil && o.KnowsHW
}

// partitionsOf surveys each partition of one topic.
func (c *Console) partitionsOf(ctx context.Context, q *request, t *raftmeta.Topic) (tally, error) {
	return c.survey(ctx, survey{Tenant: t.Tenant, By: byPartition, Topics: []string{t.Name}}, q.memory)
}

// Bounds asks the leaders of some topics for their offsets, also if the console is turned off. The caller applies the
// ACLs.
func (c *Console) Bounds(ctx context.Context, tenant string, topics []string) lag.Bounds {
	memory := c.o.Budget.Memory.Meter(tenant)
	defer memory.Release()
	found, _ := c.survey(ctx, survey{Tenant: tenant, By: byPartition, Topics: topics}, memory) // without memory, they are unknown
	return func(topic string, number int32) (start, end int64, known bool) {
		f := found[partitionKey(topic, number)]
		return f.Start, f.End, f.Partitions == 1
	}
}
