package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/chronik-stream/chronik/integration/fleet"
)

func successionFaults() []FaultKind {
	return []FaultKind{
		{"two disks in a row", twoDisks},
	}
}

// twoDisks wipes one node, and then a second one as soon as an operator could proceed: when the first is ready and
// `chronik status --check` passes. The cluster must still have a controller.
func twoDisks(_ context.Context, w *World, rng *rand.Rand) (*Fault, error) {
	nodes := w.Fleet.Nodes()
	if len(nodes) < 3 {
		return nil, fmt.Errorf("%d nodes cannot spare one", len(nodes))
	}
	order := rng.Perm(len(nodes))
	first, second := nodes[order[0]], nodes[order[1]]
	lose := func(n *fleet.Node) error {
		if err := n.Kill(); err != nil {
			return err
		}
		return n.Wipe()
	}
	return &Fault{
		Target: fmt.Sprintf("node %d, then node %d", first.ID, second.ID),
		apply: func(ctx context.Context) error {
			if err := lose(first); err != nil {
				return err
			}
			if err := start(ctx, first); err != nil {
				return err
			}
			checked, cancel := context.WithTimeout(ctx, wholeDeadline)
			defer cancel()
			if err := fleet.Eventually(checked, func() error { return first.Check(checked) }); err != nil {
				return err
			}
			return lose(second)
		},
		bites: func(ctx context.Context) error {
			id, _, err := w.Fleet.Controller(ctx)
			if err == nil && id == second.ID {
				err = errNotNoticed
			}
			return err
		},
		heal: func(ctx context.Context) error { return start(ctx, second) },
	}, nil
}
