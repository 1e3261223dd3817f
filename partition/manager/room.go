package manager

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// A reassignment must not fill the disk that receives it, because that stops the node's other partitions. So a leader tells
// a follower that is behind how large its log is, and a new replica copies only while all of the rest fits. Copies keep the order in
// which they were admitted, and each leaves room for those before it. The receiver decides, so the rule holds for every
// tool that starts a reassignment (replication.md 15.1).

var errNoRoom = fmt.Errorf("%w: the new replica does not fit; free space, or cancel the reassignment", log.ErrDiskFull)

// sizeTag is the tagged field in which a partition of a Fetch response on the peer port carries the bytes of the leader's
// log, as a big-endian int64.
const sizeTag = producersTag + 1

// AppendSizeTag appends that field, with its number and length.
func AppendSizeTag(dst []byte, bytes int64) []byte {
	return binary.BigEndian.AppendUint64(append(binary.AppendUvarint(dst, sizeTag), 8), uint64(bytes))
}

// admitCopy fails with errNoRoom if a response has batches for a new replica that does not fit on the disk.
func (f *fetchers) admitCopy(key Key, p *kmsg.FetchResponseTopicPartition) error {
	h := f.replicas.get(key.Topic, key.Number)
	if h == nil || len(p.RecordBatches) == 0 {
		return nil
	}
	h.lacksRoom.Store(false)
	if !isIncoming(f.meta.Image(), key, f.id) {
		return nil
	}
	rest := int64(len(p.RecordBatches))
	p.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == sizeTag && len(value) == 8 {
			rest = max(rest, int64(binary.BigEndian.Uint64(value))-h.Replica.Log().Size())
		}
	})
	usage, err := f.logs.Usage()
	if err != nil || usage.Total == 0 {
		return nil // the logs report an error
	}
	c := admittedCopy{key: key, rest: rest, at: time.Now()}
	if f.copies.admit(f.meta.Image(), f.id, c, rest == int64(len(p.RecordBatches)), budget.RoomForCopies(usage.Free, usage.Total)) {
		return nil
	}
	h.lacksRoom.Store(true)
	return errNoRoom
}

// copyStall is how long a copy that gets no records keeps its room, as when its leader is down.
const copyStall = time.Minute

// copies are the new replicas that room is kept for.
type copies struct {
	mu       sync.Mutex // guards the fields below
	admitted []admittedCopy
	checked  *raftmeta.Image // in which all of them are incoming
}

type admittedCopy struct {
	key  Key
	rest int64     // bytes
	at   time.Time // of its last records
}

// admit reports whether a copy fits beside those before it. One that does not, or that ends with this response, loses its place.
func (c *copies) admit(img *raftmeta.Image, broker int32, next admittedCopy, ends bool, room int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.admitted = slices.DeleteFunc(c.admitted, func(a admittedCopy) bool {
		return next.at.Sub(a.at) > copyStall || img != c.checked && !isIncoming(img, a.key, broker)
	})
	c.checked = img
	i := 0
	for ; i < len(c.admitted) && c.admitted[i].key != next.key; i++ {
		room -= c.admitted[i].rest
	}
	if i == len(c.admitted) {
		c.admitted = append(c.admitted, next)
	}
	c.admitted[i] = next
	if ends || next.rest > room {
		c.admitted = slices.Delete(c.admitted, i, i+1)
	}
	return next.rest <= room
}

// isIncoming reports whether a reassignment is adding a replica, and it is not in sync yet.
func isIncoming(img *raftmeta.Image, key Key, broker int32) bool {
	t, ok := img.TopicByID(key.Topic)
	if !ok || !t.Has(key.Number) {
		return false
	}
	p := &t.Partitions[key.Number]
	return slices.Contains(p.Adding, broker) && !slices.Contains(p.ISR, broker)
}

// WaitingForRoom lists the new replicas that are not being copied, because they do not fit on the disk.
func (h *Host) WaitingForRoom() (list []Key) {
	img := h.meta.Image()
	for _, p := range h.replicas.all() {
		if p.lacksRoom.Load() && isIncoming(img, p.Key, h.id) {
			list = append(list, p.Key)
		}
	}
	return list
}

// maxSizes keeps a cluster.Space within a peer message. A drain takes the partitions in the same order.
const maxSizes = 5000

// Space answers cluster.MethodSpace.
func (h *Host) Space(context.Context, []byte) ([]byte, error) {
	usage, err := h.logs.Usage()
	if err != nil {
		return nil, err
	}
	img, space := h.meta.Image(), cluster.Space{Free: usage.Free, Total: usage.Total}
	drains := func(id int32) bool {
		b, ok := img.Broker(id)
		return ok && b.Draining
	}
	for t := range img.AllTopics() {
		for i := range t.Partitions {
			p, here := &t.Partitions[i], h.replicas.get(t.ID, int32(i))
			if here != nil && len(space.Replicas) < maxSizes && (p.Reassigning() || slices.ContainsFunc(p.Replicas, drains)) {
				space.Replicas = append(space.Replicas, cluster.ReplicaSize{TopicID: t.ID, Partition: int32(i), Bytes: here.Replica.Log().Size()})
			}
		}
	}
	return json.Marshal(space)
}
