package schemaregistry

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/lograte"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/wire/serde"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// external implements serde.Registry with the registry at schema.registry.url. One goroutine makes the requests, while
// there are any. A schema that was found is cached as final, and a missing id is looked up again. One id that keeps
// failing must not hold up the others, so a failure counts for its id, and only several make an outage.
type external struct {
	life     context.Context
	o        *Options
	client   confluent.Client
	known    *cache[schemaid.Ref]
	failed   *cache[schemaid.Ref] // the errors of the Refs whose last lookup failed
	failures prometheus.Counter

	sentAt       time.Time // used only by the goroutine
	rejectionLog lograte.Gate

	mu      sync.Mutex // guards the fields below
	pending map[schemaid.Ref]*lookup
	running bool
	streak  int   // first lookups of Refs that have failed since the last success
	failure error // of the last of them
}

type lookup struct {
	urgent bool          // a caller waits for it
	retry  bool          // the last lookup of its Ref failed
	done   chan struct{} // closed when the fields below are set
	entry  serde.Entry
	err    error
}

const (
	requestPause     = time.Second / 20
	requestWait      = 5 * time.Second
	maxResponseBytes = 2 << 20
	maxPending       = 256
	missingFor       = time.Minute
	// failedFor is the pause before a failed lookup is repeated.
	failedFor = 2 * time.Second
	// outageStreak is the streak from which callers no longer wait, so that an outage does not hold up each of them.
	outageStreak   = 2
	maxFailedBytes = 1 << 20
)

func newExternal(life context.Context, o *Options, cacheBytes int64, failures prometheus.Counter) (*external, error) {
	do, err := confluent.Transport(o.Config.UserInfo, o.Config.CAFile)
	x := &external{
		life: life, o: o, known: newCache[schemaid.Ref](cacheBytes), failures: failures, pending: map[schemaid.Ref]*lookup{},
		failed: newCache[schemaid.Ref](maxFailedBytes),
	}
	x.client = confluent.Client{URL: o.Config.URL, Timeout: requestWait, MaxBytes: maxResponseBytes}
	x.client.Do = func(r *http.Request) (*http.Response, error) {
		if err := deadline.Sleep(r.Context(), requestPause-time.Since(x.sentAt)); err != nil {
			return nil, err
		}
		x.sentAt = time.Now()
		return do(r)
	}
	return x, err
}

func (x *external) State() schemaid.State {
	generation := uint64(confluent.SumOf(digest(x.o.Config.URL)))
	return schemaid.State{Active: true, Subjects: true, External: true, Generation: generation}
}

// Refresh has nothing to do: Find asks the registry itself.
func (x *external) Refresh(context.Context) error { return nil }

// cached returns an entry. If the entry is an old miss, it triggers a new lookup.
func (x *external) cached(ref schemaid.Ref) (_ serde.Entry, ok bool) {
	hit := x.known.get(ref)
	if hit == nil {
		return serde.Entry{}, false
	}
	if hit.Sum == schemaid.Missing && time.Since(hit.added) > missingFor {
		_, _ = x.begin(ref, false) // otherwise the next call does
	}
	return hit.Entry, true
}

func (x *external) isOld(ref schemaid.Ref) bool {
	hit := x.known.get(ref)
	return hit != nil && time.Since(hit.added) > missingFor
}

func (x *external) Peek(ref schemaid.Ref) (schemaid.Sum, bool) {
	e, ok := x.cached(ref)
	if !ok {
		_, _ = x.begin(ref, false) // otherwise the next call does
	}
	return e.Sum, ok
}

func (x *external) Find(ctx context.Context, ref schemaid.Ref) (serde.Entry, error) {
	old, ok := x.cached(ref)
	if ok && (ref != schemaid.OneContext || !x.isOld(ref)) { // the registry may have got a context since
		return old, nil
	}
	l, err := x.begin(ref, true)
	if err == nil {
		select {
		case <-l.done:
			err = l.err
			if err == nil {
				return l.entry, nil
			}
		case <-ctx.Done():
			err = errSlow // the lookup goes on
		}
	}
	if ok {
		return old, nil
	}
	return serde.Entry{}, fmt.Errorf("failed to get schema %s from schema.registry.url: %.300s", ref, err)
}

var (
	errSlow  = errors.New("no response yet; if the keys are binary numbers that only look like schema ids, set search.key.raw=true")
	errQueue = fmt.Errorf("more than %d lookups are waiting", maxPending)
)

// begin returns the lookup of a Ref. Those that no caller waits for get half of the queue.
func (x *external) begin(ref schemaid.Ref, urgent bool) (*lookup, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	l, last := x.pending[ref], x.failed.get(ref)
	urgent = urgent && last == nil
	switch {
	case last != nil && time.Since(last.added) < failedFor:
		return nil, last.Err
	case l != nil:
	case len(x.pending) >= maxPending || !urgent && len(x.pending) >= maxPending/2:
		return nil, errQueue
	case !x.running && !x.o.Tasks.Enter():
		return nil, errors.New("the node is stopping")
	default:
		l = &lookup{retry: last != nil, done: make(chan struct{})}
		x.pending[ref] = l
		if !x.running {
			x.running = true
			go x.run()
		}
	}
	l.urgent = l.urgent || urgent
	if last != nil {
		return nil, last.Err // until its lookup succeeds
	} else if x.streak >= outageStreak {
		return nil, x.failure // until any lookup succeeds
	}
	return l, nil
}

func (x *external) run() {
	defer x.o.Tasks.Leave()
	for ref, l := x.next(); l != nil; ref, l = x.next() {
		l.entry, l.err = x.fetch(ref)
		x.finish(ref, l)
	}
}

func (x *external) next() (ref schemaid.Ref, l *lookup) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for ref, l = range x.pending {
		if l.urgent {
			break
		}
	}
	x.running = l != nil
	return ref, l
}

// fetch returns an error only if trying again soon may help.
func (x *external) fetch(ref schemaid.Ref) (serde.Entry, error) {
	e, err := x.client.Fetch(x.life, ref)
	switch {
	case confluent.Is(err, confluent.TooLarge, confluent.InvalidSchema,
		confluent.SubjectNotFound, confluent.VersionNotFound):
		e = serde.Entry{Err: err} // missing, so it is asked for again
	case confluent.Rejection(err) != 0:
		e = x.rejected(ref, err)
	case err != nil:
		return e, err
	}
	x.known.put(ref, e)
	return e, nil
}

// rejected returns a missing schema with a reason, so that indexing goes on and the Ref is asked for again. The
// registry's message can name subjects, and is only for the log.
func (x *external) rejected(ref schemaid.Ref, err error) serde.Entry {
	status := confluent.Rejection(err)
	x.failures.Inc()
	if suppressed, ok := x.rejectionLog.Allow(time.Now(), missingFor); ok {
		x.o.Logger.Warn("the external schema registry rejected a lookup, so records are indexed undecoded; "+
			"check schema.registry.basic.auth.user.info and its permissions",
			"url", x.o.Config.URL, "schema", ref.String(), "status", status, "err", fmt.Sprintf("%.300s", err), "suppressed", suppressed)
	}
	return serde.Entry{Err: fmt.Errorf("schema.registry.url responded with %d %s", status, http.StatusText(status))}
}

// finish ends a lookup. In an outage it also fails the waiting ones: each would take as long to find out.
func (x *external) finish(ref schemaid.Ref, l *lookup) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.pending, ref)
	close(l.done)
	if l.err == nil {
		x.failed.remove(ref)
		x.streak = 0
		return
	}
	x.failed.put(ref, serde.Entry{Err: fmt.Errorf("%.300s", l.err)})
	if x.life.Err() == nil {
		x.failures.Inc()
		if x.streak == 0 && !l.retry {
			x.o.Logger.Warn("the external schema registry is not available",
				"url", x.o.Config.URL, "schema", ref.String(), "err", l.err)
		}
	}
	if !l.retry {
		x.streak, x.failure = x.streak+1, l.err
	}
	if !l.retry && x.streak >= outageStreak || x.life.Err() != nil {
		for ref, other := range x.pending {
			other.err = l.err
			delete(x.pending, ref)
			close(other.done)
		}
	}
}
