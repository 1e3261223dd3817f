package broker

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/cluster/storeowner"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/platform"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/internal/service/backup"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/raftmeta"
)

func (o *Options) defaultStore() string { return filepath.Join(o.DataDir, "objects") }

// openStores returns a nil second store unless backups have their own.
func (o *Options) openStores() (first, second objstore.Store, err error) {
	first, err = objstore.Open(cmp.Or(o.ObjectStore, o.defaultStore()))
	if err != nil || o.BackupStore == "" {
		return first, nil, wrap("object store", err)
	}
	second, err = objstore.Open(o.BackupStore)
	if err == nil && objstore.Same(first, second) {
		err = errors.New("it is the object store: give it another bucket or prefix, or leave it out")
	}
	return first, second, wrap("backup store", err)
}

// guardStores makes the guards through which tiered storage and backups use their stores.
func (b *Broker) guardStores() {
	o := storeowner.Options{
		Name: "store", Store: b.store, Private: b.options.ObjectStore == "", Meta: b.meta,
		LogID: b.logs.ID().String(), Origin: platform.OriginOf(b.options.DataDir), Remembered: slices.Contains(b.options.Kept, "object-store"),
		Controller: b.isController, HasData: b.hasData, Logger: b.logger,
		InUse:         func(img *raftmeta.Image) bool { return img.HasTiers() || backup.InUse(img) },
		FindLosses:    func(ctx context.Context) error { return b.tier.InspectAll(ctx) },
		SweepInterval: func() time.Duration { return b.settings.Resolved().Millis("remote.sweep.interval.ms") },
	}
	b.tierStore = storeowner.New(o)
	b.backupStore = b.tierStore
	if b.secondStore != nil {
		o.Name, o.Store, o.Private, o.HasData, o.InUse = "backup-store", b.secondStore, false, backup.HasData, backup.InUse
		o.BackupsOnly = true
		o.Remembered = slices.Contains(b.options.Kept, "backup-store")
		b.backupStore = storeowner.New(o)
	}
}

// hasData is storeowner.Options.HasData for --object-store. Tiered records identify it, or else the backups.
func (b *Broker) hasData(ctx context.Context, store objstore.Store, img *raftmeta.Image, wasHere bool) error {
	if img.HasTiers() || b.secondStore != nil {
		return tier.HasData(ctx, store, img, wasHere)
	}
	return backup.HasData(ctx, store, img, wasHere)
}

func (b *Broker) isController() bool {
	return b.cluster.Controller() == b.nodeID && b.health.Serving() == nil
}

// noteCopy keeps a copied data directory from writing to the stores of its original.
func (b *Broker) noteCopy(ctx context.Context) error {
	if !b.options.Copied {
		return nil
	}
	err := b.tierStore.NoteCopy(ctx)
	if err == nil && b.backupStore != b.tierStore {
		err = b.backupStore.NoteCopy(ctx)
	}
	return wrap("record that the data directory is a copy", err)
}

func (b *Broker) newAdmin() *admin.Service {
	return admin.New(admin.Options{
		NodeID: b.nodeID, Meta: b.meta, Settings: b.settings, Reconcile: b.host.CatchUp,
		LimitReached: b.quotas.Rejected, CheckStore: b.tier.CheckStore, IgnoreCase: b.logs.IgnoresCase(), Logger: b.logger,
	})
}

func (b *Broker) newBackups() *backup.Node {
	return backup.New(backup.Options{
		NodeID: b.nodeID, Store: b.backupStore, Tiered: b.tierStore, Meta: b.meta, Host: b.host, Logs: b.logs, Tier: b.tier,
		Settings: b.settings, Controller: b.cluster.Controller, Ready: b.health.Serving, Call: b.cluster.Call,
		Admin: b.newAdmin(), DefaultStore: b.options.defaultStore(), RestoreSource: b.options.Restore.From,
		TenantBytes: func(ctx context.Context, name string) int64 {
			for _, t := range b.tenants.Tenants(ctx) {
				if t.Name == name {
					return t.Usage[raftmeta.LimitStorageBytes]
				}
			}
			return 0
		},
		Memory: b.budget.Memory, Now: b.now, ClockAhead: b.clockExcess, Logger: b.logger, Registerer: b.options.Registry,
	})
}
