package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// lossFaults delete part of a data directory while its node is down. The node must detect that it may lack acknowledged
// records, and get them from the others (I16).
func lossFaults() []FaultKind {
	return []FaultKind{
		{"part of a disk lost", lostPart},
		{"kill -9 all and one disk lost", killAllBut(loseDisk)},
		{"kill -9 all and older logs back", olderLogs},
		{"kill -9 all and one disk truncated", truncatedDisk},
	}
}

// loss deletes something from a stopped node, and returns a description.
type loss func(w *World, n *fleet.Node, rng *rand.Rand) (what string, err error)

// losePart deletes a partition's directory, one of its segments, or the checkpoints.
func losePart(w *World, n *fleet.Node, rng *rand.Rand) (string, error) {
	topic := w.Topics[rng.IntN(len(w.Topics))]
	p := Partition{topic.Name, rng.Int32N(topic.Partitions)}
	dir := n.PartitionDir(p.Topic, p.Index)
	switch rng.IntN(3) {
	case 0:
		return fmt.Sprintf("the directory of %v", p), os.RemoveAll(dir)
	case 1:
		segments, err := filepath.Glob(filepath.Join(dir, "*.log"))
		if err != nil || len(segments) == 0 {
			return "", fmt.Errorf("node %d has no segment of %v: %w", n.ID, p, err)
		}
		gone := segments[rng.IntN(len(segments))]
		return fmt.Sprintf("segment %s of %v", filepath.Base(gone), p), os.Remove(gone)
	}
	files, err := filepath.Glob(filepath.Join(n.DataDir, "log", "*-checkpoint"))
	for _, f := range files {
		err = errors.Join(err, os.Remove(f))
	}
	return fmt.Sprintf("%d checkpoints", len(files)), err
}

// loseDisk deletes all logs, the whole data directory, or part of it.
func loseDisk(w *World, n *fleet.Node, rng *rand.Rand) (string, error) {
	switch rng.IntN(3) {
	case 0:
		return "its logs", os.RemoveAll(filepath.Join(n.DataDir, "log"))
	case 1:
		return "its data directory", n.Wipe()
	}
	return losePart(w, n, rng)
}

// lostPart kills one node and deletes part of its data.
func lostPart(ctx context.Context, w *World, rng *rand.Rand) (*Fault, error) {
	t, err := anyNode(ctx, w, rng)
	if err != nil {
		return nil, err
	}
	f := &Fault{Target: t.String()}
	f.apply = func(context.Context) error {
		if err := t.node.Kill(); err != nil {
			return err
		}
		what, err := losePart(w, t.node, rng)
		f.Target += ", loses " + what
		return err
	}
	f.bites = func(context.Context) error { return isDown(t.node) }
	f.heal = func(ctx context.Context) error { return start(ctx, t.node) }
	return f, nil
}

// killAllBut kills all nodes at once, and deletes something from one of them.
func killAllBut(lose loss) drawFault {
	return func(ctx context.Context, w *World, rng *rand.Rand) (*Fault, error) {
		all, err := killAll(ctx, w, rng)
		if err != nil {
			return nil, err
		}
		t, err := leaderOf(ctx, w, rng) // it would lead again
		if err != nil {
			return nil, err
		}
		f := *all
		f.Target = t.String()
		f.apply = func(ctx context.Context) error {
			if err := all.apply(ctx); err != nil {
				return err
			}
			what, err := lose(w, t.node, rng)
			f.Target += ", loses " + what
			return err
		}
		return &f, nil
	}
}

// olderLogs kills all nodes at once, and restores one node's logs to their state at its previous kill.
func olderLogs(ctx context.Context, w *World, rng *rand.Rand) (*Fault, error) {
	f, err := killAllBut(func(_ *World, n *fleet.Node, _ *rand.Rand) (string, error) {
		w.logsCopied = true
		logs, copied := filepath.Join(n.DataDir, "log"), filepath.Join(n.DataDir, "older")
		return "its newest logs", errors.Join(os.RemoveAll(logs), os.Rename(copied, logs))
	})(ctx, w, rng)
	if err != nil {
		return nil, err
	}
	kill := f.apply
	f.apply = func(ctx context.Context) error {
		for _, n := range w.Fleet.Nodes() { // regardless of which node ends up as the leader
			if err := errors.Join(n.Kill(), copyLogs(n)); err != nil {
				return err
			}
			if err := errors.Join(start(ctx, n), w.AwaitWhole(ctx)); err != nil {
				return err
			}
		}
		return errors.Join(w.AwaitProgress(ctx), kill(ctx))
	}
	heal := f.heal
	f.heal = func(ctx context.Context) error {
		for _, n := range w.Fleet.Nodes() {
			if err := os.RemoveAll(filepath.Join(n.DataDir, "older")); err != nil {
				return err
			}
		}
		return heal(ctx)
	}
	f.proves = func(context.Context) error {
		for _, n := range w.Fleet.Nodes() {
			if strings.Contains(n.LogTail(2000), "it is an older copy") {
				return nil
			}
		}
		return errors.New("no node says that its logs are an older copy")
	}
	return f, nil
}

// truncatedDisk kills all nodes, and one disk loses what was written to its segments and its journal in the last moment.
// Its checkpoints are usually older than that, so the node cannot detect the loss (I50).
func truncatedDisk(ctx context.Context, w *World, rng *rand.Rand) (*Fault, error) {
	f, err := killAll(ctx, w, rng)
	if err != nil {
		return nil, err
	}
	t, _ := anyNode(ctx, w, rng)
	kill, lost := f.apply, int64(0)
	f.Target = t.String()
	f.apply = func(ctx context.Context) error {
		before := segmentSizes(w, t.node)
		if err := errors.Join(w.AwaitProgress(ctx), kill(ctx)); err != nil {
			return err
		}
		journal, err := filepath.Glob(filepath.Join(t.node.DataDir, "log", "commit-journal*"))
		for _, name := range journal {
			err = errors.Join(err, os.Remove(name))
		}
		for name, size := range segmentSizes(w, t.node) {
			lost += max(size-before[name], 0)
			err = errors.Join(err, os.Truncate(name, min(size, before[name])))
		}
		return err
	}
	f.proves = func(context.Context) error {
		if lost == 0 {
			return errors.New("no segment has lost a byte")
		}
		return nil
	}
	return f, nil
}

func segmentSizes(w *World, n *fleet.Node) map[string]int64 {
	sizes := map[string]int64{}
	for _, topic := range w.allTopics() {
		for _, p := range topic.partitions() {
			segments, _ := filepath.Glob(filepath.Join(n.PartitionDir(p.Topic, p.Index), "*.log"))
			for _, name := range segments {
				if info, err := os.Stat(name); err == nil {
					sizes[name] = info.Size()
				}
			}
		}
	}
	return sizes
}

func copyLogs(n *fleet.Node) error {
	to := filepath.Join(n.DataDir, "older")
	return errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(filepath.Join(n.DataDir, "log"))))
}

func isDown(n *fleet.Node) error {
	if n.Running() {
		return fmt.Errorf("node %d runs", n.ID)
	}
	return nil
}
