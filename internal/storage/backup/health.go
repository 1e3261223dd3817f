package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/fanout"
	"github.com/chronik-stream/chronik/internal/storage/owner"
	"github.com/chronik-stream/chronik/internal/storage/tier"
)

const (
	// A backup is stale after staleIntervals, once the controller has tried to make one for staleAfter.
	staleIntervals = 3
	staleAfter     = 10 * time.Second
	healthWait     = time.Second
)

// health is what one node has to report about backups and tiered storage.
type health struct{ Problems, Warnings []string }

// Health returns the problems and warnings about backups and tiered storage, from all nodes that respond.
func (n *Node) Health() (problems, warnings []string) {
	all := n.ownHealth()
	if n.interval() > 0 || n.usesBackups() || n.o.Tier.InUse() || n.o.Store.IsClaimed() || len(n.o.Host.Tiered()) > 0 {
		ctx, cancel := context.WithTimeout(context.Background(), healthWait)
		defer cancel()
		fanout.Collect(ctx, n.peers(), func(_ int32, h health) {
			all.Problems = append(all.Problems, h.Problems...)
			all.Warnings = append(all.Warnings, h.Warnings...)
		})
	}
	if loss := tier.LossProblem(n.o.Meta.Image()); loss != "" {
		all.Problems = append(all.Problems, loss)
	}
	if damage := n.damage(); damage != "" {
		all.Problems = append(all.Problems, "the newest backup is damaged: "+damage)
	}
	slices.Sort(all.Problems)
	slices.Sort(all.Warnings)
	return slices.Compact(all.Problems), slices.Compact(all.Warnings)
}

func (n *Node) ownHealth() (h health) {
	n.mu.Lock()
	h.Warnings = slices.Clone(n.leftovers)
	n.mu.Unlock()
	if stall := n.o.Tier.Stall(); stall != "" {
		h.Problems = append(h.Problems, stall)
	}
	if !n.isController() {
		return h
	}
	for _, store := range n.stores() {
		if err := store.Problem(); err != nil {
			h.Problems = append(h.Problems, err.Error())
		} else if _, err := store.Standing(); err != nil {
			h.Warnings = append(h.Warnings, err.Error())
		}
	}
	if stale := n.staleness(); stale != "" {
		h.Problems = append(h.Problems, stale)
	}
	if v := n.verification(); v.Error != "" {
		h.Warnings = append(h.Warnings, "the verification of the object store does not get further: "+v.Error)
	}
	return h
}

func (n *Node) stores() []*owner.Guard { return slices.Compact([]*owner.Guard{n.o.Tiered, n.o.Store}) }

func (n *Node) staleness() string {
	interval, since, now := n.interval(), n.lastComplete(), n.o.Now()
	n.mu.Lock()
	defer n.mu.Unlock()
	if since.IsZero() {
		since = n.dueSince
	}
	if interval <= 0 || n.dueSince.IsZero() || now.Sub(n.dueSince) < staleAfter || now.Sub(since) <= staleIntervals*interval {
		return ""
	}
	text := fmt.Sprintf("the backup is stale: none has been complete for %v", now.Sub(since).Round(time.Second))
	for _, r := range slices.Backward(n.runs) {
		if len(r.Problems) > 0 {
			return text + ": " + r.Problems[0]
		}
	}
	return text
}
