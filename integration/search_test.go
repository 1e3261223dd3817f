package integration

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// shellStep is a command on a page, and the output that the page shows for it.
type shellStep struct{ command, output string }

// shellSteps reads the console blocks of a page. "$ " starts a command, and "> " continues it.
func shellSteps(t *testing.T, page string) (steps []shellStep) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repoRoot, page))
	if err != nil {
		t.Fatal(err)
	}
	for i, block := range strings.Split(string(text), "\n```console\n") {
		if i == 0 {
			continue
		}
		block, _, _ = strings.Cut(block, "```")
		for line := range strings.Lines(block) {
			if command, begins := strings.CutPrefix(line, "$ "); begins {
				steps = append(steps, shellStep{command: command})
				continue
			}
			last := &steps[len(steps)-1]
			if more, goesOn := strings.CutPrefix(line, "> "); goesOn && last.output == "" {
				last.command += more
			} else {
				last.output += line
			}
		}
	}
	return steps
}

var anyTime = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z`)

func TestSearchPage(t *testing.T)       { runSearchPage(t, "docs/search/search.md") }
func TestCurrentStatePage(t *testing.T) { runSearchPage(t, "docs/search/current-state.md") }

// runSearchPage checks that each command prints what the page shows, apart from the time of day.
func runSearchPage(t *testing.T, page string) {
	if isReference() {
		t.Skip("Kafka does not search")
	}
	b := startBroker(t)
	bin := t.TempDir()
	if err := os.Symlink(brokerBinary(t), filepath.Join(bin, "chronik")); err != nil {
		t.Fatal(err)
	}
	steps := shellSteps(t, page)
	if len(steps) < 10 {
		t.Fatalf("the page has %d commands", len(steps))
	}
	for _, step := range steps {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		cmd := exec.CommandContext(ctx, "bash", "-c", strings.ReplaceAll(step.command, "127.0.0.1:6092", b.http))
		cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "CHRONIK_BOOTSTRAP_SERVER="+b.kafka, "CHRONIK_HTTP=http://"+b.http)
		out, _ := cmd.CombinedOutput() // a failed command prints its error, as on the page
		cancel()
		want, got := anyTime.ReplaceAllString(step.output, "TIME"), anyTime.ReplaceAllString(string(out), "TIME")
		if diff := cmp.Diff(strings.TrimSpace(want), strings.TrimSpace(got)); diff != "" {
			t.Errorf("$ %s-page +now:\n%s", step.command, diff)
		}
	}
}

// TestSearchFollow tails a topic while its node is killed, and again while it shuts down. Each match must arrive exactly
// once.
func TestSearchFollow(t *testing.T) {
	if isReference() {
		t.Skip("Kafka does not search")
	}
	b := startBroker(t)
	produce := func(from, to int) {
		var lines strings.Builder
		for i := from; i < to; i++ {
			fmt.Fprintf(&lines, "match %d\nanother %d\n", i, i)
		}
		chronikCLI(t, lines.String(), "produce", "logs", "--bootstrap-server", b.kafka)
	}
	chronikCLI(t, "", "topic", "create", "logs", "--partitions", "3", "--config", "search.enable=true", "--bootstrap-server", b.kafka)
	produce(0, 10)

	ctx, end := context.WithTimeout(t.Context(), 2*time.Minute)
	defer end()
	tail := exec.CommandContext(ctx, brokerBinary(t), "search", "logs", "match", "--follow", "--http", "http://"+b.http)
	printed, err := tail.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := tail.Start(); err != nil {
		t.Fatal(err)
	}
	seen := map[string]int{}
	in := bufio.NewScanner(printed)
	await := func(matches int) {
		t.Helper()
		for len(seen) < matches && in.Scan() {
			if _, match, ok := strings.Cut(in.Text(), "match "); ok {
				seen[match]++
			}
		}
		if len(seen) != matches {
			t.Fatalf("%d of %d matches came", len(seen), matches)
		}
	}
	await(10)
	produce(10, 2000) // more than the tail fetches at once
	await(2000)
	b.kill9(t)
	b.start(t)
	produce(2000, 2010)
	await(2010)
	b.stop(t)
	b.start(t)
	produce(2010, 2020)
	await(2020)
	if err := tail.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	for in.Scan() {
		t.Errorf("and then: %s", in.Text())
	}
	if err := tail.Wait(); err != nil {
		t.Errorf("the tail ended with %v", err)
	}
	for match, times := range seen {
		if times != 1 {
			t.Errorf("match %s came %d times", match, times)
		}
	}
}
