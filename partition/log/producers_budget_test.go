package log

import (
	"errors"
	"testing"

	"github.com/chronik-stream/chronik/internal/budget"
	"github.com/chronik-stream/chronik/wire/record"
)

func TestProducerStateHasABudget(t *testing.T) {
	w, _ := newTestWorld(t, testConfig())
	pool := budget.NewPool("producer_state_bytes", 8*producerBytes) // a tenant's share is 6
	w.options.ProducerMemory = pool
	restart := func() {
		t.Helper()
		must(t, w.d.Close())
		if pool.Used() != 0 {
			t.Fatalf("closed logs hold %d bytes", pool.Used())
		}
		must(t, w.open())
	}
	send := func(l *Log, id int64, sequence int32) error {
		_, err := l.Append(producedBatch(t, 0, record.Producer{ID: id, Sequence: sequence}, 1, false), AppendOptions{LeaderEpoch: 1})
		return err
	}
	restart()
	for id := range int64(6) {
		must(t, send(w.l, id, 0))
	}
	for _, when := range []string{"at the limit", "after a restart"} {
		if err := send(w.l, 6, 0); !errors.Is(err, ErrTooManyProducers) || w.l.EndOffset() != 6 {
			t.Fatalf("%s: %v, log end %d", when, err, w.l.EndOffset())
		}
		restart()
	}
	other := testIdent
	other.Tenant, other.TopicID[0] = "other", other.TopicID[0]+1
	others, err := w.d.Open(other, testConfig())
	must(t, err)
	must(t, send(others, 100, 0))

	w.now = w.now.Add(crowdedExpiration)
	must(t, send(w.l, 0, 1)) // a known producer goes on, and is the only one that is not idle
	must(t, w.d.retain())
	if got := w.l.Producers(); len(got) != 1 || got[0].ID != 0 {
		t.Errorf("the producers are %+v", got)
	}
	must(t, send(w.l, 6, 0))
}
