// Package storeowner decides whether this cluster may write to an object store and delete from it. A copy of a data directory
// has the id of its original, and takes the original's newer objects for garbage. An empty mount point looks like a
// store that has lost everything. docs/internals/format/store.md has the protocol.
//
// # Invariants
//
//   - The metadata has a claim before the store does. So a claim that is newer than the metadata's is another cluster's.
//   - A cluster deletes only while the newest claim is its own, and only after a running owner has had time to object.
//   - A cluster that is not the owner becomes it only by Adopt.
//   - No key is written twice, and no write is conditional.
package storeowner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/platform"
	"github.com/chronik-stream/chronik/raftmeta"
)

// The keys of a Guard's resource.
const (
	keyStore      = "store"       // the random name that identifies the store
	keyLocation   = "location"    // the store's location when it was named
	keyClaim      = "claim"       // the newest that this cluster has made
	keyPlace      = "place"       // "ID:INODE" of the node that made it, or has knocked since: Options.LogID, and the inode of its Origin
	keyBirth      = "birth"       // the rest of that Origin; release 0.5 does not write it
	keyRole       = "role"        // empty for the owner
	keyReason     = "reason"      // remembered, or empty if another cluster has fenced this one
	keySeen       = "seen"        // the newest claim in the store when this cluster became a guest
	keyRolledBack = "rolled.back" // the last value of raftmeta.RolledBackKey that was acted on
)

// The roles of a cluster that is not the owner.
const (
	waiting = "waiting" // for the owner to respond to its knock. It neither writes nor deletes
	guest   = "guest"   // no owner has responded. It writes, and deletes nothing
	fenced  = "fenced"  // another cluster uses the store, or this one is a copy that only remembers it. It neither writes nor deletes
)

// remembered is the keyReason of a copy that was fenced because it only remembered the store.
const remembered = "remembered"

const (
	longestPeriod = 10 * time.Second
	// The owner renews its claim every renewAfter sweep intervals, so that an older disk snapshot can detect that it is
	// stale.
	renewAfter = 12
)

const adoptHint = "run `chronik cluster adopt-store`"

// The reasons for which a Guard rejects a request.
var (
	ErrWrongStore = errors.New("this is not the object store that the cluster has used")
	ErrNotOwner   = errors.New("this cluster does not own the object store")
	errWaiting    = fmt.Errorf("%w yet: it was recovered or copied, and first checks that the original has stopped", ErrNotOwner)
	errFenced     = fmt.Errorf("%w: another cluster with the same id uses it, so this one writes nothing to it. Stop the "+
		"cluster that is the copy, and %s on the other", ErrNotOwner, adoptHint)
	errRemembered = fmt.Errorf("%w: a copied or moved data directory that only remembers the store was started, so the cluster "+
		"writes nothing to it. Start a rehearsal with --unset object-store,backup-store. If the original is gone permanently, %s", ErrNotOwner, adoptHint)
	errGuest = fmt.Errorf("%w, because it was recovered, moved or copied, so it deletes no expired objects. If the original is "+
		"gone permanently, %s", ErrNotOwner, adoptHint)
)

// Options holds the dependencies of a Guard.
type Options struct {
	Name  string // of its resource in the metadata
	Store objstore.Store
	// Private means that the store is inside the data directory, so a copy of the directory has its own store.
	Private bool
	// BackupsOnly means that the store has no tiered topics, so replicas need not keep their segments while it is wrong.
	BackupsOnly bool
	// LogID and Origin identify this node's data directory. A copy has the same LogID. Both may be empty.
	LogID  string
	Origin platform.Origin
	// Remembered means that the node was started without the store's location, and has it from an earlier start.
	Remembered bool
	Meta       state.Metadata
	Controller func() bool                // this node is the controller, and ready
	InUse      func(*raftmeta.Image) bool // nothing is claimed before
	// HasData fails with objstore.ErrNotFound if the store lacks the objects that the metadata refers to. It identifies a
	// store that has no name yet, or has lost it. wasHere means that the store at this location had the name. If HasData
	// is nil, any store is accepted.
	HasData func(ctx context.Context, store objstore.Store, img *raftmeta.Image, wasHere bool) error
	// FindLosses records the tiered objects that the store lacks. It may be nil.
	FindLosses    func(context.Context) error
	SweepInterval func() time.Duration
	Logger        *slog.Logger
}

// Guard is a Store that rejects the writes and deletions that this cluster is not allowed to make. It is safe for
// concurrent use.
type Guard struct {
	objstore.Store
	o       Options
	turn    chan struct{} // has a token during a step
	wasHere atomic.Bool   // see Options.HasData

	mu  sync.Mutex // guards run
	run run
}

// run is this node's state since it became the controller.
type run struct {
	deletesFrom time.Time // zero until it has made a claim
	claimed     time.Time
	confirmed   time.Time // start time of the last step that confirmed the ownership
	knocked     time.Time
	err         error // of the last step
}

// New makes a Guard. Only Run, Await and Adopt make it the owner.
func New(o Options) *Guard { return &Guard{Store: o.Store, o: o, turn: make(chan struct{}, 1)} }

// period is the time between two looks at the claims.
func (g *Guard) period() time.Duration { return min(g.o.SweepInterval(), longestPeriod) }

// lease is the time within which a running owner objects to a claim.
func (g *Guard) lease() time.Duration { return 2*g.period() + 2*time.Second }

// Run keeps the cluster's role up to date while this node is the controller, until ctx ends.
func (g *Guard) Run(ctx context.Context) error {
	for last := (time.Time{}); deadline.Sleep(ctx, min(g.period(), time.Second)) == nil; {
		switch img := g.o.Meta.Image(); {
		case !g.o.Controller():
			g.update(func(r *run) { *r = run{} })
			last = time.Time{}
		case !g.o.InUse(img) && !g.IsClaimed() && g.role(img) == "":
		case time.Since(last) >= g.period():
			last = time.Now()
			before := g.current().err
			if err := g.step(ctx, false); err != nil && before == nil && ctx.Err() == nil {
				g.o.Logger.Error("failed to check who owns the object store; will retry", "store", g.String(), "err", err)
			}
		}
	}
	return nil
}

func (g *Guard) current() run {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.run
}

func (g *Guard) update(change func(*run)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change(&g.run)
}

// role returns the cluster's role. A rollback takes effect here even before the controller has handled it.
func (g *Guard) role(img *raftmeta.Image) string {
	switch own := state.Of(img, g.o.Name); {
	case g.o.Private || mutant.On(mutant.TierCopyDeletes):
		return ""
	case own[keyRolledBack] != state.Of(img, state.Backups)[raftmeta.RolledBackKey]:
		return waiting
	default:
		return own[keyRole]
	}
}

// IsPrivate reports whether the store is inside this node's data directory.
func (g *Guard) IsPrivate() bool { return g.o.Private }

// IsClaimed reports whether the cluster has ever used the store.
func (g *Guard) IsClaimed() bool { return len(state.Of(g.o.Meta.Image(), g.o.Name)) > 0 }

// Standing reports whether the cluster may write to the store, and returns an error if it is not the owner.
func (g *Guard) Standing() (writes bool, _ error) {
	switch g.role(g.o.Meta.Image()) {
	case waiting:
		return false, errWaiting
	case guest:
		return true, errGuest
	case fenced:
		if state.Of(g.o.Meta.Image(), g.o.Name)[keyReason] == remembered {
			return false, errRemembered
		}
		return false, errFenced
	}
	return true, nil
}

// Problem returns why the cluster cannot use the store, as far as this node knows as the controller.
func (g *Guard) Problem() error {
	if err := g.current().err; errors.Is(err, ErrWrongStore) {
		return err
	}
	if g.role(g.o.Meta.Image()) == fenced {
		_, err := g.Standing()
		return err
	}
	return nil
}

// MayDelete returns nil if Delete is currently allowed.
func (g *Guard) MayDelete() error {
	if _, err := g.Standing(); err != nil {
		return err
	}
	if r := g.current(); r.deletesFrom.IsZero() || time.Now().Before(r.deletesFrom) || time.Since(r.confirmed) > g.lease() {
		return errors.Join(fmt.Errorf("%w at the moment: this node has yet to confirm that; try again in a minute", ErrNotOwner), r.err)
	}
	return nil
}

// Put fails while another cluster may be using the store.
func (g *Guard) Put(ctx context.Context, key string, body objstore.Body) error {
	if writes, err := g.Standing(); !writes {
		return err
	}
	return g.Store.Put(ctx, key, body)
}

// Delete fails unless this node is the controller and its cluster owns the store.
func (g *Guard) Delete(ctx context.Context, key string) error {
	if err := g.MayDelete(); err != nil {
		return err
	}
	return g.Store.Delete(ctx, key)
}

// Check proves that this node sees the cluster's store at this moment. Call it before acting on an object's absence.
func (g *Guard) Check(ctx context.Context) error {
	_, err := g.identify(ctx, g.o.Meta.Image())
	return err
}

// Await returns once the controller knows whether the cluster may write, with an error if not.
func (g *Guard) Await(ctx context.Context) error {
	for {
		if err := g.step(ctx, false); err != nil && !errors.Is(err, ErrWrongStore) {
			return err
		}
		switch writes, err := g.Standing(); {
		case writes:
			return nil
		case err != errWaiting:
			return err
		}
		if err := deadline.Sleep(ctx, min(g.period(), time.Second)); err != nil {
			return err
		}
	}
}

// Adopt makes this cluster the owner of the store that the controller sees, and fences any other with its id.
func (g *Guard) Adopt(ctx context.Context) error { return g.step(ctx, true) }

// NoteCopy fences the cluster if this node only remembers the store. Call it before the node serves, if its data directory is a
// copy. Unlike the controller's own check, it also covers a store without a claim, and the claim of another node.
func (g *Guard) NoteCopy(ctx context.Context) error {
	if !g.o.Remembered || g.o.Private {
		return nil
	}
	g.o.Logger.Warn("the cluster does not write to the object store", "store", g.String(), "reason", errRemembered)
	rolledBack := state.Of(g.o.Meta.Image(), state.Backups)[raftmeta.RolledBackKey]
	return state.Change(ctx, g.o.Meta, g.o.Name, state.Set(keyRole, fenced), state.Set(keyReason, remembered), state.Set(keyRolledBack, rolledBack))
}
