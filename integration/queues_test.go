package integration

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestQueuesPage runs the commands of docs/develop/queues.md in order, against the node of `make run`.
func TestQueuesPage(t *testing.T) {
	if isReference() {
		t.Skip("the page is about chronik")
	}
	text, err := os.ReadFile(filepath.Join(repoRoot, "docs", "develop", "queues.md"))
	must(t, err)
	home := unpacked(t)
	home.tool(t, "console-share-consumer", "org.apache.kafka.tools.consumer.ConsoleShareConsumer")
	ownNetwork(t)
	node := home.start(t, "make -o build run", "chronik ready")
	search := ""
	for _, found := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindAllStringSubmatch(string(text), -1) {
		job := regexp.MustCompile(`\{"job".*\}`).FindString(found[1]) // the consumer prints the job that the block produces
		home.enter(t, block{"sh", found[1], job})
		search += regexp.MustCompile(`(?m)^bin/chronik search .*$`).FindString(found[1])
	}
	if !strings.Contains(search, "dlq.jobs") {
		t.Fatal("the page does not search the dead letters")
	}
	home.enter(t, block{"sh", "until " + search + " | grep '\"job\"'; do sleep 0.2; done", "broken.png"})
	home.enter(t, block{"sh", "bin/chronik consume dlq.jobs | wc -l | sed 's/$/ letter/; s/^/only /'", "only 1 letter"})
	node.interrupt(t)
}
