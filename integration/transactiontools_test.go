package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	wirerecord "github.com/chronik-stream/chronik/wire/record"
)

const (
	kafkaTransactions  = "org.apache.kafka.tools.TransactionsCommand"
	kafkaMessageCopier = "org.apache.kafka.tools.TransactionalMessageCopier"
)

// transactionTools are Kafka's tools, and a producer with the id "billing" for them to look at.
type transactionTools struct {
	*play
	box *toolbox
}

func TestTransactionTools(t *testing.T) {
	if testing.Short() || isReference() {
		t.Skip("needs a JVM, and Chronik's way to abort")
	}
	j := startJVM(t)
	at := func(t *testing.T, addr string) transactionTools {
		return transactionTools{newPlay(t, franzTransactor, addr, "billing", "invoices", "mails"), &toolbox{j: j, addr: addr}}
	}
	t.Run("one node", func(t *testing.T) { at(t, startBroker(t).kafka).operate() })
	t.Run("three nodes", func(t *testing.T) {
		at(t, startCluster(t, "default.replication.factor=3", "min.insync.replicas=2").Bootstrap()[1]).operate()
	})
	t.Run("files", func(t *testing.T) {
		b := startBroker(t, "log.segment.bytes=1048576")
		at(t, b.kafka).dump(b)
	})
	t.Run("hanging", func(t *testing.T) {
		b := startBroker(t)
		at(t, b.kafka).hang(b)
	})
}

// shows runs a tool, and matches what it prints, with single spaces between the words.
func (x transactionTools) shows(main, args, pattern string) {
	x.t.Helper()
	out, err := x.box.call(x.ctx, main, strings.Fields(args)...)
	must(x.t, err)
	if !regexp.MustCompile(pattern).MatchString(strings.Join(strings.Fields(out), " ")) {
		x.t.Fatalf("%s: no %s in\n%s", args, pattern, out)
	}
}

const findHanging, nothingHangs = "find-hanging --topic invoices --max-transaction-timeout 0", `Duration\(min\)$`

func (x transactionTools) operate() {
	x.shows(kafkaFeatures, "describe", `transaction.version SupportedMinVersion: 0 SupportedMaxVersion: 2 FinalizedVersionLevel: 2`)
	x.do("init", "p")
	x.write("p", "one")
	x.do("commit", "p")
	x.write("p", "aborted")
	x.shows(kafkaTransactions, "list", `State billing \d \d+ Ongoing$`)
	x.shows(kafkaTransactions, "describe --transactional-id billing", `billing \d+ 1 Ongoing \d+ \d+ \d+ (invoices-0,mails-0|mails-0,invoices-0)$`)
	x.shows(kafkaTransactions, "describe-producers --topic mails --partition 0", `StartOffset \d+ 1 \d+ 0 \d+ 2$`)
	x.shows(kafkaTransactions, findHanging, nothingHangs)
	x.shows(kafkaTransactions, "abort --topic mails --partition 0 --start-offset 2", `^$`)
	if _, err := x.client("commit", "p"); err == nil || !saysFenced.MatchString(err.Error()) {
		x.t.Fatalf("a commit after the operator's abort: %v", err)
	}
	x.expect("one", "one aborted", x.topics...)

	x.do("init", "p")
	x.write("p", "terminated")
	x.shows(kafkaTransactions, "forceTerminateTransaction --transactionalId billing", `^$`)
	x.expect("one", "one aborted terminated", x.topics...)
	x.copyWithAborts()
}

// copyWithAborts runs the copier of Kafka's own system tests.
func (x transactionTools) copyWithAborts() {
	x.create(1, "numbers")
	var want []string
	var records []*kgo.Record
	for i := range 300 {
		want, records = append(want, fmt.Sprint(i)), append(records, kgo.StringRecord(fmt.Sprint(i)))
	}
	must(x.t, franzClient(x.t, x.addr, kgo.DefaultProduceTopic("numbers")).ProduceSync(x.ctx, records...).FirstErr())
	_, err := x.box.j.run(x.ctx, kafkaMessageCopier, "", "--broker-list", x.addr, "--input-topic", "numbers", "--input-partition", "0",
		"--output-topic", x.copies, "--consumer-group", "copiers", "--transactional-id", "copier", "--transaction-size", "20", "--enable-random-aborts")
	must(x.t, err)
	sameValues(x.t, "copies", x.values(x.copies, readCommitted), want)
	x.shows(kafkaConsumerGroups, "--list", `^copiers$`)
	x.shows(kafkaConsumerGroups, "--describe --group copiers", `copiers numbers 0 300 300 0`)
}

// dump has kafka-dump-log read three commits, three aborts and an open transaction in several segments. It does so after
// a graceful shutdown, and after recovery from a kill.
func (x transactionTools) dump(b *broker) {
	cl := franzClient(x.t, x.addr, kgo.TransactionalID(x.id), kgo.TransactionTimeout(rowDeadline), kgo.DefaultProduceTopic("mails"),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	write := func() {
		must(x.t, cl.ProduceSync(x.ctx, kgo.SliceRecord(make([]byte, 200_000))).FirstErr()) // the last segment gets two or more, and so has indexes
	}
	must(x.t, cl.BeginTransaction())
	write()
	dir := b.partitionDir("mails", 0)
	for round := 1; round <= 2; round++ {
		for i := range 6 {
			must(x.t, cl.EndTransaction(x.ctx, i%2 == 0))
			must(x.t, cl.BeginTransaction())
			write()
		}
		if round == 2 {
			b.kill9(x.t)
			b.start(x.t)
		}
		b.stop(x.t)
		if got := dumpAll(x.ctx, x.t, x.box, dir); got != 12*round+1 {
			x.t.Errorf("%d records and markers, want %d", got, 12*round+1)
		}
		var aborted []string
		for first := 2; first < 12*round; first += 4 {
			aborted = append(aborted, fmt.Sprintf("firstOffset: %d lastOffset: %d lastStableOffset: %d", first, first+1, first+2))
		}
		sameValues(x.t, "markers", x.dumped(dir, "*.log", `COMMIT|ABORT`), slices.Repeat([]string{"COMMIT", "ABORT"}, 3*round))
		sameValues(x.t, "aborted", x.dumped(dir, "*.txnindex", `firstOffset.*`), aborted)
		sameValues(x.t, "open", x.dumped(dir, fmt.Sprintf("%020d.snapshot", 12*round+1), `currentTxnFirstOffset: \S+`),
			[]string{fmt.Sprintf("currentTxnFirstOffset: OptionalLong[%d]", 12*round)})
		b.start(x.t)
	}
}

// dumped returns the matches of a pattern in the dump of some files.
func (x transactionTools) dumped(dir, glob, pattern string) []string {
	files, err := filepath.Glob(filepath.Join(dir, glob))
	must(x.t, err)
	a, err := x.box.j.run(x.ctx, kafkaDumpLog, "", "--files", strings.Join(files, ","), "--deep-iteration")
	must(x.t, err)
	return regexp.MustCompile(pattern).FindAllString(a.Out, -1)
}

// hang writes a transactional batch that no coordinator knows of, as if the partition had lost the marker.
func (x transactionTools) hang(b *broker) {
	orphan := wirerecord.NewBuilder(wirerecord.Spec{Producer: &wirerecord.Producer{ID: 4711}, Transactional: true})
	must(x.t, orphan.Add(&wirerecord.Record{Timestamp: time.Now().UnixMilli(), Value: []byte("hangs")}))
	batch, err := orphan.Build(nil)
	must(x.t, err)
	b.stop(x.t)
	must(x.t, os.WriteFile(filepath.Join(b.partitionDir("invoices", 0), "00000000000000000000.log"), batch, 0o600))
	b.start(x.t)

	x.shows(kafkaTransactions, findHanging, `\(min\) invoices 0 4711 0 -1 0 \d+ \d+$`)
	x.shows(kafkaTransactions, "abort --topic invoices --partition 0 --start-offset 0", `^$`)
	x.shows(kafkaTransactions, findHanging, nothingHangs)
	sameValues(x.t, "committed", x.values("invoices", readCommitted), nil)
}
