package ingest

import (
	"context"
	"slices"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/api/eshttp"
	"github.com/chronik-stream/chronik/internal/base/jsonlex"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/murmur"
	"github.com/chronik-stream/chronik/wire/record"
)

const (
	// batchBytes is the size of a batch before compression. A search decompresses a whole batch to show one hit, which
	// is the largest cost of a search for a word. An eighth of it would make the log up to half larger. Consumers fetch 1 MiB
	// by default.
	batchBytes = 256 << 10
	// worthCompressing is the size below which a batch stays as it is.
	worthCompressing = 512
	// worthGzip is the size above which Chronik, like other readers, distrusts the ratios that only zstd can reach.
	worthGzip = 4 << 20
	// maxLine leaves room for the rest of a batch within what the index and the queues decompress.
	maxLine = record.DefaultMaxDecompressed - 1<<10
	// recordBytes is the most that a record adds to its key and value.
	recordBytes = 24
	// concurrentPartitions bounds the partitions that one request waits for at a time.
	concurrentPartitions = 64
	// maxName is the length at which the name of a topic is cut. It is above that of any valid one.
	maxName = 256

	// The memory of an item's place in a run, of a failure, of a topic or a partition of a request, and of a compressor.
	indexCost, failureCost, destinationCost, compressorCost = 12, 64, 1024, 1 << 20
)

// delivery holds the records of one request while they are written to topics.
type delivery struct {
	allAgain  bool // the sender retries all items if one has failed for now
	refreshes bool // the sender waits until they are searchable
	single    bool // the request is about one document
	creates   bool // some item is a create with an _id
	*request
	items        []item
	destinations map[string]*destination
	last         *destination
	bytes        int // of the keys and values that are to be written
	reserved     int // for the response
}

// item is one record, or the reason why there is none.
type item struct {
	key, value []byte
	// origin is the timestamp of the hit that it is a copy of, if its id is a position. Every topic has the same such ids.
	origin []byte

	destination *destination
	failure     *eshttp.Error
	offset      int64
	partition   int32
	hash        uint32 // of the key or the routing, if keyed
	keyed       bool
	routed      bool // it has a routing
	replaces    bool // its key may be the position of a record, which it replaces
	unplaced    bool // its partition is that of its document, if that exists
	existed     bool // its document is known to have existed
	missing     bool // it deletes a document that searches do not find. It is still written, because an open transaction may hide one
	action      action
	guards      guards
}

// destination is a topic that a request names.
type destination struct {
	name    string
	quoted  []byte
	topic   *raftmeta.Topic // nil until an item needs it
	failure *eshttp.Error
	rules   record.Rules
	turn    int32 // the partition for items without a key
	runs    map[int32]*run
	guarded map[guards]*eshttp.Error // the results of checkGuards

	ids   *idRules                  // nil until an item has an _id
	known map[string]index.Existing // what is known of ids; the zero value means that there is no such document
}

// run is the items for one partition, in their order.
type run struct {
	*destination
	partition int32
	items     []int32 // of delivery.items
	batches   [][]byte
}

func newDelivery(q *request) *delivery {
	return &delivery{request: q, refreshes: q.flag("refresh"), destinations: map[string]*destination{}}
}

// add adds an item for a topic. With routing it goes where a Kafka producer would put a record with that key. An error
// is one of memory.
func (d *delivery) add(it item, topic, routing []byte) error {
	topic = topic[:min(len(topic), maxName)]
	if d.last == nil || d.last.name != string(topic) {
		d.last = d.destinations[string(topic)]
		if d.last == nil {
			_ = d.memory.Add(destinationCost + 8*int64(len(topic)))
			d.last = &destination{name: string(topic), quoted: jsonlex.AppendQuoted(nil, topic)}
			d.destinations[d.last.name] = d.last
		}
	}
	it.destination, it.keyed = d.last, len(routing) > 0
	if it.keyed {
		it.hash = murmur.Sum(routing)
	}
	if it.failure == nil && len(it.value) > maxLine {
		it.failure = invalid("the line has %d bytes, and may have %d before compression", len(it.value), maxLine)
	}
	if it.failure != nil {
		_ = d.memory.Add(failureCost + int64(len(it.failure.Reason)))
	} else {
		d.bytes += len(it.key) + len(it.value)
	}
	if have := len(d.items); have == cap(d.items) {
		const each = int64(unsafe.Sizeof(it)) + indexCost
		size := max(2*have, min(len(d.body)/256+1, 1024))
		if err := d.memory.Add(each * int64(size)); err != nil {
			return err
		}
		d.items = append(make([]item, 0, size), d.items...)
		d.memory.Sub(each * int64(have))
	}
	d.items = append(d.items, it)
	return d.memory.Err()
}

// deliver writes the items, and leaves an offset or a failure in each. After an error nothing was written.
func (h *handler) deliver(ctx context.Context, d *delivery) error {
	d.producer.Charge(d.bytes, h.Now().Sub(d.started))
	h.place(ctx, d)
	if err := h.settleIDs(ctx, d); err != nil {
		return err
	}
	runs, err := d.plan()
	if err != nil {
		return err
	}
	began := h.Now()
	err = d.build(runs, began)
	d.producer.Charge(0, h.Now().Sub(began))
	if err != nil {
		return err
	}
	left := runs
	if d.allAgain {
		left = h.produceDoubtful(ctx, d, runs)
	}
	var producing errgroup.Group
	producing.SetLimit(concurrentPartitions)
	for i, r := range left {
		if i == len(left)-1 { // usually the only one
			h.produce(ctx, d, r)
			break
		}
		producing.Go(func() error {
			h.produce(ctx, d, r)
			return nil
		})
	}
	_ = producing.Wait() // failures are in the items
	h.count(d)
	if d.refreshes {
		h.refresh(ctx, d, runs)
	}
	return nil
}

// place finds or creates the topics, and chooses the partition of each item.
func (h *handler) place(ctx context.Context, d *delivery) {
	for i := range d.items {
		it := &d.items[i]
		if it.failure == nil {
			it.failure = h.checkGuards(ctx, d.request, it)
		}
		if it.failure != nil {
			continue
		}
		to := it.destination
		if to.topic == nil && to.failure == nil && it.action == actionDelete && !h.exists(ctx, d.request, to.name) {
			it.failure = h.failureOf(noIndex(to.name, ""))
			continue
		}
		if to.topic == nil && to.failure == nil {
			h.resolve(ctx, d.request, to)
		}
		if it.key != nil && to.ids == nil && to.failure == nil {
			h.resolveIDs(ctx, d.request, to)
		}
		switch {
		case to.failure != nil:
			it.failure = to.failure
		case it.key != nil:
			it.place()
		case to.rules.Compacted:
			it.failure = errNoKey
		case it.keyed:
			it.partition = murmur.Partition(it.hash, len(to.topic.Partitions))
		default:
			it.partition = to.turn
		}
	}
}

// plan groups the items by partition.
func (d *delivery) plan() (runs []*run, err error) {
	var r *run
	for i := range d.items {
		it := &d.items[i]
		if it.failure == nil && d.activeShards != 0 {
			it.failure = checkActive(d.activeShards, it.destination.topic, it.partition)
			_ = d.memory.Add(failureCost)
		}
		if it.failure != nil {
			continue
		}
		to := it.destination
		if r == nil || r.destination != to || r.partition != it.partition {
			r = to.runs[it.partition]
			if r == nil {
				if err := d.memory.Add(destinationCost); err != nil {
					return nil, err
				}
				r = &run{destination: to, partition: it.partition}
				to.runs[it.partition], runs = r, append(runs, r)
			}
		}
		r.items = append(r.items, int32(i))
	}
	return runs, d.memory.Err()
}

var errNoKey = invalid("the topic is compacted, so each document needs an [_id]")

func (h *handler) resolve(ctx context.Context, q *request, to *destination) {
	topic, err := h.topic(ctx, q, to.name)
	if err != nil {
		to.failure = h.failureOf(err)
		return
	}
	to.topic, to.rules, to.runs = topic, q.producer.Rules(topic), map[int32]*run{}
	to.quoted = jsonlex.AppendQuoted(nil, []byte(topic.Name)) // the request may name an alias
	for range topic.Partitions {                              // a partition without a leader loses its turn
		to.turn = int32(h.turns[topic.ID[0]].Add(1) % uint32(len(topic.Partitions)))
		if topic.Partitions[to.turn].Leader != raftmeta.NoLeader {
			break
		}
	}
}

// batcher has the buffers in which batches are built.
type batcher struct {
	record.Builder
	built []byte
}

var batchers = sync.Pool{New: func() any { return new(batcher) }}

// build makes the batches of all runs. Their timestamp is the time of arrival, so that retention does not remove old
// lines at once.
func (d *delivery) build(runs []*run, now time.Time) error {
	if len(runs) == 0 { // a deletion that finds no topic needs no memory
		return nil
	}
	b, largest := batchers.Get().(*batcher), batchBytes
	for i := range d.items {
		largest = max(largest, len(d.items[i].value))
	}
	if largest == batchBytes {
		defer batchers.Put(b)
	}
	scratch := compressorCost + 3*int64(largest)
	defer d.memory.Sub(scratch)
	if err := d.memory.Add(scratch); err != nil {
		return err
	}
	for _, r := range runs {
		// Compression can add a little, and only a record that is too large by itself may fail for its size.
		room := min(batchBytes, r.rules.MaxMessageBytes*3/4-record.HeaderSize)
		for rest := r.items; len(rest) > 0; {
			n, size := 0, 0
			for _, i := range rest {
				next := recordBytes + len(d.items[i].key) + len(d.items[i].value)
				if d.items[i].key != nil {
					next += idHeaderBytes
				}
				if n > 0 && size+next > room {
					break
				}
				n, size = n+1, size+next
			}
			if err := d.buildBatch(b, r, rest[:n], specOf(r.rules, size), now); err != nil {
				return err
			}
			rest = rest[n:]
		}
	}
	return nil
}

// specOf chooses the codec: the topic's, or the fastest level of zstd where the topic leaves it to the producer.
func specOf(rules record.Rules, size int) record.Spec {
	switch {
	case rules.ForceCodec:
		return record.Spec{Codec: rules.Codec, Level: rules.Level}
	case size < worthCompressing:
		return record.Spec{}
	case size > worthGzip:
		return record.Spec{Codec: record.Gzip, Level: 1}
	}
	return record.Spec{Codec: record.Zstd, Level: 1}
}

func (d *delivery) buildBatch(b *batcher, r *run, items []int32, spec record.Spec, now time.Time) (err error) {
	b.Reset(spec)
	for n, i := range items {
		it := &d.items[i]
		next := record.Record{Offset: int64(n), Timestamp: now.UnixMilli(), Key: it.key, Value: it.value, Headers: it.headers()}
		if err := b.Add(&next); err != nil {
			return err
		}
	}
	b.built, err = b.Build(b.built[:0])
	if err != nil {
		return err
	}
	const copies = 3 // here, in the Producer, and in its call to the leader
	if err := d.memory.Add(copies * int64(len(b.built))); err != nil {
		return err
	}
	r.batches = append(r.batches, slices.Clone(b.built))
	return nil
}

func (h *handler) produce(ctx context.Context, d *delivery, r *run) {
	bases, errs := d.producer.Produce(ctx, r.topic, r.partition, r.batches)
	rest := r.items
	for i, batch := range r.batches {
		var failed *eshttp.Error
		if errs[i] != nil {
			failed = h.failureOf(errs[i])
		}
		if failed != nil && failed.Retriable() {
			h.failedLast(r).Store(true)
		}
		count := record.Batch(batch).Count()
		for n, at := range rest[:count] {
			d.items[at].offset, d.items[at].failure = bases[i]+int64(n), failed
		}
		rest = rest[count:]
	}
}

func (h *handler) count(d *delivery) {
	var created, retriable, rejected, bytes int
	for i := range d.items {
		if it := &d.items[i]; it.failure == nil {
			created, bytes = created+1, bytes+len(it.key)+len(it.value)
		} else if it.failure.Retriable() {
			retriable++
		} else if rejects(it.failure) {
			rejected++
		}
	}
	h.metrics.created.Add(float64(created))
	h.metrics.retriable.Add(float64(retriable))
	h.metrics.bytes.Add(float64(bytes))
	if rejected > 0 {
		h.metrics.rejected.Add(float64(rejected))
		h.logItems(d)
	}
}

// refresh waits until searches find the items. They are durable in any case, so a timeout is only a warning: an error
// would make the client write them again.
func (h *handler) refresh(ctx context.Context, d *delivery, runs []*run) {
	var ends []dsl.PartitionOffset
	for _, r := range runs {
		end := dsl.PartitionOffset{Topic: r.topic.Name, Partition: r.partition}
		for _, i := range r.items {
			if it := &d.items[i]; it.failure == nil {
				end.Offset = max(end.Offset, it.offset+1)
			}
		}
		ends = append(ends, end)
	}
	if h.Await(ctx, d.who.Tenant, ends) != nil {
		d.warning = "the documents are stored, but were not searchable yet when the wait ended"
	}
}
