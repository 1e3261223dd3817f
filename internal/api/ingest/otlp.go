package ingest

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/chronik-stream/chronik/internal/api/eshttp"
	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

// otlpTopic gets the logs of a request whose path names no topic.
const otlpTopic = "otel-logs"

// logs serves OTLP/HTTP. The protocol cannot ask for some lines again, so one retriable failure fails the request.
func (h *handler) logs(ctx context.Context, q *request) (_ reply, err error) {
	if err := q.accept("refresh"); err != nil {
		return reply{}, err
	}
	message := q.body
	if !q.isProtobuf() && len(message) > 0 {
		message, err = transcode(q.memory, message)
		if err != nil {
			return reply{}, err
		}
	}
	var lines, rejected int
	var first *eshttp.Error
	f := flattener{topic: []byte(cmp.Or(q.index, otlpTopic))}
	f.deliver = func(d *delivery) error {
		d.allAgain = true
		if err := h.deliver(ctx, d); err != nil {
			return err
		}
		if failed := d.firstRetriable(); failed != nil {
			return failed
		}
		n, why := d.rejected()
		lines += len(d.items)
		rejected += n
		first = cmp.Or(first, why)
		q.started = h.Now()
		return nil
	}
	if err := f.request(q, message); err != nil {
		return reply{}, err
	}
	if rejected > 0 && rejected == lines {
		return reply{}, first
	}
	return q.otlpSuccess(rejected, first), nil
}

func (q *request) isProtobuf() bool { return mediaOf(q.header.Get("Content-Type")) == protobufMedia }

// otlpSuccess returns an ExportLogsServiceResponse.
func (q *request) otlpSuccess(rejected int, why *eshttp.Error) reply {
	r := reply{status: http.StatusOK}
	switch protobuf := q.isProtobuf(); {
	case protobuf && rejected > 0:
		partial := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), uint64(rejected))
		r.media, r.body = protobufMedia, appendField(nil, 1, appendField(partial, 2, validReason(why)))
	case protobuf:
		r.media = protobufMedia
	case rejected > 0:
		r.body = fmt.Appendf(nil, `{"partialSuccess":{"rejectedLogRecords":"%d","errorMessage":%s}}`,
			rejected, jsonlex.AppendQuoted(nil, validReason(why)))
	default:
		r.body = []byte("{}")
	}
	return r
}

// otlpFailure returns a google.rpc.Status. Clients decide by the HTTP status, so it has only a message.
func (q *request) otlpFailure(f *eshttp.Error) reply {
	if q.isProtobuf() {
		return reply{status: f.Status, media: protobufMedia, body: appendField(nil, 2, validReason(f)), wait: f.Wait}
	}
	return reply{status: f.Status, body: fmt.Appendf(nil, `{"message":%s}`, jsonlex.AppendQuoted(nil, validReason(f))), wait: f.Wait}
}

func appendField(dst []byte, number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(dst, number, protowire.BytesType), value)
}
