package schemas

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/twmb/franz-go/pkg/sr"
)

// call is a registration, or a lookup that got a definite response.
type call struct {
	register   bool
	id         int    // 0 if a registration failed; it may still take effect at any later time
	text       string // empty if a lookup got 40403
	start, end int64
}

// callLog records the calls of all clients.
type callLog struct {
	began time.Time

	mu    sync.Mutex
	calls []call
}

func (l *callLog) now() int64 { return int64(time.Since(l.began)) }

func (l *callLog) add(c call) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.calls = append(l.calls, c)
}

func (l *callLog) register(ctx context.Context, client *sr.Client, subject, text string) (int, error) {
	start := l.now()
	id, err := client.RegisterSchema(ctx, subject, sr.Schema{Schema: text}, -1, -1)
	l.add(call{true, id, text, start, l.now()})
	return id, err
}

func (l *callLog) lookUp(ctx context.Context, client *sr.Client, id int) (sr.Schema, error) {
	start := l.now()
	got, err := client.SchemaByID(ctx, id)
	if err == nil || isMissing(err) {
		l.add(call{false, id, got.Schema, start, l.now()})
	}
	return got, err
}

func isMissing(err error) bool {
	response, ok := errors.AsType[*sr.ResponseError](err)
	return ok && response.ErrorCode == 40403
}

// access reads or writes a cell that can be written once. There is a cell for the schema of each id, and one for the id
// of each schema.
type access struct {
	cell, value string
	write       bool
}

var writeOnce = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		cells := map[string][]porcupine.Operation{}
		for _, o := range history {
			cell := o.Input.(access).cell
			cells[cell] = append(cells[cell], o)
		}
		return slices.Collect(maps.Values(cells))
	},
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		a := input.(access)
		return state == a.value || a.write && state == "", a.value
	},
}

// operations gives a failed registration the id under which another call has seen its schema. If none has, the
// registration explains nothing and is left out.
func operations(calls []call) (all []porcupine.Operation) {
	ids := map[string]int{}
	for _, c := range calls {
		if c.id != 0 {
			ids[c.text] = c.id
		}
	}
	for _, c := range calls {
		if c.register && c.id == 0 {
			c.id, c.end = ids[c.text], math.MaxInt64
		}
		if c.id == 0 {
			continue
		}
		id := fmt.Sprint(c.id)
		all = append(all, porcupine.Operation{Input: access{id, c.text, c.register}, Call: c.start, Return: c.end})
		if c.text != "" {
			all = append(all, porcupine.Operation{Input: access{c.text, id, c.register}, Call: c.start, Return: c.end})
		}
	}
	return all
}

// check requires that the history is linearizable, and that changing one response makes the check fail.
func (l *callLog) check(t *testing.T) {
	verdict := func(calls []call) porcupine.CheckResult {
		return porcupine.CheckOperationsTimeout(writeOnce, operations(calls), time.Minute)
	}
	var failed, missing int
	var last call
	for _, c := range l.calls {
		switch {
		case c.register && c.id == 0:
			failed++
		case c.register:
			last = c
		case c.id != 0 && c.text == "":
			missing++
		}
	}
	t.Logf("Porcupine: %d calls, with %d failed registrations and %d lookups that got 404",
		len(l.calls), failed, missing)
	if result := verdict(l.calls); result != porcupine.Ok || failed == 0 || missing == 0 {
		t.Fatalf("the history is %s; it must be linearizable, and have both of these", result)
	}
	now := l.now()
	for name, wrong := range map[string]call{
		"a false 404":            {false, last.id, "", now, now},
		"two schemas for an id":  {true, last.id, "other", now, now},
		"two ids for one schema": {true, math.MaxInt32, last.text, now, now},
	} {
		if result := verdict(append(slices.Clip(l.calls), wrong)); result != porcupine.Illegal {
			t.Errorf("with %s, the history is %s", name, result)
		}
	}
}
