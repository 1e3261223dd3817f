package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// featureClient uses one server of the part features. With n lines, the server has:
//
//	logs        the n lines
//	docs        a tenth of them, written by the ids d0, d1, …, and as many versions of the id busy
//	day-NNN     n/5000 topics of 200 lines
//	sN-value    n/1000 subjects
//
// Rows write to topics whose names begin with scratch.
type featureClient struct {
	*storeServer
	ctx   context.Context
	lines int
	files string // the directory with the inputs of commands

	number   int           // of the current run
	saved    string        // what prepare has left for it
	commands time.Duration // the CPU of its commands
}

func (c *featureClient) days() int     { return max(2, min(c.lines/5000, 1000)) }
func (c *featureClient) subjects() int { return max(2, min(c.lines/1000, 5000)) }

// takes reports whether a row is measured on this server.
func (c *featureClient) takes(f feature) bool {
	if c.foreign {
		return f.reference == openSearch
	}
	return c.nodes == 1 || f.search
}

// featureClients starts this binary and the servers to compare it with.
func (b *bench) featureClients(ctx context.Context, lines int) (clients []*featureClient, err error) {
	kept := filepath.Join(cmp.Or(b.Features.Dir, b.dir), fmt.Sprint("lines-", lines))
	servers := []*storeServer{b.chronikStore("this binary", b.Bin, filepath.Join(kept, "chronik"))}
	if b.Features.Cluster {
		servers = append(servers, b.clusterStore(filepath.Join(kept, "cluster")))
	}
	if b.Beside != "" {
		servers = append(servers, b.chronikStore("the other binary", b.Beside, filepath.Join(kept, "beside")))
	}
	if b.Features.OpenSearch {
		if err := os.Chmod(b.dir, 0o755); err != nil { // it runs as another user
			return nil, err
		}
		servers = append(servers, b.openSearchStore(filepath.Join(kept, "opensearch")))
	}
	files := filepath.Join(kept, "files")
	if err := once(files, func() error { return writeInputs(files, min(lines/5, maxInputLines)) }); err != nil {
		return nil, err
	}
	for _, s := range servers {
		c := &featureClient{storeServer: s, ctx: ctx, lines: lines, files: files}
		clients = append(clients, c)
		if err := once(s.dataDir, c.load); err != nil {
			return clients, err
		}
		if !s.foreign { // rows leave things behind
			loaded := s.dataDir
			s.dataDir = filepath.Join(b.dir, fmt.Sprintf("%s-%d", filepath.Base(loaded), lines))
			if err := os.CopyFS(s.dataDir, os.DirFS(loaded)); err != nil {
				return clients, err
			}
		}
		if err := s.restart(ctx, "*", false); err != nil {
			return clients, err
		}
	}
	for _, c := range clients {
		err = errors.Join(err, c.awaitLines(ctx, logsIndex, lines), c.awaitQuiet(ctx))
	}
	return clients, err
}

func (c *featureClient) close() error {
	c.ctx = context.WithoutCancel(c.ctx)
	if c.foreign && c.halt != nil {
		_, _ = c.do("DELETE /_data_stream/scratch*") // there may be none
		_, _ = c.do("DELETE /scratch*")
	}
	return c.stop(c.ctx)
}

func (c *featureClient) load() error {
	if err := c.start(c.ctx); err != nil {
		return err
	}
	fill := func(index string, shards, lines int, action func(i int) string) error {
		g := newLogLines(lines)
		for err := c.create(c.ctx, index, shards); g.next < lines || err != nil; {
			if err != nil {
				return err
			}
			var body []byte
			for range min(bulkLines, lines-g.next) {
				body = append(g.appendNext(append(body, action(g.next)...)), '\n')
			}
			err = c.bulk(c.ctx, index, body)
		}
		return nil
	}
	withoutID := func(int) string { return createAction }
	err := errors.Join(fill(logsIndex, c.shards, c.lines, withoutID), fill("docs", c.shards, c.lines/5, func(i int) string {
		return fmt.Sprintf("{\"index\":{\"_id\":%q}}\n", []string{fmt.Sprint("d", i/2), "busy"}[i%2])
	}))
	for day := 0; day < c.days() && err == nil; day++ {
		err = fill(fmt.Sprintf("day-%03d", day), 1, 200, withoutID)
	}
	if err == nil && !c.foreign {
		err = errors.Join(c.register(), c.chronik("consume logs -n 1 --group readers"))
	}
	_, aliasErr := c.do("PUT /logs/_alias/all-logs")
	return errors.Join(err, aliasErr, c.awaitLines(c.ctx, logsIndex, c.lines), c.awaitIdle(c.ctx), c.stop(c.ctx))
}

// register adds the subjects, and those of the lines of flat.jsonl.
func (c *featureClient) register() error {
	var writers errgroup.Group
	writers.SetLimit(32)
	register := func(subject, kind, schema string) {
		writers.Go(func() error {
			body := fmt.Appendf(nil, `{"schemaType":%q,"schema":%q}`, kind, schema)
			return (&logServer{url: c.url}).post(c.ctx, "/registry/subjects/"+subject+"/versions", body)
		})
	}
	for i := range c.subjects() {
		register(fmt.Sprintf("s%d-value", i), "AVRO", fmt.Sprintf(`{"type":"record","name":"R%d","fields":[]}`, i))
	}
	for kind, schema := range flatSchemas() {
		register(strings.ToLower(kind), kind, schema)
	}
	return writers.Wait()
}

// expand replaces {n} by the number of the run, and {saved} by what prepare has left.
func (c *featureClient) expand(text string) string {
	return strings.NewReplacer("{n}", strconv.Itoa(c.number), "{saved}", c.saved).Replace(text)
}

// do sends a request that is written as a method, a path, and optionally a body. The response is valid until the next one.
func (c *featureClient) do(request string) ([]byte, error) {
	method, rest, _ := strings.Cut(c.expand(request), " ")
	path, body, _ := strings.Cut(rest, " ")
	return c.call(c.ctx, method, path, []byte(body))
}

// find is do for a search, whose result must be complete.
func (c *featureClient) find(request string) ([]byte, error) {
	text, err := c.do(request)
	if err == nil && !(bytes.Contains(text, []byte(`"timed_out":false`)) && bytes.Contains(text, []byte(`"failed":0`))) {
		err = fmt.Errorf("incomplete response: %.300s", text)
	}
	return text, err
}

// chronik runs a command, whose arguments have no spaces.
func (c *featureClient) chronik(args string) error {
	return c.command(c.binary, args+" --timeout 100s -b "+c.kafka+" --http "+c.url)
}

func (c *featureClient) command(program, args string) error {
	program, err := exec.LookPath(program)
	if err == nil {
		program, err = filepath.Abs(program)
	}
	if err != nil {
		return err
	}
	var complaints bytes.Buffer
	cmd := exec.CommandContext(c.ctx, program, strings.Fields(c.expand(args))...)
	cmd.Dir, cmd.Stderr = c.files, &complaints
	cmd.Env = []string{"HOME=" + c.files} // without the user's profiles
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w: %.500s", args, err, complaints.Bytes())
	}
	c.commands += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return nil
}

// within calls run with a deadline.
func (c *featureClient) within(timeout time.Duration, run func(*featureClient) error) error {
	outer := c.ctx
	ctx, cancel := context.WithTimeout(outer, timeout)
	defer cancel()
	c.ctx = ctx
	defer func() { c.ctx = outer }()
	return run(c)
}

// stringAfter returns the JSON string, without escapes, of the first member with a name.
func stringAfter(response []byte, name string) string {
	_, rest, _ := bytes.Cut(response, []byte(`"`+name+`":"`))
	value, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(value)
}
