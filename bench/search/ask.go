package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

const (
	askTimeout    = 30 * time.Second
	maxAnswer     = 64 << 20
	maxConnection = 256 // the most clients that search at once
)

var client = &http.Client{Timeout: askTimeout, Transport: &http.Transport{MaxIdleConnsPerHost: maxConnection, DisableCompression: true}}

// answer is the part of a search response that the benchmark uses.
type answer struct {
	Hits struct {
		Total struct{ Value int }
		Hits  []struct {
			Fields struct {
				Key []string `json:"_key"`
			}
		}
	}
	Shards struct {
		Failed   int
		Failures json.RawMessage
	} `json:"_shards"`
	Chronik struct {
		Partitions []struct{ Lag int }
	} `json:"_chronik"`
	Error struct{ Reason string }

	Status int           `json:"-"`
	Took   time.Duration `json:"-"` // from the request to the last byte
}

// ask sends a search to the first node: a GET, or a POST if there is a body. An error response is returned as an answer.
func (l *lab) ask(ctx context.Context, path, body string) (*answer, error) {
	began := time.Now()
	status, text, err := l.request(ctx, path, body)
	if err != nil {
		return nil, err
	}
	a := &answer{Status: status, Took: time.Since(began)}
	if err := json.Unmarshal(text, a); err != nil {
		return nil, fmt.Errorf("%s: status %d: %w", path, status, err)
	}
	return a, nil
}

func (l *lab) request(ctx context.Context, path, body string) (status int, text []byte, err error) {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+l.fleet.Node(1).HTTP+path, strings.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := client.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	text, err = io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	return resp.StatusCode, text, err
}

// search is like ask, but requires a complete result.
func (l *lab) search(ctx context.Context, path, body string) (*answer, error) {
	a, err := l.ask(ctx, path, body)
	switch {
	case err != nil:
		return nil, err
	case a.Status != http.StatusOK:
		return nil, fmt.Errorf("%s %s: status %d: %s", path, body, a.Status, a.Error.Reason)
	case a.Shards.Failed > 0:
		return nil, fmt.Errorf("%s %s: %d partitions failed: %s", path, body, a.Shards.Failed, a.Shards.Failures)
	}
	return a, nil
}

// awaitIndexed waits until all n records of a topic can be found.
func (l *lab) awaitIndexed(ctx context.Context, topic string, n int) error {
	ctx, cancel := context.WithTimeout(ctx, indexTimeout)
	defer cancel()
	for {
		// The node responds when it has indexed all current records, or after the wait.
		a, err := l.ask(ctx, "/"+topic+"/_search?size=0&track_total_hits=true&wait=hw&wait_timeout=10s&timeout=20s", "")
		switch {
		case err != nil:
			return fmt.Errorf("wait for the index of topic %s: %w", topic, err)
		case a.Status == http.StatusOK && a.Shards.Failed == 0 && a.Hits.Total.Value == n:
			return nil
		case a.Status == http.StatusOK && a.Hits.Total.Value > n:
			return fmt.Errorf("topic %s has %d documents of %d records", topic, a.Hits.Total.Value, n)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%d of %d records of topic %s are indexed (status %d %s): %w",
				a.Hits.Total.Value, n, topic, a.Status, a.Error.Reason, ctx.Err())
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// awaitSealed waits until all chunks except the newest one have been sealed.
func (l *lab) awaitSealed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, indexTimeout)
	defer cancel()
	return fleet.Eventually(ctx, func() error {
		_, text, err := l.request(ctx, "/metrics", "")
		if err != nil {
			return err
		}
		if !bytes.Contains(text, []byte("\nchronik_search_chunks{state=\"building\"} 1\n")) {
			return errors.New("the index is not sealed")
		}
		return nil
	})
}
