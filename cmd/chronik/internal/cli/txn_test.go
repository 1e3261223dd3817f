package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/wire/record"
)

// TestTransactions has an operator find and abort an open transaction, and one that hangs.
func TestTransactions(t *testing.T) {
	dir := t.TempDir()
	flags, stop := nodeOn(t, dir)
	says := func(want, stdin string, args ...string) {
		t.Helper()
		if got := strings.Join(strings.Fields(ok(t, stdin, append(args, flags...)...)), " "); !strings.Contains(got+"$", want) {
			t.Fatalf("chronik %v says %q, want %q", args, got, want)
		}
	}
	says("", "", "topic", "create", "t", "--partitions", "1")
	stop()
	orphan := record.NewBuilder(record.Spec{Producer: &record.Producer{ID: 77777}, Transactional: true})
	if err := orphan.Add(&record.Record{Timestamp: time.Now().UnixMilli(), Value: []byte("orphan")}); err != nil {
		t.Fatal(err)
	}
	batch, _ := orphan.Build(nil)
	segment := filepath.Join(dir, "log", "t-0", "00000000000000000000.log")
	if err := os.WriteFile(segment, batch, 0o600); err != nil {
		t.Fatal(err)
	}
	flags, _ = nodeOn(t, dir)
	client, err := kgo.NewClient(kgo.SeedBrokers(flags[1]), kgo.TransactionalID("a/b"), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := client.ProduceSync(t.Context(), kgo.StringRecord("open")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	says("", "plain\n", "produce", "t")
	says("PARTITIONS - Hanging 77777", "", "txn", "list")
	says("3 t:0 a/b Ongoing", "", "txn", "list")
	says("HELD RECORDS t 0 1 2$", "", "txn", "describe", "a/b")
	says("Aborted", "", "txn", "abort", "--producer", "77777")
	says("Aborted", "", "txn", "abort", "a/b")
	if got := ok(t, "", append([]string{"consume", "t", "-f", "-n", "1"}, flags...)...); got != "plain\n" {
		t.Errorf("the first committed record is %q", got)
	}
	says("orphan open plain$", "", "consume", "t", "--uncommitted")
	if err := client.EndTransaction(t.Context(), kgo.TryCommit); err == nil {
		t.Error("the producer commits what the operator has aborted")
	}
	if r := command(t, "", append([]string{"txn", "abort", "a/b"}, flags...)...); r.code != 1 {
		t.Errorf("a second abort: %+v", r)
	}
	if dump := ok(t, "", "log", "dump", segment); strings.Count(dump, "transaction: abort") != 2 {
		t.Errorf("the segment: %s", dump)
	}
}
