package index

import (
	"net/url"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// question is the search request to one node: the original request, and the partitions to search on that node.
type question struct {
	Now        int64         // Unix nanoseconds; the value of "now" in the request
	Left       time.Duration // the remaining time rather than a deadline, because clocks differ
	Raw        dsl.Raw
	Topics     []topicPart
	Counting   bool   // requests the statistics for scoring instead of hits
	Statistics []byte // merged from all nodes, in package exec's encoding; if nil, each chunk uses its own
	Spare      bool   // a hedge against a slow node; rejected if searches are already queued

	search *dsl.Search // the parsed Raw, on the node that received the request
	alone  bool        // no other node takes part, so this one gathers the Statistics itself
}

// topicPart lists the requested partitions of a topic.
type topicPart struct {
	ID         uuid.ID
	Name       string
	Learned    []mapping.Field // by any partition, so that all nodes plan the search in the same way
	Aliases    []string        // if the search needs them, and for the same reason
	Partitions []int32
}

func (q *question) code(c *coder) {
	c.int64(&q.Now)
	c.duration(&q.Left)
	c.byte((*byte)(&q.Raw.Form))
	values := q.Raw.Values.Encode()
	c.string(&values)
	if c.reading {
		var err error
		q.Raw.Values, err = url.ParseQuery(values)
		if err != nil {
			c.fail()
		}
	}
	c.bytes(&q.Raw.Body)
	list(c, &q.Topics, func(t *topicPart) {
		c.id(&t.ID)
		c.string(&t.Name)
		codeFields(c, &t.Learned)
		list(c, &t.Partitions, c.int32)
	})
	c.bool(&q.Counting)
	c.bytes(&q.Statistics)
	c.bool(&q.Spare)
	// The aliases end the message, and are left out if there are none, because a node of 0.5 cannot read them.
	if c.reading && len(c.buf) > 0 || slices.ContainsFunc(q.Topics, func(t topicPart) bool { return len(t.Aliases) > 0 }) {
		for i := range q.Topics {
			list(c, &q.Topics[i].Aliases, c.string)
		}
	}
}

func codeFields(c *coder, fields *[]mapping.Field) {
	list(c, fields, func(f *mapping.Field) {
		c.string(&f.Path)
		c.byte((*byte)(&f.Kind))
		c.string(&f.Analyzer)
		c.bool(&f.Mixed)
	})
}

// finding is one node's search result.
type finding struct {
	Parts    []finished // one for each requested partition, in the same order
	Found    []byte     // a Partial, or Statistics, as package exec writes them, of all partitions that are not Absent
	TimedOut bool

	work time.Duration // time spent in chunks; sent only in a billedFinding
}

// finished is the outcome of searching one partition.
type finished struct {
	Absent        bool   // it was not searched, and another replica may be tried
	Failure       string // what is missing, and why; empty if complete
	Skipped       bool   // no chunk could have a hit
	End           int64  // the records below it were searched
	IndexedTo     int64
	HighWatermark int64
	Lag           time.Duration
	// These say that the search depends on the faults in chunk.Info.Decoding.
	LacksSchemas, DoubtsSchemas bool
}

func (f *finding) code(c *coder) {
	f.codeResult(c)
	f.codeSchemas(c)
}

// codeSchemas ends a message. It is left out if no index has these faults.
func (f *finding) codeSchemas(c *coder) {
	if c.reading && len(c.buf) > 0 || slices.ContainsFunc(f.Parts, func(p finished) bool { return p.LacksSchemas || p.DoubtsSchemas }) {
		for i := range f.Parts {
			c.bool(&f.Parts[i].LacksSchemas)
			c.bool(&f.Parts[i].DoubtsSchemas)
		}
	}
}

func (f *finding) codeResult(c *coder) {
	list(c, &f.Parts, func(p *finished) {
		c.bool(&p.Absent)
		c.string(&p.Failure)
		c.bool(&p.Skipped)
		c.int64(&p.End)
		c.int64(&p.IndexedTo)
		c.int64(&p.HighWatermark)
		c.duration(&p.Lag)
	})
	c.bytes(&f.Found)
	c.bool(&f.TimedOut)
}

// report is the status of a node's indexes.
type report struct {
	Shards  []shardReport
	Learned []learnedFields // for topics that learn fields from their records
	Short   bool            // it lacks Degraded and Outdated, because release 0.5 rejects a longer message
}

type shardReport struct {
	indexer.ID
	indexer.Status
}

type learnedFields struct {
	Topic  uuid.ID
	Fields []mapping.Field
}

func (r *report) code(c *coder) {
	list(c, &r.Shards, func(s *shardReport) {
		codeID(c, &s.ID)
		codeStatus(c, &s.Status)
	})
	list(c, &r.Learned, func(l *learnedFields) {
		c.id(&l.Topic)
		codeFields(c, &l.Fields)
	})
	if c.reading {
		r.Short = len(c.buf) == 0
	}
	for i := 0; i < len(r.Shards) && !r.Short; i++ {
		c.bool(&r.Shards[i].Degraded)
		c.int64(&r.Shards[i].Outdated)
	}
}

func codeID(c *coder, id *indexer.ID) {
	c.id(&id.Topic)
	c.int32(&id.Partition)
}

func codeStatus(c *coder, s *indexer.Status) {
	c.int64(&s.From)
	c.int64(&s.IndexedTo)
	c.int64(&s.HighWatermark)
	c.duration(&s.Lag)
	c.bool(&s.Active)
	list(c, &s.Missing, func(r *chunk.Range) {
		c.int64(&r.From)
		c.int64(&r.End)
	})
	chunks := int64(s.Chunks)
	c.int64(&chunks)
	if c.reading {
		s.Chunks = int(chunks)
	}
	c.int64(&s.Docs)
	c.int64(&s.IndexBytes)
	c.int64(&s.InputBytes)
}

// waiting asks a node to respond once its indexes have reached the given offsets, or after Left at the latest.
type waiting struct {
	Left    time.Duration
	Offsets []partitionOffset
}

type partitionOffset struct {
	indexer.ID
	Offset int64
}

func (w *waiting) code(c *coder) {
	c.duration(&w.Left)
	list(c, &w.Offsets, func(p *partitionOffset) {
		codeID(c, &p.ID)
		c.int64(&p.Offset)
	})
}

// waited reports whether all of them were reached.
type waited struct{ All bool }

func (w *waited) code(c *coder) { c.bool(&w.All) }

// reading asks a node for records.
type reading struct {
	Parts  []offsets
	Values bool // with their values

	here bool // the request comes from this node
}

// offsets lists the requested offsets of a partition, ascending.
type offsets struct {
	indexer.ID
	Offsets []int64
}

func (r *reading) code(c *coder) {
	list(c, &r.Parts, func(p *offsets) {
		codeID(c, &p.ID)
		list(c, &p.Offsets, c.int64)
	})
	c.bool(&r.Values)
}

// reads holds as many of the requested records as fit in a message.
type reads struct {
	Records []readRecord
	// The remaining records start at offset Offset of Parts[Next]. If Next is past the last part, the response is
	// complete.
	Next   int64
	Offset int64
}

// readRecord is a record of Parts[Part].
type readRecord struct {
	Part int64
	mapping.Record
}

func (r *reads) code(c *coder) {
	list(c, &r.Records, func(one *readRecord) {
		c.int64(&one.Part)
		codeRecord(c, &one.Record)
	})
	c.int64(&r.Next)
	c.int64(&r.Offset)
	// The reasons are left out if there are none.
	if c.reading && len(c.buf) > 0 || slices.ContainsFunc(r.Records, func(one readRecord) bool { return one.Undecoded != "" }) {
		for i := range r.Records {
			c.string(&r.Records[i].Undecoded)
		}
	}
}

func codeRecord(c *coder, r *mapping.Record) {
	c.int64(&r.Offset)
	c.int64(&r.Timestamp)
	c.bytes(&r.Key)
	c.bytes(&r.Value)
	list(c, &r.Headers, func(h *mapping.Header) {
		c.bytes(&h.Name)
		c.bytes(&h.Value)
	})
}

// rebuilding asks a node to rebuild its indexes of a topic.
type rebuilding struct{ Topic uuid.ID }

func (r *rebuilding) code(c *coder) { c.id(&r.Topic) }

// offering asks a node for the sealed chunk of a partition that holds an offset. offered is the response, for
// chunk.ParseOffer; nil means that there is none.
type (
	offering partitionOffset
	offered  struct{ Chunk []byte }
)

func (o *offering) code(c *coder) {
	codeID(c, &o.ID)
	c.int64(&o.Offset)
}

func (o *offered) code(c *coder) { c.bytes(&o.Chunk) }

// copying asks a node for a piece of such a chunk, and copied is the response.
type (
	copying struct {
		indexer.ID
		chunk.Piece
	}
	copied struct{ Data []byte }
)

func (p *copying) code(c *coder) {
	codeID(c, &p.ID)
	c.int64(&p.Base)
	c.string(&p.File)
	c.int64(&p.Bytes)
	sum := int64(p.CRC32)
	c.int64(&sum)
	p.CRC32 = uint32(sum)
	c.int64(&p.At)
}

func (p *copied) code(c *coder) { c.bytes(&p.Data) }

// done is an empty response.
type done struct{}

func (*done) code(*coder) {}
