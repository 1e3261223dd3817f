package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/chronik-stream/chronik/bench/host"
)

const (
	logsIndex = "logs"
	bulkLines = 2000 // about 1 MB
	// logsTimeout is for one request, and for the indexing and merging that remain after the last _bulk.
	logsTimeout = 15 * time.Minute
	// searchRounds is how often each class is run. The cheapest round counts, so the others warm up the JVM.
	searchRounds = 3
)

var patientClient = &http.Client{Timeout: logsTimeout, Transport: &http.Transport{DisableCompression: true}}

// logServer is Chronik or a peer, with an empty index.
type logServer struct {
	url, dataDir string
	pid          int
	otherPIDs    []int // of the other nodes of its cluster, whose CPU time counts too
	// settle returns when all lines are searchable.
	settle   func(ctx context.Context, lines int) error
	response bytes.Buffer
}

// logCosts is what one server used for the log lines.
type logCosts struct {
	input        int64 // bytes of the lines
	ingest       time.Duration
	searches     []time.Duration // CPU of one search, by class
	counts       []string
	memory, disk int64
}

func (s *logServer) measure(ctx context.Context, lines int) (c logCosts, err error) {
	c.ingest, err = s.cpuOf(func() (err error) {
		c.input, err = s.load(ctx, logsIndex, lines)
		if err != nil {
			return err
		}
		if err := s.settle(ctx, lines); err != nil {
			return err
		}
		return s.awaitIdle(ctx)
	})
	if err != nil {
		return c, err
	}
	for _, class := range queryClasses {
		counts, err := s.counts(ctx, class)
		if err != nil {
			return c, err
		}
		c.counts = append(c.counts, counts...)
	}
	c.searches, err = s.searchAll(ctx)
	if err != nil {
		return c, err
	}
	if err := s.settle(ctx, lines); err != nil { // OpenSearch keeps the inputs of merges until the next flush
		return c, err
	}
	memory, memoryErr := host.ReadMemory(s.pid)
	c.memory = memory.Peak
	c.disk, err = treeBytes(s.dataDir)
	return c, errors.Join(memoryErr, err)
}

func (s *logServer) searchAll(ctx context.Context) ([]time.Duration, error) {
	least := make([]time.Duration, len(queryClasses))
	for round := range uint64(searchRounds) {
		for i, class := range queryClasses {
			cpu, err := s.searchCPU(ctx, class, round)
			if err != nil {
				return nil, err
			}
			if round == 0 || cpu < least[i] {
				least[i] = cpu
			}
		}
	}
	return least, nil
}

// load sends the lines through _bulk, one request at a time, and returns their size.
func (s *logServer) load(ctx context.Context, index string, lines int) (input int64, err error) {
	var body []byte
	for g := newLogLines(lines); g.next < lines; {
		body = body[:0]
		for range min(bulkLines, lines-g.next) {
			body = append(body, createAction...)
			start := len(body)
			body = append(g.appendNext(body), '\n')
			input += int64(len(body) - start)
		}
		if err := s.bulk(ctx, index, body); err != nil {
			return 0, err
		}
	}
	return input, nil
}

const createAction = "{\"create\":{}}\n"

// bulk sends one request, all of whose lines must be accepted.
func (s *logServer) bulk(ctx context.Context, index string, body []byte) error {
	text, err := s.call(ctx, http.MethodPost, "/"+index+"/_bulk", body)
	if head := text[:min(len(text), 500)]; err == nil && !bytes.Contains(head, []byte(`"errors":false`)) {
		err = fmt.Errorf("_bulk rejected lines: %s", head)
	}
	return err
}

// call returns the body of a successful response. It is valid until the next call.
func (s *logServer) call(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, s.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := patientClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	s.response.Reset()
	if _, err := io.Copy(&s.response, resp.Body); err != nil {
		return nil, err
	}
	if resp.StatusCode/100 != 2 {
		return nil, fmt.Errorf("%s %s: status %d: %.500s", method, path, resp.StatusCode, s.response.Bytes())
	}
	return s.response.Bytes(), nil
}

// cpu returns the server's CPU time so far. This clock is finer than the 10 ms of host.ProcessCPU.
func (s *logServer) cpu() (all time.Duration, err error) {
	const schedulerClock = 2
	for _, pid := range s.pids() {
		var clock unix.Timespec
		err = errors.Join(err, unix.ClockGettime(int32(^pid<<3|schedulerClock), &clock))
		all += time.Duration(clock.Nano())
	}
	return all, err
}

func (s *logServer) pids() []int { return append([]int{s.pid}, s.otherPIDs...) }

// cpuOf returns the CPU time that the server uses during work.
func (s *logServer) cpuOf(work func() error) (time.Duration, error) {
	before, err := s.cpu()
	if err != nil {
		return 0, err
	}
	if err := work(); err != nil {
		return 0, err
	}
	after, err := s.cpu()
	return after - before, err
}

// awaitIdle waits until the server has finished merging. On a busy machine a merge may get little CPU time, so the
// server must also have no thread that waits for a core.
func (s *logServer) awaitIdle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, logsTimeout)
	defer cancel()
	const looks, pause = 20, 100 * time.Millisecond
	for {
		busy := 0
		used, err := s.cpuOf(func() error {
			for range looks {
				time.Sleep(pause)
				if slices.ContainsFunc(s.pids(), host.IsRunnable) {
					busy++
				}
			}
			return ctx.Err()
		})
		if err != nil || used.Seconds() < idleShare*float64(len(s.pids()))*(looks*pause).Seconds() && busy < looks/2 {
			return err
		}
	}
}
