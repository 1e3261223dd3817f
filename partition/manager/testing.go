package manager

// These methods let tests of whole nodes pause between two steps. No product code calls them.

// Hold suspends reconciliation until release is called.
func (h *Host) Hold() (release func()) {
	h.reconciler.mu.Lock()
	return h.reconciler.mu.Unlock
}

// StopCopying stops a follower's replication while its broker keeps running.
func (h *Host) StopCopying(p *Partition) { h.fetchers.unassign(p.Replica) }
