package broker

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/wire/record"
)

// shippedLine is a line of a bulk request, and what the response said about it.
type shippedLine struct {
	status int
	offset int64
}

// ship sends numbered lines to topic t in one request. Each fills a batch of its own, so that a request has more batches
// than a partition remembers of a producer. Those for which tooLarge is true do not fit into max.message.bytes.
func (c *virtualCluster) ship(b *Broker, first, lines int, tooLarge func(line int) bool) []shippedLine {
	var body strings.Builder
	for line := first; line < first+lines; line++ {
		size := 500
		if tooLarge(line) {
			size = 2000
		}
		fmt.Fprintf(&body, "{\"create\":{}}\n{\"n\":%d,\"pad\":%q}\n", line, strings.Repeat("a", size))
	}
	r := httptest.NewRequestWithContext(context.Background(), http.MethodPost, "/t/_bulk", strings.NewReader(body.String()))
	r.Header.Set("User-Agent", "test")
	w := httptest.NewRecorder()
	b.web.ServeHTTP(w, r)
	var response struct {
		Items []struct {
			Create struct {
				Status int
				Offset int64 `json:"_seq_no"`
			}
		}
	}
	_ = json.Unmarshal(w.Body.Bytes(), &response) // a request that has failed as a whole has no items
	results := make([]shippedLine, lines)
	for i := range results {
		results[i].status = w.Code
		if i < len(response.Items) {
			results[i] = shippedLine{response.Items[i].Create.Status, response.Items[i].Create.Offset}
		}
	}
	return results
}

// A line is stored once, at the offset in its response, whatever happens to the leader. A line that a running or gracefully
// stopping node has failed is not stored, so the client's retry does not repeat it either.
func TestVirtualIngestStoresALineOnce(t *testing.T) {
	const shippers, lines = 6, 20
	for name, fault := range map[string]func(leader, receiver *virtualNode){
		"the leader is killed": func(leader, _ *virtualNode) { leader.crash() },
		"the leader stops":     func(leader, _ *virtualNode) { leader.shutDown() },
		"the receiver stops":   func(_, receiver *virtualNode) { receiver.shutDown() },
		"the responses are lost": func(leader, receiver *virtualNode) {
			leader.c.between(leader, receiver, false, true)
			time.Sleep(3 * time.Second)
			leader.c.between(leader, receiver, true, true)
		},
	} {
		for _, rejects := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/rejects=%v", name, rejects), func(t *testing.T) {
				virtually(t, func(t *testing.T, c *virtualCluster) {
					leader, receiver, slow := c.node(1), c.node(2), c.node(3)
					tooLarge := func(line int) bool { return rejects && rand.New(rand.NewPCG(1, uint64(line))).IntN(8) == 0 }
					results := make([][]shippedLine, 2*shippers)
					b := receiver.b
					var running sync.WaitGroup
					round := func(first int) {
						for i := first; i < first+shippers; i++ {
							running.Go(func() { results[i] = c.ship(b, i*lines, lines, tooLarge) })
						}
					}
					round(0) // the next one reuses its producer ids
					running.Wait()
					c.between(leader, slow, false, false) // the lines reach the receiver's replica, and wait for the third
					round(shippers)
					time.Sleep(300 * time.Millisecond)
					running.Go(func() {
						time.Sleep(300 * time.Millisecond)
						c.between(leader, slow, true, true)
					})
					fault(leader, receiver)
					running.Wait()
					c.net.heal()

					stored := c.lineOffsets()
					for i, request := range results {
						for j, got := range request {
							line := i*lines + j
							want := fmt.Sprint(http.StatusCreated, []int64{got.offset})
							if tooLarge(line) {
								want = fmt.Sprint(http.StatusBadRequest, []int64{})
							}
							if fmt.Sprint(got.status, stored[line]) != want {
								t.Fatalf("line %d has status %d and the offsets %v, want %s", line, got.status, stored[line], want)
							}
						}
					}
				}, "max.message.bytes", "1000", "compression.type", "uncompressed")
			})
		}
	}
}

// lineOffsets returns where the leader of t has each numbered line.
func (c *virtualCluster) lineOffsets() map[int][]int64 {
	time.Sleep(5 * time.Second) // for the leader to be settled
	offsets := map[int][]int64{}
	for rest := c.node(c.leader("t")).bytes("t"); len(rest) > 0; {
		var batch record.Batch
		var err error
		batch, rest, err = record.Next(rest)
		if err == nil {
			err = batch.Each(record.Limits{}, func(r *record.Record) error {
				var line struct{ N int }
				err := json.Unmarshal(r.Value, &line)
				offsets[line.N] = append(offsets[line.N], r.Offset)
				return err
			})
		}
		if err != nil {
			c.t.Fatal(err)
		}
	}
	return offsets
}
