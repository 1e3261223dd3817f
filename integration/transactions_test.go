package integration

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// transactingClient is a stock client that supports transactions.
type transactingClient struct {
	name     string
	start    startTransactor
	inGo     bool // needs nothing from setup.sh, and is fast
	oneTopic bool // a transaction can have only one topic, and no offsets
}

func transactingClients(t *testing.T) []transactingClient {
	java := kafkaVersion(t)
	return []transactingClient{
		{name: "franz-go", start: franzTransactor, inGo: true},
		{name: "sarama", start: saramaTransactor, inGo: true},
		{name: "confluent-kafka", start: pythonTransactor("transactor_confluent.py")},
		{name: "kcat", start: kcatTransactor, oneTopic: true},
		{name: "aiokafka", start: pythonTransactor("transactor_aiokafka.py")},
		{name: "kafkajs", start: processTransactor("node", "node/transactor.js")},
		{name: "Java 2.8", start: javaTransactor("2.8.*", "sasl.client.callback.handler.class=JaasPassword")},
		{name: "Java 3.9", start: javaTransactor("3.9.*", "")},
		{name: "Java " + java, start: javaTransactor(java, "")},
		{name: "Java " + java + " with the consumer protocol", start: javaTransactor(java, "group.protocol=consumer")},
	}
}

func TestTransactionsOnOneNode(t *testing.T) {
	b := startBroker(t)
	eachTransactingClient(t, testutil.Full(), func(t *testing.T, i int, c transactingClient) { playTransactions(t, i, c, b.kafka) })
}

// TestTransactionsOnThreeNodes uses replication factor 3 and ACLs. Each client bootstraps from one node.
func TestTransactionsOnThreeNodes(t *testing.T) {
	if isReference() {
		t.Skip("the reference is one broker")
	}
	addrs := startSecuredCluster(t, "default.replication.factor=3", "min.insync.replicas=2").Bootstrap()
	eachTransactingClient(t, !testing.Short(), func(t *testing.T, i int, c transactingClient) { playTransactions(t, i, c, addrs[i%len(addrs)]) })
}

// TestTransactionsInTwoTenants uses the same transactional ids, groups and topics in both tenants, and alternates their
// steps. If the tenants were not isolated, one would fence the other or end its transaction.
func TestTransactionsInTwoTenants(t *testing.T) {
	if isReference() {
		t.Skip("tenants are chronik's")
	}
	_, addrs := startTenants(t, "acme", "beta")
	eachTransactingClient(t, testutil.Full(), func(t *testing.T, i int, c transactingClient) { playTransactions(t, i, c, addrs...) })
}

// eachTransactingClient runs a subtest for all clients, or for those in Go.
func eachTransactingClient(t *testing.T, all bool, test func(*testing.T, int, transactingClient)) {
	for i, c := range transactingClients(t) {
		if all || c.inGo {
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				test(t, i, c)
			})
		}
	}
}

// play is one client at one address.
type play struct {
	*witness
	client  transactor
	id      string
	topics  []string    // that each write goes to
	copies  string      // the topic
	arrived *kgo.Client // reads the first of topics, committed or not
}

// playTransactions runs client i through all steps, each step at every address in turn.
func playTransactions(t *testing.T, i int, c transactingClient, addrs ...string) {
	steps := []func(*play){
		func(p *play) { p.do("init", "old"); p.write("old", "one") },
		func(p *play) { p.do("commit", "old"); p.write("old", "aborted") },
		func(p *play) { p.do("abort", "old"); p.write("old", "two") },
		func(p *play) { p.do("commit", "old"); p.write("old", "zombie") },
		func(p *play) { p.do("init", "new"); p.write("new", "three") },
		(*play).commitAsZombie,
		func(p *play) {
			p.do("commit", "new")
			p.expect("one two three", "one aborted two zombie three", p.topics...)
		},
	}
	id := fmt.Sprint("client-", i)
	topics := []string{id + "-a"}
	if !c.oneTopic {
		topics = append(topics, id+"-b", id+"-c")
		steps = append(steps, // a marker follows each record, so "two" is at offset 4
			func(p *play) { p.copy("1", -1) },
			func(p *play) { p.do("commit", "new"); p.at(1); p.copy("2", 1) },
			func(p *play) { p.do("abort", "new"); p.at(1); p.copy("1", 1) },
			func(p *play) { p.do("commit", "new"); p.at(5); p.expect("ONE TWO", "ONE TWO THREE TWO", p.copies) })
	}
	var plays []*play
	for _, addr := range addrs {
		plays = append(plays, newPlay(t, c.start, addr, id, topics...))
	}
	for _, step := range steps {
		for _, p := range plays {
			step(p)
		}
	}
}

func newPlay(t *testing.T, start startTransactor, addr, id string, topics ...string) *play {
	p := &play{witness: newWitness(t, addr, rowDeadline), id: id, topics: topics, copies: id + "-copies"}
	p.create(1, append([]string{p.copies}, topics...)...)
	p.client, p.arrived = start(p.ctx, t, addr, id), franzClient(t, addr, kgo.ConsumeTopics(topics[0]))
	return p
}

func (p *play) do(words ...string) string {
	p.t.Helper()
	said, err := p.client(words...)
	if err != nil {
		p.t.Fatalf("%v: %v", words, err)
	}
	return said
}

// write leaves a transaction open.
func (p *play) write(producer, value string) {
	p.t.Helper()
	p.do(append([]string{"write", producer, value}, p.topics...)...)
	sameValues(p.t, "written", takeValues(p.ctx, p.t, p.arrived, 1), []string{value})
	p.expectOpen()
}

func (p *play) expectOpen() {
	p.t.Helper()
	if _, unstable, err := p.ends(p.topics...); err != nil || unstable != int64(len(p.topics)) {
		p.t.Fatalf("%d offsets are not stable, want one in each of %v (%v)", unstable, p.topics, err)
	}
}

var saysFenced = regexp.MustCompile(`(?i)fenced|INVALID_PRODUCER_EPOCH|newer producer|Error code = 90$`) // sarama has no message for error code 90

// commitAsZombie commits with a fenced producer. That must fail and leave the new producer's transaction unchanged.
func (p *play) commitAsZombie() {
	if _, err := p.client("commit", "old"); err == nil || !saysFenced.MatchString(err.Error()) {
		p.t.Fatalf("the commit of a fenced producer: %v", err)
	}
	p.expectOpen()
}

// copy leaves a transaction open, so the group's committed offset does not change.
func (p *play) copy(count string, had int64) {
	p.t.Helper()
	p.do("copy", "new", p.topics[0], p.copies, count)
	p.at(had)
}

func (p *play) at(offset int64) {
	p.t.Helper()
	p.awaitOffset(p.id, p.topics[0], offset)
}

// expect checks the records: the witness reads all topics, and the client reads the first.
func (p *play) expect(committed, written string, topics ...string) {
	p.t.Helper()
	want := strings.Fields(committed)
	for _, topic := range topics {
		sameValues(p.t, "committed in "+topic, p.values(topic, readCommitted), want)
		sameValues(p.t, "written to "+topic, p.values(topic, readUncommitted), strings.Fields(written))
	}
	sameValues(p.t, "the client reads", strings.Fields(p.do("read", topics[0], fmt.Sprint(len(want)))), want)
}
