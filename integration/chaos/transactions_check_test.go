package chaos

import (
	"slices"
	"testing"
)

// TestCheckOfTransactionsSeesEveryFault covers I49.
func TestCheckOfTransactionsSeesEveryFault(t *testing.T) {
	at := func(topic string, offset int64) txnPlace { return txnPlace{Partition{Topic: topic}, offset} }
	for name, c := range map[string]struct {
		want  string
		spoil func(b *txnBook, final txnReads)
	}{
		"nothing":                  {"", func(*txnBook, txnReads) {}},
		"a commit is lost":         {"I38", func(b *txnBook, _ txnReads) { b.settle(2, Acked) }},
		"an abort is read":         {"I38", func(b *txnBook, _ txnReads) { b.settle(0, Refused) }},
		"an abort was read":        {"I38", func(b *txnBook, _ txnReads) { b.seen[at("in", -1)] = "1/0" }},
		"a commit was passed over": {"I38", func(b *txnBook, _ txnReads) { b.seen[at("in", 1)] = "0/1" }},
		"torn":                     {"I38", func(_ *txnBook, final txnReads) { final[at("in", 5)], final[at("out", 5)] = "2/1", "2/1" }},
		"a copy is missing":        {"I45", func(_ *txnBook, final txnReads) { delete(final, at("out", 1)) }},
		"a copy is doubled":        {"I45", func(_ *txnBook, final txnReads) { final[at("out", 2)] = "0/1" }},
		"stuck":                    {"I40", func(b *txnBook, _ txnReads) { b.heldAt(Partition{}, 7, 1) }},
	} {
		b := newTxnBook()
		for _, outcome := range []Outcome{Acked, Refused, Unknown} {
			b.settle(b.begin(2), outcome)
		}
		b.heldAt(Partition{}, 7, stableWithin)
		final := txnReads{at("in", 0): "0/0", at("in", 1): "0/1", at("out", 0): "0/0", at("out", 1): "0/1"}
		c.spoil(b, final)
		found := b.check("in", "out", final)
		if (len(found) == 0) != (c.want == "") || slices.ContainsFunc(found, func(v Violation) bool { return v.Invariant != c.want }) {
			t.Errorf("%s: want %q, found %v", name, c.want, found)
		}
	}
}
