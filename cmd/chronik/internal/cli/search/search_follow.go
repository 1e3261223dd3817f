package search

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

const (
	// tailPause is the polling interval when there are no new records.
	tailPause = 250 * time.Millisecond
	// tailPage is how many matches of a partition a tail asks for at once.
	tailPage = 1000
	// lostPause is the delay before a retry after a node fails to respond.
	lostPause = time.Second
)

// tail prints each match once, as it arrives. It tracks one offset per partition: each response reports how far it
// searched, and the next search starts there, on any node.
type tail struct {
	*Cmd
	a       *client.App
	out     *foundPrinter
	values  url.Values
	seen    map[string]map[int32]int64 // the next offset to search, by topic and partition
	said    string                     // the last error, which is printed only once
	warned  []string                   // likewise, the last warnings
	ofQuery []string                   // those that only the query itself causes
}

// follow prints the newest matches, oldest first, and then new matches as they arrive.
func (c *Cmd) follow(a *client.App, values url.Values, out *foundPrinter) error {
	t := &tail{Cmd: c, a: a, out: out, values: values}
	if err := t.begin(); err != nil {
		return err
	}
	for a.Ctx.Err() == nil {
		news, err := t.round()
		pause := tailPause
		switch {
		case a.Ctx.Err() != nil:
			return nil
		case isFinal(err):
			return err
		case err != nil:
			pause = lostPause
			t.trouble(err.Error())
		case news:
			continue
		default:
			t.trouble("")
		}
		_ = deadline.Sleep(a.Ctx, pause)
	}
	return nil
}

// begin prints the existing matches. It waits for a complete response, because without a partition's offset it could
// not know which of that partition's records are new.
func (t *tail) begin() error {
	for t.a.Ctx.Err() == nil {
		var hits []foundRecord
		missing := ""
		t.seen = nil
		for found, err := range t.pages(t.a, t.values, t.out) {
			if err != nil {
				return err
			}
			if t.seen == nil {
				t.seen = found.Chronik.Snapshot
			}
			hits = append(hits, found.Hits.Hits...)
			missing = cmp.Or(missing, found.Missing())
		}
		if missing != "" {
			t.trouble(missing)
			_ = deadline.Sleep(t.a.Ctx, lostPause)
			continue
		}
		t.values.Del("wait") // from here on, records that are indexed late are printed late
		slices.Reverse(hits)
		return t.out.print(hits)
	}
	return nil
}

// isFinal reports whether a retry cannot help, because the request is invalid or the topic is deleted.
func isFinal(err error) bool {
	var refused *client.RejectedError
	return errors.As(err, &refused) && refused.Status < http.StatusInternalServerError && refused.Status != http.StatusTooManyRequests
}

func (t *tail) trouble(text string) {
	if text != t.said && text != "" {
		t.a.Caution("Trying again: %s", text)
	}
	t.said = text
}

// round finds the partitions that have new records, and prints their matches.
func (t *tail) round() (news bool, err error) {
	now, err := Send(t.a.Ctx, &t.Flags, t.Topic, "_search", url.Values{"size": {"0"}, "track_total_hits": {"false"}}, struct{}{})
	if err != nil {
		return false, err
	}
	if !slices.Equal(now.Chronik.Warnings, t.warned) {
		t.warned = now.Chronik.Warnings
		t.a.WarnAll(t.warned)
	}
	for _, topic := range slices.Sorted(maps.Keys(now.Chronik.Snapshot)) {
		partitions := now.Chronik.Snapshot[topic]
		for _, partition := range slices.Sorted(maps.Keys(partitions)) {
			if partitions[partition] <= t.seen[topic][partition] {
				continue
			}
			more, err := t.advance(topic, partition)
			if err != nil {
				return false, err
			}
			news = news || more
		}
	}
	return news, nil
}

// advance prints the next matches of a partition. It reports whether there may be more at once.
func (t *tail) advance(topic string, partition int32) (more bool, err error) {
	from := t.seen[topic][partition]
	body := t.out.body()
	if from > 0 {
		body["search_after"] = []int64{from - 1}
	}
	values := with(t.values, "partition", strconv.Itoa(int(partition)), "sort", "_offset", "size", strconv.Itoa(tailPage), "track_total_hits", "false")
	found, err := Send(t.a.Ctx, &t.Flags, topic, "_search", values, body)
	if err != nil {
		return false, err
	}
	if missing := found.Missing(); missing != "" {
		return false, errors.New(missing) // otherwise the missing records would be skipped forever
	}
	for _, warning := range found.Chronik.Warnings {
		if !slices.Contains(t.warned, warning) && !slices.Contains(t.ofQuery, warning) {
			t.ofQuery = append(t.ofQuery, warning)
			t.a.WarnAll([]string{warning})
		}
	}
	hits := found.Hits.Hits
	if err := t.out.print(hits); err != nil {
		return false, err
	}
	next := found.Chronik.Snapshot[topic][partition]
	if len(hits) == tailPage {
		next = hits[len(hits)-1].Offset + 1
	}
	if t.seen[topic] == nil { // a new topic of a pattern
		t.seen[topic] = map[int32]int64{}
	}
	t.seen[topic][partition] = max(from, next) // another replica may be behind the last one
	return len(hits) == tailPage, nil
}
