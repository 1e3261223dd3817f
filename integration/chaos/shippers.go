package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

const (
	// ingestPromise stands for an invariant in the violations of lines that were sent to _bulk.
	ingestPromise = "ingest"
	// With shippedBatchBytes as max.message.bytes, a request has more batches than a partition remembers of a producer.
	shippedBatchBytes = "300"
	linesPerRequest   = 32
	shipEvery         = 50 * time.Millisecond
	shipTimeout       = 30 * time.Second
)

// shipper sends numbered lines to one node, and never sends one again.
type shipper struct {
	stream int32
	sent   int32
	acked  map[ID]place
}

type place struct {
	partition int32
	offset    int64
}

// ship starts a shipper for each node. Their results may be read after Drain.
func (w *Workload) ship(ctx context.Context, nodes []*fleet.Node, topic Topic) (shippers []*shipper) {
	for _, n := range nodes {
		s := &shipper{stream: n.ID, acked: map[ID]place{}}
		url := "http://" + n.HTTP + "/" + topic.Name + "/_bulk"
		w.writers.Go(func() error {
			for deadline.Sleep(w.writable, shipEvery) == nil {
				s.send(ctx, url)
			}
			return nil
		})
		shippers = append(shippers, s)
	}
	return shippers
}

// send makes one request. The lines of one that fails may or may not be stored.
func (s *shipper) send(ctx context.Context, url string) {
	first := s.sent
	var body bytes.Buffer
	for ; s.sent < first+linesPerRequest; s.sent++ {
		fmt.Fprintf(&body, "{\"create\":{}}\n{\"Stream\":%d,\"Seq\":%d}\n", s.stream, s.sent)
	}
	ctx, cancel := context.WithTimeout(ctx, shipTimeout)
	defer cancel()
	req, _ := http.NewRequestWithContext(ctx, http.MethodPost, url, &body) // the URL is valid
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return
	}
	defer resp.Body.Close()
	var result struct {
		Items []struct {
			Create struct {
				ID string `json:"_id"`
			}
		}
	}
	if json.NewDecoder(resp.Body).Decode(&result) != nil {
		return
	}
	for i, item := range result.Items {
		var at place
		if _, err := fmt.Sscanf(item.Create.ID, "%d-%d", &at.partition, &at.offset); err == nil { // only a stored line has an id
			s.acked[ID{s.stream, first + int32(i)}] = at
		}
	}
}

func parseLine(value []byte) (id ID, err error) {
	err = json.Unmarshal(value, &id)
	return id, err
}

// judgeShipped reads the topic of the shippers, and checks it.
func (r *run) judgeShipped(ctx context.Context, shippers []*shipper) error {
	topic := r.world.Shipped[0]
	final := map[Partition][]Read{}
	for _, p := range topic.partitions() {
		log, err := readWhole(ctx, r.world.Fleet.Bootstrap(), p, parseLine)
		if err != nil {
			return err
		}
		final[p] = log
	}
	for _, s := range shippers {
		r.report.lines.sent += int(s.sent)
		r.report.lines.acked += len(s.acked)
	}
	r.report.Violations = append(r.report.Violations, checkShipped(topic, final, shippers)...)
	return nil
}

// checkShipped checks that no line is stored twice, and that each acknowledged one is where its response said.
func checkShipped(topic Topic, final map[Partition][]Read, shippers []*shipper) (found []Violation) {
	stored := map[ID]place{}
	for p, log := range final {
		for _, r := range log {
			if other, twice := stored[r.ID]; twice {
				found = append(found, Violation{ingestPromise, p, fmt.Sprintf("a line that was sent once is also at %+v", other), []string{r.row()}})
			}
			stored[r.ID] = place{p.Index, r.Offset}
		}
	}
	for _, s := range shippers {
		for id, at := range s.acked {
			if got, ok := stored[id]; !ok || got != at {
				text := fmt.Sprintf("line %v was acknowledged at offset %d, and is not there", id, at.offset)
				found = append(found, Violation{ingestPromise, Partition{topic.Name, at.partition}, text, nil})
			}
		}
	}
	return capped(found)
}
