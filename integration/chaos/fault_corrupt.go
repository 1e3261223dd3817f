package chaos

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/corrupt"
)

// corruptionFaults are those of package corrupt. The node must repair itself, or stop with a remedy, which the fault then
// carries out.
func corruptionFaults() []FaultKind {
	return []FaultKind{{"corrupt file", corruptFile(false)}, {"corrupt file while running", corruptFile(true)}}
}

func corruptFile(running bool) drawFault {
	return func(ctx context.Context, w *World, rng *rand.Rand) (*Fault, error) {
		t, err := leaderOf(ctx, w, rng)
		if err != nil {
			return nil, err
		}
		var fault corrupt.Fault
		var applied error
		f := &Fault{Target: t.String()}
		f.apply = func(context.Context) error {
			if !running {
				if err := t.node.Kill(); err != nil {
					return err
				}
			}
			fault, err = drawCorruption(t.node, rng)
			if err != nil {
				return err
			}
			f.Target += ", " + fault.String()
			applied = fault.Apply(t.node.DataDir)
			if errors.Is(applied, corrupt.ErrGone) {
				return nil
			}
			return applied
		}
		f.bites = func(context.Context) error { return applied }
		f.heal = func(ctx context.Context) error { return restartCorrupt(ctx, t.node, fault) }
		return f, nil
	}
}

// drawCorruption chooses the kind of file first, or nearly all faults would hit segments.
func drawCorruption(n *fleet.Node, rng *rand.Rand) (corrupt.Fault, error) {
	faults, err := corrupt.Faults(n.DataDir)
	if err != nil {
		return corrupt.Fault{}, err
	}
	var kinds []string
	for _, f := range faults {
		kinds = append(kinds, f.Kind)
	}
	slices.Sort(kinds)
	kinds = slices.Compact(kinds)
	kind := kinds[rng.IntN(len(kinds))]
	faults = slices.DeleteFunc(faults, func(f corrupt.Fault) bool { return f.Kind != kind })
	return faults[rng.IntN(len(faults))], nil
}

func restartCorrupt(ctx context.Context, n *fleet.Node, fault corrupt.Fault) error {
	if n.Running() {
		if err := n.Kill(); err != nil {
			return err
		}
	}
	if fault.Kind == ".log" { // startup then reads all segments; a scrub would find the fault only after this round
		err := os.Remove(filepath.Join(n.DataDir, "log", "recovery-point-offset-checkpoint"))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if start(ctx, n) == nil {
		return nil
	}
	name := fault.File
	if strings.HasPrefix(name, "raft/snapshots") {
		name = filepath.Dir(name)
	}
	if said := n.LogTail(5); n.Running() || !strings.Contains(said, filepath.Base(name)) || !strings.Contains(said, "What to do: ") {
		return fmt.Errorf("node %d neither starts nor names %s and a remedy:\n%s", n.ID, name, said)
	}
	if err := n.Wipe(); err != nil {
		return err
	}
	return start(ctx, n)
}
