package ingest

import (
	"cmp"
	"time"

	"github.com/chronik-stream/chronik/internal/api/eshttp"
	"github.com/chronik-stream/chronik/internal/base/lograte"
	"github.com/chronik-stream/chronik/wire/murmur"
)

// Most shippers drop a rejected line, and some say nothing about it. So the node logs every rejection that a retry cannot
// cure. Each index and type of error has its own rate, so that a noisy application does not hide another one.

const rejectionInterval = 30 * time.Second

// rejectionRates is indexed by a hash, which bounds both the memory and the lines of the log.
type rejectionRates [256]lograte.Gate

// rejected returns the number of items whose failure is permanent, and the first failure.
func (d *delivery) rejected() (count int, first *eshttp.Error) {
	for i := range d.items {
		if f := d.items[i].failure; rejects(f) {
			count, first = count+1, cmp.Or(first, f)
		}
	}
	return count, first
}

// logItems logs the rejected items of a request.
func (h *handler) logItems(d *delivery) {
	type cause struct {
		to   *destination
		kind string
	}
	type lines struct {
		count int
		first *eshttp.Error
	}
	byCause := map[cause]lines{}
	for i := range d.items {
		if it := &d.items[i]; rejects(it.failure) {
			key := cause{it.destination, it.failure.Type}
			byCause[key] = lines{byCause[key].count + 1, cmp.Or(byCause[key].first, it.failure)}
		}
	}
	for key, l := range byCause {
		h.logRejection(d.request, "lines sent over HTTP were rejected", key.to.name, l.first, "lines", l.count)
	}
	d.logged = true
}

func (h *handler) logRejection(q *request, message, index string, f *eshttp.Error, more ...any) {
	index = index[:min(len(index), maxName)]
	gate := &h.rejections[murmur.Sum([]byte(q.who.Tenant+"/"+index+"/"+f.Type))%uint32(len(h.rejections))]
	if suppressed, ok := gate.Allow(h.Now(), rejectionInterval); ok {
		h.Logger.Warn(message, append(more, "index", index, "status", f.Status, "reason", f.Reason,
			"tenant", q.who.Tenant, "principal", q.who.Principal, "suppressed", suppressed)...)
	}
}
