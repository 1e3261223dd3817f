package shippers

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// ledger holds the lines that were acknowledged with 201.
type ledger struct {
	mu      sync.Mutex        // guards the fields below
	created map[string]string // line by _id
	through map[int32]int     // count by the node that accepted them
}

func (l *ledger) count(node int32) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.through[node]
}

// ship sends requests to one node until ctx ends. Keys spread each over all partitions, and so over all leaders.
func (l *ledger) ship(ctx context.Context, t *testing.T, n *fleet.Node) {
	for request := 0; ctx.Err() == nil; request++ {
		time.Sleep(10 * time.Millisecond)
		var body strings.Builder
		lines := make([]string, 20)
		for i := range lines {
			lines[i] = fmt.Sprintf("%d/%d/%d", n.ID, request, i)
			body.WriteString(ndjson(`{"create":{"_id":"`+lines[i]+`"}}`, `{"line":"`+lines[i]+`"}`))
		}
		status, text, err := send(ctx, n, "POST /logs/_bulk", body.String())
		if err != nil || status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests {
			continue
		}
		var response struct {
			Items []struct {
				Create struct {
					ID     string `json:"_id"`
					Status int
				}
			}
		}
		if err := json.Unmarshal(text, &response); err != nil || len(response.Items) != len(lines) {
			t.Errorf("node %d: status %d, %v: %.500s", n.ID, status, err, text)
			return
		}
		l.mu.Lock()
		for i, item := range response.Items {
			switch id := item.Create.ID; {
			case item.Create.Status == http.StatusTooManyRequests:
			case item.Create.Status != http.StatusCreated || l.created[id] != "":
				t.Errorf("node %d: an error that shippers do not retry, or an id given twice: %.500s", n.ID, text)
			default:
				l.created[id] = lines[i]
				l.through[n.ID]++
			}
		}
		l.mu.Unlock()
	}
}

// await returns once each of the given nodes has accepted more lines.
func (l *ledger) await(t *testing.T, nodes []*fleet.Node) {
	t.Helper()
	before := map[int32]int{}
	for _, n := range nodes {
		before[n.ID] = l.count(n.ID)
	}
	err := fleet.Eventually(within(t, time.Minute), func() error {
		for _, n := range nodes {
			if l.count(n.ID) < before[n.ID]+200 {
				return fmt.Errorf("node %d takes no lines", n.ID)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// scroll reads a topic, each page through another node, and returns the lines by _id.
func scroll(ctx context.Context, f *fleet.Fleet) (map[string]string, error) {
	found := map[string]string{}
	request, body := "POST /logs/_search?scroll=1m", `{"size":500}`
	for i := 0; ; i++ {
		var page struct {
			ID   string `json:"_scroll_id"`
			Hits struct {
				Hits []struct {
					ID     string                `json:"_id"`
					Source struct{ Line string } `json:"_source"`
				}
			}
		}
		if err := decode(ctx, f.Nodes()[i%3], request, body, &page); err != nil || len(page.Hits.Hits) == 0 {
			return found, err
		}
		for _, hit := range page.Hits.Hits {
			found[hit.ID] = hit.Source.Line
		}
		request, body = "POST /_search/scroll", `{"scroll_id":"`+page.ID+`"}`
	}
}

// Two nodes are killed in turn, the controller first, and then all three at once.
func TestCreatedItemsSurviveKills(t *testing.T) {
	f := start(t, 3, "num.partitions=3")
	l := &ledger{created: map[string]string{}, through: map[int32]int{}}
	var shippers sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer shippers.Wait()
	defer stop()
	for _, n := range f.Nodes() {
		shippers.Go(func() { l.ship(ctx, t, n) })
	}
	l.await(t, f.Nodes())
	controller, _, err := f.Controller(within(t, time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	for _, victims := range [][]*fleet.Node{{f.Node(controller)}, f.Others(controller)[:1], f.Nodes()} {
		for _, n := range victims {
			if err := n.Kill(); err != nil {
				t.Fatal(err)
			}
		}
		if len(victims) == 1 {
			l.await(t, f.Others(victims[0].ID))
		}
		if err := f.Start(within(t, time.Minute)); err != nil {
			t.Fatal(err)
		}
		l.await(t, f.Nodes())
	}
	stop()
	shippers.Wait()

	var found map[string]string
	reading := within(t, time.Minute)
	if err := fleet.Eventually(reading, func() (err error) { found, err = scroll(reading, f); return err }); err != nil {
		t.Fatal(err)
	}
	for id, line := range l.created {
		if found[id] != line {
			t.Fatalf("line %s was created as %s, which is now %q", line, id, found[id])
		}
	}
	t.Logf("%d lines were answered with 201, %d records are stored", len(l.created), len(found))
}
