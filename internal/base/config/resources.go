package config

// These broker resources hold state of the cluster instead of configs. Clients cannot alter them, because their names are
// not broker ids, and earlier releases store and ignore them.
const (
	// PendingBootstrap lists the founders of a new cluster until all of them have registered.
	PendingBootstrap = "bootstrap.pending"
	// FullDisks has a key for the id of each broker that rejects producers for lack of space.
	FullDisks = "disks.full"
)
