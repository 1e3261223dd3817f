package message

import (
	"slices"

	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/internal/coder"
	"github.com/chronik-stream/chronik/index/mapping"
)

// FetchRequest asks a node for records.
type FetchRequest struct {
	Parts  []PartitionOffsets
	Values bool // with their values

	Local bool // the request comes from this node
}

// PartitionOffsets lists the requested offsets of a partition, ascending.
type PartitionOffsets struct {
	indexer.ID
	Offsets []int64
}

func (r *FetchRequest) code(c *coder.Coder) {
	coder.List(c, &r.Parts, func(p *PartitionOffsets) {
		codeID(c, &p.ID)
		coder.List(c, &p.Offsets, c.Int64)
	})
	c.Bool(&r.Values)
}

// FetchResponse holds as many of the requested records as fit in a message.
type FetchResponse struct {
	Records []FetchedRecord
	// The remaining records start at offset Offset of Parts[Next]. If Next is past the last part, the response is
	// complete.
	Next   int64
	Offset int64
}

// FetchedRecord is a record of Parts[Part].
type FetchedRecord struct {
	Part int64
	mapping.Record
}

func (r *FetchResponse) code(c *coder.Coder) {
	coder.List(c, &r.Records, func(one *FetchedRecord) {
		c.Int64(&one.Part)
		codeRecord(c, &one.Record)
	})
	c.Int64(&r.Next)
	c.Int64(&r.Offset)
	// The reasons are left out if there are none.
	if c.Optional(slices.ContainsFunc(r.Records, func(one FetchedRecord) bool { return one.Undecoded != "" })) {
		for i := range r.Records {
			c.String(&r.Records[i].Undecoded)
		}
	}
}

func codeRecord(c *coder.Coder, r *mapping.Record) {
	c.Int64(&r.Offset)
	c.Int64(&r.Timestamp)
	c.Bytes(&r.Key)
	c.Bytes(&r.Value)
	coder.List(c, &r.Headers, func(h *mapping.Header) {
		c.Bytes(&h.Name)
		c.Bytes(&h.Value)
	})
}
