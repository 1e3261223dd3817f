package message

import (
	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/internal/coder"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// RebuildRequest asks a node to rebuild its indexes of a topic.
type RebuildRequest struct{ Topic uuid.ID }

func (r *RebuildRequest) code(c *coder.Coder) { c.Raw(r.Topic[:]) }

// Empty is an empty response.
type Empty struct{}

func (*Empty) code(*coder.Coder) {}

// OfferRequest asks a node for the chunk of a partition that holds an offset. OfferResponse is the response, for
// chunk.ParseOffer; nil means that there is none.
type (
	OfferRequest  PartitionOffset
	OfferResponse struct{ Chunk []byte }
)

func (o *OfferRequest) code(c *coder.Coder) {
	codeID(c, &o.ID)
	c.Int64(&o.Offset)
}

func (o *OfferResponse) code(c *coder.Coder) { c.Bytes(&o.Chunk) }

// CopyRequest asks a node for a piece of such a chunk, and CopyResponse is the response.
type (
	CopyRequest struct {
		indexer.ID
		chunk.Piece
	}
	CopyResponse struct{ Data []byte }
)

func (p *CopyRequest) code(c *coder.Coder) {
	codeID(c, &p.ID)
	c.Int64(&p.Base)
	c.String(&p.File)
	c.Int64(&p.Bytes)
	coder.Int(c, &p.CRC32)
	c.Int64(&p.At)
}

func (p *CopyResponse) code(c *coder.Coder) { c.Bytes(&p.Data) }
