package storeowner

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/platform"
	"github.com/chronik-stream/chronik/raftmeta"
)

// claim is the name of an empty object below owners/CLUSTER/. The zero value is below all claims.
type claim struct {
	term   uint64 // counts the adoptions
	number uint64
	token  string // random, because two copies can make a claim with the same numbers
}

// knockToken starts the token of a knock. A knock claims nothing. It asks the owner of the claim with the same numbers
// to renew it.
const knockToken = "knock"

func (c claim) String() string { return fmt.Sprintf("%d-%d-%s", c.term, c.number, c.token) }
func (c claim) isKnock() bool  { return strings.HasPrefix(c.token, knockToken) }

func (c claim) compare(other claim) int {
	return cmp.Or(cmp.Compare(c.term, other.term), cmp.Compare(c.number, other.number))
}

// parseClaim returns the zero value for any other text.
func parseClaim(name string) (c claim) {
	if _, err := fmt.Sscanf(name, "%d-%d-%s", &c.term, &c.number, &c.token); err != nil || c.String() != name {
		return claim{}
	}
	return c
}

// claims are those in a store, oldest first.
type claims []claim

func prefixOf(img *raftmeta.Image) string { return fmt.Sprintf("owners/%s/", img.ClusterID()) }

func (g *Guard) list(ctx context.Context, img *raftmeta.Image) (found claims, _ error) {
	for o, err := range g.Store.List(ctx, prefixOf(img)) {
		if err != nil {
			return nil, err
		}
		// The name of a temporary file of a directory has a dot.
		if c := parseClaim(strings.TrimPrefix(o.Key, prefixOf(img))); c != (claim{}) && !strings.Contains(c.token, ".") {
			found = append(found, c)
		}
	}
	slices.SortFunc(found, claim.compare)
	return found, nil
}

// newest returns the newest claim that is not a knock.
func (all claims) newest() claim {
	for _, c := range slices.Backward(all) {
		if !c.isKnock() {
			return c
		}
	}
	return claim{}
}

// after reports whether another cluster has claimed the store, or has knocked, since own was made.
func (all claims) after(own claim) (claimed, knocked bool) {
	for _, c := range all {
		if c != own && c.compare(own) >= 0 {
			claimed, knocked = claimed || !c.isKnock(), knocked || c.isKnock()
		}
	}
	return claimed, knocked
}

// identify accepts a store that has the name recorded in the metadata, or else has the cluster's objects.
func (g *Guard) identify(ctx context.Context, img *raftmeta.Image) (named bool, _ error) {
	if g.o.HasData == nil || mutant.On(mutant.TierTrustsAnyStore) && state.Of(img, g.o.Name)[keyStore] != "" {
		return true, nil
	}
	if name := state.Of(img, g.o.Name)[keyStore]; name != "" {
		content, err := g.Store.Get(ctx, prefixOf(img)+name)
		if err == nil {
			g.wasHere.Store(true)
			return true, content.Close()
		} else if !objstore.IsLost(err) {
			return false, err
		}
	}
	wasHere := g.wasHere.Load() || !g.o.Private && state.Of(img, g.o.Name)[keyLocation] == g.Store.String()
	err := g.o.HasData(ctx, g.Store, img, wasHere)
	if errors.Is(err, objstore.ErrNotFound) {
		return false, fmt.Errorf("%w: %s has none of its objects. Check that it is mounted, and that its location has not "+
			"changed. If the old store is lost permanently, %s", ErrWrongStore, g.Store, adoptHint)
	}
	return false, err
}

// name gives the store a name unless it has one. Only an adoption names a store that lacks the cluster's objects.
func (g *Guard) name(ctx context.Context, img *raftmeta.Image, adopt bool) error {
	named, err := g.identify(ctx, img)
	if named || err != nil && (!adopt || !errors.Is(err, ErrWrongStore)) {
		return err
	}
	name := "store-" + rand.Text()[:12]
	if err := g.Store.Put(ctx, prefixOf(img)+name, objstore.Bytes(nil)); err != nil {
		return err
	}
	if _, err := g.identify(ctx, img); err != nil && !adopt { // it may have been unmounted just now
		return err
	}
	before := state.Of(img, g.o.Name)
	if location := before[keyLocation]; location != "" && location != g.Store.String() {
		g.o.Logger.Warn("the object store has changed; earlier backups stay in the old one", "old", location, "new", g.String())
	}
	return state.Change(ctx, g.o.Meta, g.o.Name,
		state.Expect(keyStore, before[keyStore]), state.Set(keyStore, name), state.Set(keyLocation, g.Store.String()))
}

// step lists the claims once and updates the cluster's role.
func (g *Guard) step(ctx context.Context, adopt bool) (err error) {
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if adopt && !g.o.BackupsOnly && errors.Is(g.Check(ctx), ErrWrongStore) { // no earlier step may have noticed
		if err := state.SetDoubt(ctx, g.o.Meta, true); err != nil {
			return err
		}
	}
	err = g.act(ctx, adopt)
	g.update(func(r *run) { r.err = err })
	if g.o.HasData == nil || g.o.BackupsOnly || err != nil && !errors.Is(err, ErrWrongStore) {
		return err
	}
	// When the doubt ends, only a recorded loss keeps local retention from deleting the last copy of a record.
	if err == nil && g.o.FindLosses != nil && state.InDoubt(g.o.Meta.Image()) {
		if err := g.o.FindLosses(ctx); err != nil {
			return fmt.Errorf("look for lost tiered objects: %w", err)
		}
	}
	return errors.Join(err, state.SetDoubt(ctx, g.o.Meta, err != nil))
}

func (g *Guard) act(ctx context.Context, adopt bool) error {
	began := time.Now()
	found, err := g.list(ctx, g.o.Meta.Image())
	if err != nil {
		return err
	}
	img, r := g.o.Meta.Image(), g.current()
	stored := state.Of(img, g.o.Name)
	own := parseClaim(stored[keyClaim])
	rivaled, knocked := found.after(own)
	shared := !g.o.Private && !mutant.On(mutant.TierCopyDeletes)
	// An owner with an unbroken lease overrides a rival's claim, because the rival cannot have started deleting yet.
	objects := g.MayDelete() == nil && found.newest().term == own.term
	switch {
	case adopt:
		if err := g.name(ctx, img, true); err != nil {
			return err
		}
		return g.claim(ctx, img, found, 1, began)
	case shared && g.o.Remembered && g.isCopy(stored) && g.role(img) != fenced: // not even a knock
		return g.setRole(ctx, img, fenced, remembered)
	case g.role(img) != "":
		return g.visit(ctx, img, found)
	case shared && rivaled && !objects && !r.claimed.IsZero():
		return g.setRole(ctx, img, fenced, "")
	case shared && (rivaled && !objects || g.isCopy(stored)):
		return g.knock(ctx, img, found)
	}
	if err := g.name(ctx, img, false); err != nil {
		return err
	}
	if rivaled || knocked || !slices.Contains(found, own) || time.Since(r.claimed) >= renewAfter*g.o.SweepInterval() {
		return g.claim(ctx, img, found, 0, began)
	}
	g.update(func(r *run) { r.confirmed = began })
	return nil
}

// isCopy reports whether this node's log directory is a copy of the one from which the last claim or knock was made.
func (g *Guard) isCopy(stored map[string]string) bool {
	id, inode, _ := strings.Cut(stored[keyPlace], ":")
	return id == g.o.LogID && g.o.Origin.IsCopyOf(platform.Origin{Inode: inode, Birth: stored[keyBirth]})
}

// change fails if another controller has acted since img.
func (g *Guard) change(ctx context.Context, img *raftmeta.Image, ops ...raftmeta.ConfigOp) error {
	stored := state.Of(img, g.o.Name)
	return state.Change(ctx, g.o.Meta, g.o.Name, append(ops,
		state.Expect(keyClaim, stored[keyClaim]), state.Expect(keyRole, stored[keyRole]),
		state.Set(keyRolledBack, state.Of(img, state.Backups)[raftmeta.RolledBackKey]))...)
}

// claim commits and writes a claim that outranks all others, and then deletes the others.
func (g *Guard) claim(ctx context.Context, img *raftmeta.Image, found claims, adoptions uint64, began time.Time) error {
	last := slices.MaxFunc(append(slices.Clone(found), parseClaim(state.Of(img, g.o.Name)[keyClaim])), claim.compare)
	next := claim{last.term + adoptions, last.number + 1, rand.Text()[:12]}
	err := g.change(ctx, img, state.Set(keyClaim, next.String()), state.Set(keyRole, ""), state.Set(keyReason, ""),
		state.Set(keyPlace, g.o.LogID+":"+g.o.Origin.Inode), state.Set(keyBirth, g.o.Origin.Birth))
	if err == nil {
		err = g.Store.Put(ctx, prefixOf(img)+next.String(), objstore.Bytes(nil))
	}
	if err != nil {
		return err
	}
	g.update(func(r *run) {
		switch {
		case g.o.Private || last == claim{} && adoptions == 0: // there is no earlier owner
			r.deletesFrom = began
		case r.deletesFrom.IsZero() || adoptions > 0:
			r.deletesFrom = time.Now().Add(g.lease())
		}
		r.claimed, r.confirmed = began, began
	})
	var old []string
	for _, c := range found {
		old = append(old, prefixOf(img)+c.String())
	}
	_, _ = objstore.DeleteAll(ctx, g.Store, old) // they do no harm, and the next claim tries again
	return nil
}

// knock asks a running owner to renew its claim, which proves that it exists.
func (g *Guard) knock(ctx context.Context, img *raftmeta.Image, found claims) error {
	seen := found.newest()
	name := claim{seen.term, seen.number, knockToken + rand.Text()[:12]}
	if err := g.Store.Put(ctx, prefixOf(img)+name.String(), objstore.Bytes(nil)); err != nil {
		return err
	}
	g.update(func(r *run) { *r = run{knocked: time.Now()} })
	// The directory has now been given the store itself, so a later start may omit it.
	return g.change(ctx, img, state.Set(keyRole, waiting), state.Set(keySeen, seen.String()),
		state.Set(keyPlace, g.o.LogID+":"+g.o.Origin.Inode), state.Set(keyBirth, g.o.Origin.Birth))
}

// visit is the version of step for a cluster that is not the owner.
func (g *Guard) visit(ctx context.Context, img *raftmeta.Image, found claims) error {
	stored, knocked := state.Of(img, g.o.Name), g.current().knocked
	role := stored[keyRole]
	switch {
	case stored[keyRolledBack] != state.Of(img, state.Backups)[raftmeta.RolledBackKey]:
		return g.knock(ctx, img, found)
	case role == fenced:
		return nil
	case found.newest().compare(parseClaim(stored[keySeen])) > 0:
		return g.setRole(ctx, img, fenced, "")
	case role == waiting && knocked.IsZero(): // another controller has knocked
		g.update(func(r *run) { r.knocked = time.Now() })
	case role == waiting && time.Since(knocked) >= g.lease():
		return g.setRole(ctx, img, guest, "")
	}
	return nil
}

func (g *Guard) setRole(ctx context.Context, img *raftmeta.Image, role, reason string) error {
	if err := g.change(ctx, img, state.Set(keyRole, role), state.Set(keyReason, reason)); err != nil {
		return err
	}
	_, why := g.Standing()
	g.o.Logger.Warn("the cluster has stopped deleting from the object store", "store", g.String(), "reason", why)
	return nil
}
