// Command soak runs three nodes under load and faults for a slice of time, adds the outages that clients saw to a
// ledger, and prints a summary of all slices of that commit. docs/internals/soak.md has the method.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/bench/host"
	"github.com/chronik-stream/chronik/integration/fleet"
)

func main() { host.Main("soak", run) }

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	f := flag.NewFlagSet("soak", flag.ContinueOnError)
	f.SetOutput(stderr)
	minutes := f.Int("minutes", 80, "length of this slice; 0 only prints what the ledger says")
	clusters := f.Int("clusters", 1, "how many clusters run at once; their hours add up")
	release := f.String("release", "", "tag or commit to run; default that of the last slice. Hours of one do not count for another")
	path := f.String("ledger", "docs/internals/soak.tsv", "where slices are kept; "+pageName+" beside it gets their statement")
	dir := f.String("dir", ".cache/soak", "where binary, data and logs stay from one slice to the next")
	if err := f.Parse(args); err != nil {
		return err
	}
	length := time.Duration(*minutes) * time.Minute
	if length != 0 && length < shortest {
		return fmt.Errorf("--minutes %d: it takes %v to see how nodes age", *minutes, shortest)
	}
	if *clusters < 1 {
		return fmt.Errorf("--clusters %d: must be at least 1", *clusters)
	}
	ledger, err := readLedger(*path)
	if err != nil {
		return err
	}
	commit, err := chooseCommit(ctx, *release, ledger)
	if err != nil {
		return err
	}
	var failed error
	if length > 0 {
		home := filepath.Join(*dir, commit)
		binary, err := build(ctx, commit, home)
		if err != nil {
			return err
		}
		earlier := ledger
		keep := func(s slice) error {
			return publish(*path, append(earlier, s))
		}
		failed = soakClusters(ctx, binary, home, length, &tally{commit: commit, keep: keep, parts: make([]slice, *clusters)}, stderr)
		ledger, err = readLedger(*path)
		if err != nil {
			return errors.Join(failed, err)
		}
	}
	_, err = fmt.Fprintln(stdout, weekOf(ledger, commit))
	return errors.Join(failed, err)
}

func chooseCommit(ctx context.Context, release string, ledger []slice) (string, error) {
	if release == "" && len(ledger) > 0 {
		return ledger[len(ledger)-1].commit, nil
	}
	out, err := exec.CommandContext(ctx, "git", "rev-parse", "--short=10", "--verify", "--end-of-options", release+"^{commit}").Output()
	if err != nil {
		return "", fmt.Errorf("--release %q: name a tag or a commit of this repository: %w", release, err)
	}
	return strings.TrimSpace(string(out)), nil
}

// build builds the binary of a commit, regardless of what is checked out.
func build(ctx context.Context, commit, home string) (string, error) {
	if os.Getenv("CHRONIK_BIN") != "" {
		return "", errors.New("unset CHRONIK_BIN: the ledger would credit its hours to another binary")
	}
	home, err := filepath.Abs(home)
	if err != nil {
		return "", err
	}
	source := filepath.Join(home, "source")
	defer os.RemoveAll(source)
	const unpack = `set -o pipefail; mkdir -p "$2" && git archive "$1" | tar -x -C "$2"`
	if out, err := exec.CommandContext(ctx, "bash", "-c", unpack, "unpack", commit, source).CombinedOutput(); err != nil {
		return "", fmt.Errorf("unpack %s: %w: %s", commit, err, out)
	}
	return fleet.Build(ctx, source, home)
}
