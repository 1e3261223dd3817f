package raftmeta

import (
	"bytes"
	"fmt"
	"math"
	"testing"

	"pgregory.net/rapid"
)

func exampleTxnCommands() []Command {
	head := TxnRequest{7, "tenant", "id", Producer{1000, 3}, 99, 1234}
	return []Command{
		&InitTxn{head, 60_000},
		&EnrolTxn{head, []TopicPartition{{testID(4), 1}}, []string{"group"}},
		&EndTxn{head, true, true},
		&TendTxns{1234, []Chore{{AbortTxn, "tenant", "id", 99, 1200}}},
		&StageOffsets{CommitOffsets{7, "tenant", "group", "member", 3, []CommittedOffset{exampleOffset()}}, "id", Producer{1000, 3}, true},
	}
}

// txnStep builds the command that a word names, from the id's current producer. A word that starts with "old-" uses the
// previous producer.
func txnStep(im *Image, id, word string) Command {
	t := im.Transaction("", id)
	if t == nil {
		t = &Transaction{ID: id, Producer: NoProducer}
	}
	head := TxnRequest{CoordEpoch: firstOwner, ID: id, Producer: t.Producer}
	if len(word) > 4 && word[:4] == "old-" {
		word = word[4:]
		head.Producer.Epoch--
		if head.Producer.Epoch < 0 {
			head.Producer = Producer{t.Producer.ID - 1, math.MaxInt16 - 1}
		}
	}
	fresh := head
	fresh.Producer = NoProducer
	chore := func(act Act) Command { return &TendTxns{Chores: []Chore{t.Chore(act)}} }
	offsets := commitOf("simple", testID(1), int64(im.Index()+1))
	return map[string]Command{
		"new": &InitTxn{TxnRequest: fresh}, "init": &InitTxn{TxnRequest: head}, "enrol": &EnrolTxn{head, []TopicPartition{{testID(1), 0}}, nil},
		"commit1": &EndTxn{head, true, false}, "abort1": &EndTxn{head, false, false}, "commit2": &EndTxn{head, true, true}, "abort2": &EndTxn{head, false, true},
		"timeout": chore(AbortTxn), "marked": chore(CompleteTxn), "forget": chore(ForgetTxn),
		"stage": &StageOffsets{*offsets, id, head.Producer, true}, "plain": offsets,
	}[word]
}

func txnSteps(t *testing.T, im *Image, id string, words ...string) *Image {
	t.Helper()
	for _, word := range words {
		im = applyAll(t, im, txnStep(im, id, word))
	}
	return im
}

// TestTransactionTable sends each request in each state. The table has Kafka's error code, or the next state with a +
// for a new epoch. The same results apply when a producer id runs out of epochs.
func TestTransactionTable(t *testing.T) {
	states := [][]string{{"new"}, {"new", "enrol"}, {"enrol", "commit2"}, {"enrol", "commit2", "marked"}, {"enrol", "timeout", "marked"}}
	codes := map[error]string{ErrTxnState: "48", ErrUnknownProducer: "90", ErrTxnEnding: "51", ErrProducerFenced: "90", ErrNotEnrolled: "120"}
	for _, epoch := range []int16{0, math.MaxInt16 - 2, math.MaxInt16 - 1} {
		e := newEdit(txnSteps(t, worldForFuzzing(), "x", "new"))
		worn := *e.txn("", "x")
		worn.Producer.Epoch = epoch
		e.putTxn(&worn)
		origin := e.done()
		for word, row := range map[string][5]string{
			"new":         {"Empty+", "PrepareAbort+", "51", "Empty+", "Empty+"},
			"init":        {"Empty+", "PrepareAbort+", "51", "Empty+", "Empty+"},
			"old-init":    {"90", "90", "51", "CompleteCommit", "CompleteAbort"},
			"enrol":       {"Ongoing", "Ongoing", "51", "Ongoing", "Ongoing"},
			"old-enrol":   {"90", "90", "51", "90", "90"},
			"stage":       {"120", "Ongoing", "120", "120", "120"},
			"old-stage":   {"90", "90", "90", "90", "90"},
			"commit1":     {"48", "PrepareCommit", "51", "CompleteCommit", "48"},
			"abort1":      {"48", "PrepareAbort", "51", "48", "CompleteAbort"},
			"commit2":     {"48", "PrepareCommit+", "51", "48", "48"},
			"abort2":      {"CompleteAbort+", "PrepareAbort+", "51", "CompleteAbort+", "CompleteAbort+"},
			"old-commit2": {"90", "90", "51", "CompleteCommit", "90"},
			"old-abort2":  {"90", "90", "51", "48", "CompleteAbort"},
			"timeout":     {"Empty", "PrepareAbort+", "PrepareCommit", "CompleteCommit", "CompleteAbort"},
			"marked":      {"Empty", "Ongoing", "CompleteCommit", "CompleteCommit", "CompleteAbort"},
			"forget":      {"", "Ongoing", "PrepareCommit", "", ""},
		} {
			for i, want := range row {
				im := txnSteps(t, origin, "x", states[i]...)
				next, _, err := Apply(im, im.Index()+1, 1, txnStep(im, "x", word))
				before, after, got := im.Transaction("", "x"), next.Transaction("", "x"), codes[err]
				if err == nil && after != nil {
					got = after.State.String()
					if after.Producer != before.Producer {
						got += "+"
					}
					if after.Producer.Epoch == math.MaxInt16 || before.State == TxnOngoing && after.Marker.ID != before.Producer.ID {
						t.Errorf("epoch %d, %s after %v: %+v", epoch, word, states[i], after)
					}
				}
				if got != want {
					t.Errorf("epoch %d, %s after %v: %q (%v), want %q", epoch, word, states[i], got, err, want)
				}
			}
		}
	}
}

// TestTheOffsetSentLastCounts checks that, among committed offsets, the one sent last wins, in any commit order. Each
// offset equals the index at which it is sent. Every intermediate table must survive a snapshot, and a rejected command
// must not change it.
func TestTheOffsetSentLastCounts(t *testing.T) {
	words := []string{"stage", "enrol", "commit2", "marked", "stage", "enrol", "plain", "abort1", "timeout", "new", "forget", "old-stage"}
	origin := txnSteps(t, txnSteps(t, worldForFuzzing(), "x", "new", "enrol"), "xx", "new", "enrol")
	rapid.Check(t, func(t *rapid.T) {
		im, staged, want := origin, map[string]int64{}, int64(0)
		for range 30 {
			id, word := drawFrom(t, []string{"x", "xx"}), drawFrom(t, words)
			next, _, err := Apply(im, im.Index()+1, 1, txnStep(im, id, word))
			switch {
			case err != nil:
				if !bytes.Equal(next.appendState(nil), im.appendState(nil)) {
					t.Fatalf("%s was refused, and has changed the table", word)
				}
			case word == "stage":
				staged[id] = int64(next.Index())
			case word == "plain":
				want = int64(next.Index())
			case word == "commit2":
				want = max(want, staged[id])
			}
			if now := next.Transaction("", id); now == nil || now.State != TxnOngoing {
				delete(staged, id)
			}
			for _, im = range []*Image{snapshotAndBack(t, next), next} {
				o, _ := im.Offset("", "simple", testID(1), 0)
				if unstable := im.OffsetIsStaged("", "simple", testID(1), 0); o.Offset != want || unstable != (max(staged["x"], staged["xx"]) > want) {
					t.Fatalf("after %s of %s the offset is %d, unstable: %v; want %d, with %v staged", word, id, o.Offset, unstable, want, staged)
				}
			}
		}
	})
}

func TestLimitsOfTransactions(t *testing.T) {
	im := txnSteps(t, worldForFuzzing(), "x", "new", "enrol")
	many, large := txnStep(im, "x", "enrol").(*EnrolTxn), txnStep(im, "x", "stage").(*StageOffsets)
	for i := range maxTxnGroups + 1 {
		many.Groups = append(many.Groups, fmt.Sprint(i))
	}
	large.Offsets[0].Metadata = string(make([]byte, maxStagedBytes))
	im.txnCount = MaxTransactions
	for cmd, want := range map[Command]error{many: ErrTxnTooLarge, large: ErrTxnTooLarge, txnStep(im, "y", "new"): ErrTooManyTxns, txnStep(im, "x", "new"): nil} {
		if err := rejection(t, im, cmd); err != want {
			t.Errorf("%T: %v, want %v", cmd, err, want)
		}
	}
}

func TestTransactionsGoWithTheirTenant(t *testing.T) {
	im := applyAll(t, worldForFuzzing(), &InitTxn{TxnRequest: TxnRequest{CoordEpoch: firstOwner, Tenant: "acme", ID: "x", Producer: NoProducer}})
	acme, _ := im.Tenant("acme")
	im = applyAll(t, im, &PutTenant{Tenant{Name: "acme", State: TenantDeleting, Revision: acme.Revision}}, &RemoveTenant{"acme"}, &RemoveTenant{"acme"})
	if im.TransactionCount() != 0 || im.Transaction("acme", "x") != nil {
		t.Error("the id is still there")
	}
}

func TestStoredTransaction(t *testing.T) {
	var c coder
	txnFields(&c, &Transaction{
		"tenant", "id", TxnOngoing, Producer{1000, 3}, NoProducer, Producer{1000, 4}, 60_000, 99, 1200, 1234,
		[]TopicPartition{{testID(4), 1}}, []string{"group"}, []StagedOffset{{"group", 100, exampleOffset()}},
	})
	golden(t, "transaction.golden", fmt.Sprintf("%d %x\n", recordTransaction, c.buf))
}
