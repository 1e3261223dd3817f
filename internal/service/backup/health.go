package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/cluster/storeowner"
	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/partition/tier"
)

const (
	// A backup is stale after staleIntervals, once the controller has tried to make one for staleAfter.
	staleIntervals = 3
	staleAfter     = 10 * time.Second
	healthWait     = time.Second
)

// Health returns what is wrong with backups and tiered storage, from all nodes that respond.
func (n *Node) Health() finding.Stores {
	all := n.ownHealth()
	if n.interval() > 0 || n.usesBackups() || n.o.Tier.InUse() || n.o.Store.IsClaimed() || len(n.o.Host.Tiered()) > 0 {
		ctx, cancel := context.WithTimeout(context.Background(), healthWait)
		defer cancel()
		fanout.Collect(ctx, n.peers(), func(_ int32, theirs finding.Stores) { all.Merge(theirs) })
	}
	all.Problem(finding.ObjectsMissing, tier.LossProblem(n.o.Meta.Image()))
	if damage := n.damage(); damage != "" {
		all.Problem(finding.BackupDamaged, "the newest backup is damaged: "+damage)
	}
	return all
}

func (n *Node) ownHealth() (h finding.Stores) {
	n.mu.Lock()
	for _, text := range n.leftovers {
		h.Warn("", text)
	}
	n.mu.Unlock()
	h.Problem(finding.TieringStalled, n.o.Tier.Stall())
	if !n.isController() {
		return h
	}
	for _, store := range n.stores() {
		if err := store.Problem(); err != nil {
			h.Problem(finding.StoreNotOwned, err.Error())
		} else if _, err := store.Standing(); err != nil {
			h.Warn(finding.StoreNotOwned, err.Error())
		}
	}
	h.Problem(finding.BackupStale, n.staleness())
	if v := n.verification(); v.Error != "" {
		h.Warn("", "the verification of the object store does not get further: "+v.Error)
	}
	return h
}

func (n *Node) stores() []*storeowner.Guard {
	return slices.Compact([]*storeowner.Guard{n.o.Tiered, n.o.Store})
}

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
