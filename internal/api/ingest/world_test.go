package ingest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// world is a handler in front of real metadata, and of partitions in memory. It implements Producer and Metadata itself.
type world struct {
	throttled int // how often Throttle will ask for a retry
	*handler
	t     testing.TB
	img   *raftmeta.Image
	rules record.Rules
	ends  []dsl.PartitionOffset // of the last Await

	discard bool            // records are only counted
	failing map[int32]error // by partition

	mu   sync.Mutex // guards logs
	logs map[place][]record.Record
}

type place struct {
	topic     string
	partition int32
}

// newWorld takes broker configs, as names and values.
func newWorld(t testing.TB, configs ...string) *world {
	static := map[string]string{}
	for i := 0; i < len(configs); i += 2 {
		static[configs[i]] = configs[i+1]
	}
	w := &world{t: t, img: raftmeta.NewImage(), logs: map[place][]record.Record{}}
	w.rules = record.Rules{MaxMessageBytes: 1 << 20}
	for _, cmd := range []raftmeta.Command{
		&raftmeta.InitCluster{ClusterID: uuid.ID{1}},
		&raftmeta.RegisterBroker{ID: 1, Incarnation: uuid.ID{1}, Levels: raftmeta.SupportedLevels},
		&raftmeta.ActivateBroker{ID: 1, Epoch: 2}, &raftmeta.RaiseFeatureLevel{Level: raftmeta.SafeDefaultsLevel},
	} {
		if _, err := w.Propose(context.Background(), cmd); err != nil {
			t.Fatalf("%T: %v", cmd, err)
		}
	}
	configured, logger := liveconfig.New(1, static), slog.New(slog.DiscardHandler)
	w.handler = New(context.Background(), Options{
		Who:      func(*http.Request) (authz.Caller, error) { return authz.Caller{Principal: authz.Anonymous}, nil },
		Rights:   authz.New(authz.Options{Image: w.Image, Settings: configured, Now: time.Now, Logger: logger}),
		Producer: func(authz.Caller) Producer { return w },
		Await: func(_ context.Context, _ string, ends []dsl.PartitionOffset) error {
			w.ends = ends
			return nil
		},
		Existing: func(context.Context, authz.Caller, string, []string) (map[string]index.Existing, error) {
			return nil, errors.ErrUnsupported // package broker tests what a search adds
		},
		Spread: func(context.Context) {},
		Meta:   w, Isolated: func() bool { return false }, Settings: configured, Memory: budget.NewPool("memory", 1<<30),
		Tasks: new(tasks.Group), Working: new(tasks.Group), Now: time.Now, Logger: logger,
	}).(*handler)
	return w
}

func (w *world) Image() *raftmeta.Image        { return w.img }
func (w *world) CatchUp(context.Context) error { return nil }

func (w *world) Propose(_ context.Context, cmd raftmeta.Command) (raftmeta.Result, error) {
	img, result, err := raftmeta.Apply(w.img, w.img.Index()+1, 1, cmd)
	if err == nil {
		w.img = img
	}
	return result, err
}

func (w *world) Throttle(context.Context) time.Duration {
	if w.throttled == 0 {
		return 0
	}
	w.throttled--
	return time.Millisecond
}
func (w *world) Charge(int, time.Duration)          {}
func (w *world) MayCreate(string) error             { return nil }
func (w *world) Rules(*raftmeta.Topic) record.Rules { return w.rules }

func (w *world) Topic(_ context.Context, name string) (*raftmeta.Topic, error) {
	if t, ok := w.img.Topic("", name); ok {
		return t, nil
	}
	return nil, kerr.UnknownTopicOrPartition
}

func (w *world) CreateTopic(ctx context.Context, t admin.NewTopic) (*raftmeta.Topic, error) {
	if _, exists := w.img.Topic("", t.Name); exists {
		return nil, kerr.TopicAlreadyExists
	}
	cmd := &raftmeta.CreateTopic{Name: t.Name, Config: map[string]string{}}
	cmd.ID, _ = uuid.New(nil)
	for range max(t.Partitions, 1) {
		cmd.Assignments = append(cmd.Assignments, []int32{1})
	}
	for name, value := range t.Config {
		cmd.Config[name] = *value
	}
	result, err := w.Propose(ctx, cmd)
	return result.Topic, err
}

func (w *world) FollowPolicy(context.Context, string) error { return nil } // package broker tests the real one

func (w *world) FixIDPartitions(_ context.Context, t *raftmeta.Topic) (int, error) {
	return len(t.Partitions), nil
}

func (w *world) DeleteTopic(ctx context.Context, name string) error {
	t, err := w.Topic(ctx, name)
	if err == nil {
		_, err = w.Propose(ctx, &raftmeta.DeleteTopic{ID: t.ID})
	}
	return err
}

func (w *world) SetTopicConfigs(ctx context.Context, name string, configs, _ map[string]string) error {
	t, err := w.Topic(ctx, name)
	for key, value := range configs {
		_, err = w.Propose(ctx, &raftmeta.SetTopicConfig{ID: t.ID, Change: raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{{Key: key, Value: value}}}})
	}
	return err
}

func (w *world) Produce(_ context.Context, t *raftmeta.Topic, partition int32, batches [][]byte) ([]int64, []error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	at, bases, errs := place{t.Name, partition}, make([]int64, len(batches)), make([]error, len(batches))
	for i, batch := range batches {
		bases[i], errs[i] = int64(len(w.logs[at])), w.failing[partition]
		if len(batch) > w.rules.MaxMessageBytes {
			errs[i] = kerr.MessageTooLarge
		}
		if errs[i] == nil && !w.discard {
			w.logs[at] = append(w.logs[at], w.recordsOf(batch)...)
		}
	}
	return bases, errs
}

func (w *world) recordsOf(batch record.Batch) (all []record.Record) {
	err := batch.Each(record.Limits{}, func(r *record.Record) error {
		all = append(all, record.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)})
		return nil
	})
	if err != nil {
		w.t.Error(err)
	}
	return all
}

// values returns those of a partition.
func (w *world) values(topic string, partition int32) (all []string) {
	for _, r := range w.logs[place{topic, partition}] {
		all = append(all, string(r.Value))
	}
	return all
}

// do sends a request such as "POST /_bulk", with headers as names and values.
func (w *world) do(request, body string, headers ...string) *httptest.ResponseRecorder {
	w.t.Helper()
	method, url, _ := strings.Cut(request, " ")
	r, response := httptest.NewRequest(method, url, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", jsonMedia)
	r.Header.Set("User-Agent", "test")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w.ServeHTTP(response, r)
	if held := w.Memory.Used(); held != 0 {
		w.t.Errorf("%s: %d bytes stay reserved", request, held)
	}
	return response
}

// expect checks the status of a request, and that its response contains some text.
func (w *world) expect(request, body string, status int, part string, headers ...string) *httptest.ResponseRecorder {
	w.t.Helper()
	response := w.do(request, body, headers...)
	if response.Code != status || !strings.Contains(response.Body.String(), part) {
		w.t.Errorf("%s %.200s: %d %.500s, want %d with %s", request, body, response.Code, response.Body, status, part)
	}
	return response
}

type result struct {
	ID     string `json:"_id"`
	Status int
	Error  struct{ Reason string }
}

// send posts lines to _bulk, and returns the results of the items.
func (w *world) send(path string, lines ...string) (results []result) {
	w.t.Helper()
	response := w.do("POST "+path, strings.Join(lines, "\n")+"\n")
	var parsed struct {
		Errors bool
		Items  []map[string]result
	}
	if err := json.Unmarshal(response.Body.Bytes(), &parsed); err != nil || response.Code != http.StatusOK {
		w.t.Fatalf("status %d, %v: %.500s", response.Code, err, response.Body)
	}
	failed := false
	for _, item := range parsed.Items {
		for _, r := range item {
			results, failed = append(results, r), failed || r.Status != http.StatusCreated
		}
	}
	if failed != parsed.Errors {
		w.t.Errorf("errors is %v: %.500s", parsed.Errors, response.Body)
	}
	return results
}
