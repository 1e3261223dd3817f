package mirror

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// application is a pair of clients that moves from Kafka to Chronik.
type application struct {
	produce producer
	consume consumer
	level   isolation // of the consumer
	noGroup bool
}

func TestCutOverOfFranz(t *testing.T) {
	eachKafka(t, application{produce: franzProducer, consume: franzMember}.cutOver)
}

func TestCutOver(t *testing.T) {
	t.Parallel()
	confluent := transactor(python("transactor_confluent.py"))
	member := func(ctx context.Context, args ...string) *exec.Cmd {
		return python("group_member.py")(ctx, append(args, "", "explicit")...)
	}
	for name, app := range map[string]application{
		"own offsets":         {produce: franzProducer, consume: ownOffsets(), noGroup: true},
		"librdkafka classic":  {produce: confluent, consume: groupMember(member, "range"), level: committed},
		"librdkafka consumer": {produce: confluent, consume: groupMember(member, "consumer"), level: committed},
		"Java classic":        {produce: transactor(java("Transactor", "")), consume: groupMember(java("GroupMember"), "range")},
		"Java consumer":       {produce: transactor(java("Transactor", "")), consume: groupMember(java("GroupMember"), "consumer")},
	} {
		t.Run(name, func(t *testing.T) {
			if strings.HasPrefix(name, "Java") {
				onlyInFullRun(t)
			}
			t.Parallel()
			app.cutOver(newLab(t, newest))
		})
	}
}

// cutOver moves the consumer while the producer writes, and then the producer while the consumer reads.
func (app application) cutOver(l *lab) {
	var written, read journal
	l.create(l.name, copies)
	stopProducer := l.load(app.produce(l, l.kafka.cluster, l.name), "kafka", &written, l.Error)
	stopConsumer := app.consume(l, l.kafka.cluster, &read)
	l.awaitMore(&read)
	l.succeeds("add", l.name)
	if !app.noGroup {
		l.rejects("has members at the source", "move-group", l.name)
		l.rejects("group "+l.name+" has members at the source", "promote", l.name, "--yes")
	}

	stopConsumer()
	l.awaitMore(&written)
	if app.noGroup { // the mirror must have reached the consumer's offsets
		l.eventually(func() error {
			return differs("records that are not mirrored yet", 0, len(without(read.sorted(), positions(l.read(l.chronik.cluster, l.name, uncommitted)))))
		})
	} else {
		l.succeeds("move-group", l.name)
	}
	stopConsumer = app.consume(l, l.chronik.cluster, &read)
	l.awaitMore(&read)

	stopProducer()
	l.succeeds("promote", l.name, "--yes")
	l.awaitCopy(l.name)
	stopProducer = l.load(app.produce(l, l.chronik.cluster, l.name), "chronik", &written, l.Error)
	l.awaitMore(&written)
	stopProducer()

	l.eventually(func() error {
		return differs("committed values", written.sorted(), slices.Sorted(slices.Values(values(l.read(l.chronik.cluster, l.name, committed)))))
	})
	all := positions(l.read(l.chronik.cluster, l.name, app.level))
	l.eventually(func() error { return differs("unread records", 0, len(without(all, read.sorted()))) })
	stopConsumer()
	l.must(differs("consumed records", all, read.sorted()))
}

// positions lists "PARTITION OFFSET" of each record, sorted.
func positions(partitions []partition) (all []string) {
	for number, p := range partitions {
		for _, r := range p.Records {
			all = append(all, fmt.Sprint(number, r.Offset))
		}
	}
	slices.Sort(all)
	return all
}

func without(list, sorted []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool {
		_, found := slices.BinarySearch(sorted, s)
		return found
	})
}

// TestCutOverOfStreams kills a word count under load, and moves it with its internal topics. Each count of each word must
// then be there once: 1, 2, 3, …
func TestCutOverOfStreams(t *testing.T) {
	onlyInFullRun(t)
	t.Parallel()
	l := newLab(t, newest)
	l.create("lines", copies)
	l.create("counts", copies)
	var want journal
	counts := map[string]int{}
	write := func(c *cluster) (stop func()) {
		client := l.client(c, kgo.DefaultProduceTopic("lines"))
		return l.background(func(stopping context.Context) {
			for n := int32(0); stopping.Err() == nil; n++ {
				words := []string{"the", fmt.Sprint("a", n%7), fmt.Sprint("b", n%11)}
				if err := client.ProduceSync(l.ctx, &kgo.Record{Partition: n % copies, Value: []byte(strings.Join(words, " "))}).FirstErr(); err != nil {
					t.Error(err)
				}
				for _, word := range words {
					counts[word]++
					want.add(fmt.Sprint(word, " ", counts[word]))
				}
				time.Sleep(50 * time.Millisecond)
			}
		})
	}
	counted := func(c *cluster) []string { return slices.Sorted(slices.Values(values(l.read(c, "counts", committed)))) }
	const topics = "lines|counts|word-count-.*"

	stopWriting, app := write(l.kafka.cluster), java("WordCount")(l.ctx, l.kafka.addresses[0], t.TempDir())
	l.launch(app)
	l.eventually(func() error { return differs("counts at the source", 200, min(200, len(counted(l.kafka.cluster)))) })
	l.succeeds("add", topics)
	l.rejects("group word-count has members", "promote", topics, "--yes")
	l.must(app.Process.Kill())
	l.awaitMore(&want)
	stopWriting()

	l.succeeds("promote", topics, "--yes") // once Kafka has aborted the last transaction
	l.launch(java("WordCount")(l.ctx, l.chronik.addresses[0], t.TempDir()))
	stopWriting = write(l.chronik.cluster)
	l.awaitMore(&want)
	stopWriting()
	l.eventually(func() error { return differs("counts", want.sorted(), counted(l.chronik.cluster)) })
}
