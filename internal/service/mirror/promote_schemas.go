package mirror

import (
	"context"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// A node looks for schema ids in the newest offsets of a few partitions of each topic, and reports the first ones that it finds.
const sampledOffsets, sampledPartitions, sampledIDs = 100, 3, 20

// sampleSchemas returns ids that the newest records of a topic name, in the partitions that this node leads.
func (n *Node) sampleSchemas(t *raftmeta.Topic) (ids []int32) {
	memory := n.o.Memory.Meter(t.Tenant)
	defer memory.Release()
	note := func(data, header []byte, part schemaid.Parts) {
		if f, ok := schemaid.Open(data, header); ok && f.Ref.ID > 0 && !f.MayBeBinary(part) && len(ids) < sampledIDs && !slices.Contains(ids, f.Ref.ID) {
			ids = append(ids, f.Ref.ID)
		}
	}
	visit := func(r *record.Record) error {
		var named schemaid.Headers
		for _, h := range r.Headers {
			named.Add(h.Key, h.Value)
		}
		note(r.Key, named.Key, schemaid.Keys)
		note(r.Value, named.Value, schemaid.Values)
		return nil
	}
	sampled := 0
	for _, number := range n.ledPartitions(t) {
		p := n.o.Host.Get(manager.Key{Topic: t.ID, Number: number})
		if p == nil || sampled == sampledPartitions {
			continue
		}
		l := p.Replica.Log()
		if end := stableEnd(l); end > l.StartOffset() {
			sampled++
			// An unreadable batch only shortens the sample, and the log reports it.
			_ = eachCommitted(l, max(end-sampledOffsets, l.StartOffset()), end, func(b record.Batch) error { return each(b, memory, visit) })
		}
	}
	return ids
}

// warnOfSchemas names the topics with schema ids that no import has brought. Once the source's registry is gone, their records
// could not be decoded.
func (p *promotion) warnOfSchemas(ctx context.Context) {
	n := p.node
	if p.req.Tenant == "" && n.o.Settings.Resolved().SchemaRegistry().URL != "" {
		return
	}
	var req peerRequest
	for _, t := range p.topics {
		req.Sample = append(req.Sample, t.ID)
	}
	named := map[uuid.ID][]int32{}
	n.askAll(ctx, append(n.peers.Others(), n.o.NodeID), &req, func(_ int32, resp peerResponse) {
		for topic, ids := range resp.SchemaIDs {
			named[topic] = append(named[topic], ids...)
		}
	})
	img := n.o.Meta.Image()
	var warnings []string
	for _, t := range p.topics {
		missing := slices.DeleteFunc(named[t.ID], func(id int32) bool {
			s := img.Schema(t.Tenant, id)
			return s != nil && s.Imported
		})
		if len(missing) > 0 {
			warnings = append(warnings, fmt.Sprintf("records of %s name the schema id %d, which was not imported; run `chronik schema import URL` "+
				"with the source's registry, or consumers that use this cluster's registry cannot decode them", t.Name, slices.Min(missing)))
		}
	}
	p.Warnings = append(p.Warnings, shorten(warnings)...)
}
