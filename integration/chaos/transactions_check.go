package chaos

import (
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// stableWithin is how long a transaction may block consumers (I40).
const stableWithin = txnTimeout + 10*time.Second

// txnBook records the intent of the transactional writers, and what readers saw during the faults.
type txnBook struct {
	mu   sync.Mutex // guards the fields below
	txns []bookedTxn
	seen txnReads
	held map[txnPlace]time.Duration // by last stable offset
}

// bookedTxn is Refused unless its writer has asked for the commit, and Acked once that has succeeded.
type bookedTxn struct {
	records int
	outcome Outcome
}

type txnPlace struct {
	Partition
	offset int64
}

// txnReads holds the values that a read_committed consumer received.
type txnReads map[txnPlace]string

func txnValue(number, record int) string { return fmt.Sprint(number, "/", record) }

func (reads txnReads) add(r *kgo.Record) {
	if !r.Attrs.IsControl() {
		reads[txnPlace{Partition{r.Topic, r.Partition}, r.Offset}] = string(r.Value)
	}
}

// values counts the occurrences of each value in a topic.
func (reads txnReads) values(topic string) map[string]int {
	counts := map[string]int{}
	for at, value := range reads {
		if at.Topic == topic {
			counts[value]++
		}
	}
	return counts
}

func newTxnBook() *txnBook { return &txnBook{seen: txnReads{}, held: map[txnPlace]time.Duration{}} }

func (b *txnBook) begin(records int) (number int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.txns = append(b.txns, bookedTxn{records, Refused})
	return len(b.txns) - 1
}

func (b *txnBook) settle(number int, outcome Outcome) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.txns[number].outcome = outcome
}

func (b *txnBook) saw(r *kgo.Record) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.seen.add(r)
}

func (b *txnBook) heldAt(p Partition, stable int64, more time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.held[txnPlace{p, stable}] += more
}

// check compares the book, which is no longer being written, with the final contents of the topics.
func (b *txnBook) check(source, copied string, final txnReads) (found []Violation) {
	report := func(invariant string, p Partition, format string, args ...any) {
		found = append(found, Violation{Invariant: invariant, Partition: p, Text: fmt.Sprintf(format, args...)})
	}
	written, copies := final.values(source), final.values(copied)
	for number, t := range b.txns {
		want := 0
		if t.outcome == Acked || t.outcome == Unknown && written[txnValue(number, 0)] > 0 {
			want = 1
		}
		for i := range t.records {
			value := txnValue(number, i)
			if written[value] != want {
				report("I38", Partition{Topic: source}, "record %s of a transaction of %d (%v) is read %d times, not %d", value, t.records, t.outcome, written[value], want)
			}
			if copies[value] != written[value] {
				report("I45", Partition{Topic: copied}, "record %s is read %d times, its copy %d times", value, written[value], copies[value])
			}
		}
	}
	reached := map[Partition]int64{}
	for at, value := range b.seen {
		reached[at.Partition] = max(reached[at.Partition], at.offset)
		if final[at] != value {
			report("I38", at.Partition, "a reader was given %s at offset %d, where in the end %q is committed", value, at.offset, final[at])
		}
	}
	for at, value := range final {
		if _, seen := b.seen[at]; !seen && at.offset < reached[at.Partition] {
			report("I38", at.Partition, "a reader was led past %s at offset %d, which is committed", value, at.offset)
		}
	}
	for at, held := range b.held {
		if held > stableWithin {
			report("I40", at.Partition, "the last stable offset stayed at %d for %v", at.offset, held)
		}
	}
	return capped(found)
}
