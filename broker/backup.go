package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"

	"github.com/chronik-stream/chronik/httpapi"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/storage/backup"
	"github.com/chronik-stream/chronik/internal/storage/objstore"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/rights"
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

// webBackups serves the routes of backups, and writes each request for one to the audit log.
type webBackups struct {
	node *backup.Node
	log  *audit.Log
}

func (w webBackups) Status(ctx context.Context) (any, error) { return withStatus(w.node.Status(ctx)) }
func (w webBackups) Runs(ctx context.Context) (any, error)   { return withStatus(w.node.Runs(ctx)) }

func (w webBackups) Start(ctx context.Context, full bool) (any, error) {
	run, err := w.node.Start(ctx, full)
	e := audit.Entry{Act: "StartBackup", Resource: "cluster", Change: fmt.Sprint("full=", full), Outcome: "ok"}
	if who, ok := ctx.Value(callerKey{}).(*rights.Caller); ok {
		e.Principal, e.Address = who.Principal, who.Address
	}
	if err != nil {
		e.Outcome = fmt.Sprintf("%.500s", err)
	}
	w.log.Note(e)
	return withStatus(run, err)
}

func withStatus(result any, err error) (any, error) {
	if errors.Is(err, raftmeta.ErrLevelTooLow) {
		return nil, &httpapi.Refusal{Status: http.StatusConflict, Text: err.Error()}
	}
	return result, err
}
