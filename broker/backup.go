package broker

import (
	"cmp"
	"path/filepath"

	"github.com/chronik-stream/chronik/internal/storage/backup"
	"github.com/chronik-stream/chronik/internal/storage/objstore"
)

func (o *Options) openStore() (objstore.Store, error) {
	store, err := objstore.Open(cmp.Or(o.ObjectStore, filepath.Join(o.DataDir, "objects")))
	return store, wrap("object store", err)
}

func (b *Broker) newBackups() *backup.Node {
	return backup.New(backup.Options{
		NodeID: b.nodeID, Store: b.store, Meta: b.meta, Host: b.host, Tier: b.tier, Settings: b.settings,
		Controller: b.cluster.Controller, Ready: b.health.Ready, Call: b.cluster.Call, Memory: b.budget.Memory,
		Now: b.now, Logger: b.logger, Registerer: b.options.Registry,
	})
}
