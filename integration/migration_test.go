package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// The addresses on the migration page.
const (
	oldCluster = "127.0.0.1:19092"
	newCluster = "127.0.0.1:9092"
)

// TestMigrationPage runs the README's section about Kafka and then docs/migrate/migrating.md, while a producer writes
// transactions and a group reads them. The group must read each committed record once.
func TestMigrationPage(t *testing.T) {
	m := startMigration(t)
	m.run("bin/chronik topic create orders --partitions 3 -b "+oldCluster, "")
	stopProducer, stopConsumer := m.startProducer(oldCluster), m.startConsumer(oldCluster)
	m.awaitReads()

	trial := m.block("README.md", "--mirror-sources")
	if lines := strings.Count(trial, "\n"); lines > 4 {
		t.Errorf("the README needs %d commands to try a mirror, want at most 4", lines)
	}
	node := m.follow(trial, "chronik ready")
	m.run("until bin/chronik search orders status:paid | grep paid; do sleep 0.5; done", "paid")
	m.run("if bin/chronik search orders status:aborted | grep '{'; then exit 1; fi", "")
	node.interrupt(t)
	m.run("rm -r data", "")

	m.follow(m.block(migrationPage, "mirror add"), "chronik ready")
	m.run("until bin/chronik mirror status | grep copying; do sleep 0.5; done", "orders")
	stopConsumer()
	m.run(m.block(migrationPage, "mirror move-group"), "orders")
	stopConsumer = m.startConsumer(newCluster)
	m.awaitReads()
	stopProducer()
	m.run(m.block(migrationPage, "mirror promote"), "Promoted topic orders")
	stopProducer = m.startProducer(newCluster)
	m.awaitReads()
	stopProducer()
	m.run(`until (($(grep -c ^read consumed) >= $(wc -l <written) || SECONDS > 90)); do sleep 0.5; done`, "") // diff names what is missing
	stopConsumer()
	m.run(`all() { kcat -C -b `+newCluster+` -t orders -e -q -f "$1\n" | sort; }
		diff <(sort written) <(all %s)
		diff <(grep ^read consumed | sort) <(all 'read %p %o')
		if grep -v ^ok responses; then exit 1; fi`, "")
}

// TestMigrationWithMirrorMaker runs the page's last block: MirrorMaker 2 copies a topic and a group's offsets.
func TestMigrationWithMirrorMaker(t *testing.T) {
	testutil.SkipUnlessFull(t, "test-full")
	m := startMigration(t)
	const script = "#!/bin/sh\nexec java -Xmx512m -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=warn" +
		` -cp '.cache/integration/mirrormaker/*' org.apache.kafka.connect.mirror.MirrorMaker "$@"`
	must(t, os.WriteFile(filepath.Join(string(m.home), "bin", "connect-mirror-maker.sh"), []byte(script), 0o700))
	m.home.start(t, "make -o build run", "chronik ready")
	m.run(`printf 'first\nsecond\nthird\n' | kcat -P -b `+oldCluster+` -t legacy -p 0
		bin/kafka-console-consumer.sh --bootstrap-server `+oldCluster+` --topic legacy --from-beginning --group billing --max-messages 3`, "third")
	m.follow(m.block(migrationPage, "mm2.properties"), "")
	m.run(`until bin/chronik group describe billing --json | grep '"lag": 0'; do sleep 1; done`, "lag")
	m.run("bin/chronik consume legacy | paste -s", "first\tsecond\tthird")
}

const migrationPage = "docs/migrate/migrating.md"

// migration is a checkout in its own network, where Apache Kafka runs.
type migration struct {
	t    *testing.T
	home checkout
}

func startMigration(t *testing.T) migration {
	if isReference() {
		t.Skip("the page is about chronik")
	}
	m := migration{t, unpacked(t)}
	ownNetwork(t)
	m.home.start(t, filepath.Join(repoRoot, "integration", "reference.sh")+" serve --data-dir kafka --kafka-listen "+oldCluster+
		" --set group.initial.rebalance.delay.ms=0", "")
	m.run("until kcat -L -b "+oldCluster+" 2>/dev/null | grep 'broker 1'; do sleep 1; done", "")
	return m
}

func (m migration) run(text, prints string) {
	m.t.Helper()
	m.home.enter(m.t, block{"sh", text, prints})
	if m.t.Failed() {
		m.t.FailNow()
	}
}

// block returns the first shell block of a page that contains a word.
func (m migration) block(page, word string) string {
	text, err := os.ReadFile(filepath.Join(repoRoot, page))
	must(m.t, err)
	for _, found := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindAllStringSubmatch(string(text), -1) {
		if strings.Contains(found[1], word) {
			return found[1]
		}
	}
	m.t.Fatalf("no block of %s has %q", page, word)
	return ""
}

// follow runs a block, one of whose commands needs a terminal of its own.
func (m migration) follow(text, ready string) *firstTerminal {
	m.t.Helper()
	before, after, _ := strings.Cut(text, " # in a terminal of its own\n")
	last := strings.LastIndexByte(before, '\n') + 1
	m.run(before[:last], "")
	terminal := m.home.start(m.t, before[last:], ready)
	m.run(after, "")
	return terminal
}

// pipeInto runs a Python client. Its input is the output of a loop, which runs until stop is called.
func (m migration) pipeInto(client, first, loop string) (stop func()) {
	dir := m.t.TempDir()
	m.home.start(m.t, fmt.Sprintf(`{ %s; until [ -e %s/stop ]; do %s; sleep 0.1; done; } | .cache/integration/venv/bin/python %s/%s; touch %[2]s/done`,
		first, dir, loop, filepath.Join(repoRoot, "integration", "clients", "python"), client), "")
	return func() { m.run(fmt.Sprintf("touch %s/stop; until [ -e %[1]s/done ]; do sleep 0.1; done", dir), "") }
}

// startProducer commits and aborts in turn, and adds the committed values to the file "written".
func (m migration) startProducer(address string) (stop func()) {
	return m.pipeInto("transactor_confluent.py "+address+" shop >>responses", "echo init p", `
		order="{\"id\":\"$$-$((++n))\",\"status\":\"paid\"}"
		printf 'write p %s orders\ncommit p\nwrite p {"status":"aborted"} orders\nabort p\n' "$order"
		echo "$order" >>written`)
}

// startConsumer stores offsets explicitly, because the topic has transactions: see group_member.py.
func (m migration) startConsumer(address string) (stop func()) {
	return m.pipeInto("group_member.py "+address+" orders range billing explicit >>consumed", ":", ":")
}

// awaitReads waits until the consumer has read some more records.
func (m migration) awaitReads() {
	m.t.Helper()
	m.run(`touch consumed; want=$(($(wc -l <consumed) + 20)); until (($(wc -l <consumed) >= want)); do sleep 0.2; done`, "")
}
