package integration

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestExamples follows the README and then types the README of each example, all against one node. It does that again in the
// opposite order, so that each of them runs both before and after each other one. Those with Java take minutes: `make examples`.
func TestExamples(t *testing.T) {
	if isReference() {
		t.Skip("the examples are about chronik")
	}
	pages, err := filepath.Glob(filepath.Join(repoRoot, "examples", "*", "README.md"))
	if err != nil || len(pages) == 0 {
		t.Fatalf("no examples: %v", err)
	}
	prepared := unpacked(t)
	var examples []example
	for _, page := range pages {
		scratch := t.TempDir()
		t.Run("prepare "+filepath.Base(filepath.Dir(page)), func(t *testing.T) {
			examples = append(examples, prepared.prepareExample(t, page, scratch))
		})
	}
	if len(examples) == 0 {
		t.Fatal("no example was prepared")
	}
	for _, order := range []string{"after the README", "before the README in reverse"} {
		t.Run(order, func(t *testing.T) {
			home := unpacked(t)
			runs := []func(){func() {
				for _, b := range shellBlocks(t)[1:] {
					if !strings.Contains(b.text, "--bootstrap-expect") { // that block starts its own nodes
						home.enter(t, b)
					}
				}
			}}
			for _, e := range examples {
				runs = append(runs, func() { home.typeIn(t, e.freshDir(t), e.steps) })
			}
			if strings.HasSuffix(order, "reverse") {
				slices.Reverse(runs)
			}
			ownNetwork(t)
			node := home.start(t, "bin/chronik serve", "chronik ready")
			for _, run := range runs {
				run()
			}
			node.interrupt(t)
		})
	}
}

// example is ready to run without a network.
type example struct {
	dir     string
	inPlace bool // dir is in the repository
	steps   []block
}

// freshDir returns the example's directory without the files of an earlier run, such as the state of Kafka Streams.
func (e example) freshDir(t *testing.T) string {
	if e.inPlace {
		return e.dir
	}
	dir := t.TempDir()
	must(t, exec.CommandContext(t.Context(), "cp", "-a", e.dir+"/.", dir).Run())
	return dir
}

// prepareExample copies an example into the empty directory scratch, and downloads its dependencies.
func (c checkout) prepareExample(t *testing.T, page, scratch string) example {
	dir := filepath.Dir(page)
	if filepath.Base(dir) == "testcontainers" {
		t.Skip("needs a Docker engine: make testcontainers")
	}
	steps, commands := exampleSteps(t, page)
	if strings.Count(commands, "\n") > 10 {
		t.Errorf("more than ten commands:\n%s", commands)
	}
	if strings.Contains(commands, "mvn ") {
		testutil.SkipUnlessFull(t, "examples")
	}
	if !strings.HasPrefix(commands, "go test") { // it needs the surrounding module, and leaves no files
		must(t, os.CopyFS(scratch, os.DirFS(dir)))
		dir = scratch
	}
	if strings.Contains(commands, "go build") {
		for _, name := range []string{"go.mod", "go.sum"} {
			must(t, os.Symlink(filepath.Join(repoRoot, name), filepath.Join(dir, name)))
		}
	}
	for _, download := range regexp.MustCompile(`(?m)^.*(venv work|pip install|mvn ).*\n`).FindAllString(commands, -1) {
		c.typeIn(t, dir, []block{{text: download}}) // the second run finds everything cached
	}
	return example{dir, dir != scratch, steps}
}

// exampleSteps are the blocks of commands, one to a line, each with the text that the page shows below it.
func exampleSteps(t *testing.T, page string) (steps []block, commands string) {
	text, err := os.ReadFile(page)
	must(t, err)
	for _, found := range regexp.MustCompile("(?ms)^```(sh|text)\n(.*?)^```$").FindAllStringSubmatch(string(text), -1) {
		if found[1] == "sh" {
			steps, commands = append(steps, block{text: found[2]}), commands+found[2]
		} else {
			steps[len(steps)-1].prints = strings.TrimSpace(found[2])
		}
	}
	if len(steps) == 0 || steps[len(steps)-1].prints == "" {
		t.Fatalf("%s does not end with a result", page)
	}
	return steps, commands
}

// typeIn feeds steps to the standard input of a shell, so that a shell which one of them opens gets the rest.
func (c checkout) typeIn(t *testing.T, dir string, steps []block) {
	t.Helper()
	const done = "-- step is done --"
	var keys strings.Builder
	for _, step := range steps {
		for line := range strings.Lines(step.text) {
			keys.WriteString("set -e\n" + line)
		}
		keys.WriteString("echo " + done + "\n")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash")
	shell.Dir, shell.Stdin = dir, strings.NewReader(keys.String()+"wait\n")
	shell.Env = append(os.Environ(), "PATH="+filepath.Join(string(c), "bin")+":"+os.Getenv("PATH"), "PIP_DISABLE_PIP_VERSION_CHECK=1")
	shell.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID} // everything that it starts ends with it, including a database
	out, err := shell.CombinedOutput()
	printed := strings.Split(string(out), done)
	for i, step := range steps {
		if i == len(printed)-1 || !strings.Contains(printed[i], step.prints) {
			t.Fatalf("%v, want %q from\n%s\nIt printed\n%s", err, step.prints, step.text, tail(printed[i]))
		}
	}
	must(t, err)
}

// TestDemo checks that the first hit comes within ten seconds, that the suggested commands find something, and that no
// files are left.
func TestDemo(t *testing.T) {
	if isReference() {
		t.Skip("the demo is chronik's")
	}
	home, temporary := unpacked(t), t.TempDir()
	ownNetwork(t)
	began := time.Now()
	demo := home.start(t, "TMPDIR="+temporary+" bin/chronik demo", "Ctrl-C")
	printed := string(demo.printed(t))
	if took := time.Since(began); took > 10*time.Second || strings.Count(printed, "timeout at the bank") != 5 {
		t.Errorf("after %v:\n%s", took, printed)
	}
	hints := regexp.MustCompile(`(?m)^  (chronik|curl) .*\n`).FindAllString(printed, -1)
	for _, hint := range hints {
		home.typeIn(t, string(home), []block{{text: strings.Replace(hint, " --follow", "", 1), prints: "order-"}})
	}
	demo.interrupt(t)
	if left, err := os.ReadDir(temporary); len(hints) == 0 || len(left) > 0 || err != nil || !demo.ProcessState.Success() {
		t.Errorf("%d hints; it ends with %v and leaves %v (%v)", len(hints), demo.ProcessState, left, err)
	}
}
