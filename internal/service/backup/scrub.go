package backup

import (
	"context"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/cluster/storeowner"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/raftmeta"
)

// The controller regularly reads every byte of tiered storage and of all points. Tiered storage repairs its own objects.
// A point that has lost one is marked as damaged, and a new point uploads what it lacks.

// Verification describes the scheduled check of the object store.
type Verification struct {
	Running      bool      `json:"running"`
	Finished     time.Time `json:"finished,omitzero"` // of the last one
	CheckedBytes int64     `json:"checked_bytes"`     // by the running one, or by the last one of this controller
	LostObjects  int       `json:"lost_objects"`      // that the last one found missing or corrupt
	Error        string    `json:"error,omitempty"`   // why the running one makes no progress
}

var errNotController = errors.New("this node is no longer the controller")

func (n *Node) verification() Verification {
	n.mu.Lock()
	v := n.verifying
	n.mu.Unlock()
	s := state.Of(n.o.Meta.Image(), state.Backups) // second, so that it has the result of a verification that has ended
	v.Finished, v.CheckedBytes = timeOf(s[state.KeyVerified]), n.verified.Load()
	v.LostObjects, _ = strconv.Atoi(s[keyVerifiedLost]) // 0 if there is none
	return v
}

func (n *Node) setVerifying(v Verification) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.verifying = v
}

func (n *Node) runVerifications(ctx context.Context) {
	for deadline.Sleep(ctx, scheduleCheck) == nil {
		if !n.isController() {
			n.setVerifying(Verification{})
		} else if n.verificationIsDue(ctx) {
			n.verifyAll(ctx)
		}
	}
}

// rareVerification is the default interval for a storage class that charges for reads. At Amazon's prices, one read of
// STANDARD_IA costs what the class saves in a month, and one of GLACIER_IR what it saves in seven weeks.
const rareVerification = 90 * 24 * time.Hour

func verifyInterval(settings *config.Resolved, stores ...objstore.Store) time.Duration {
	const name = "backup.verify.interval.ms"
	if v, _ := settings.Get(name); v.Source == config.SourceDefault && slices.ContainsFunc(stores, objstore.ChargesForReads) {
		return rareVerification
	}
	return settings.Millis(name)
}

// verificationIsDue counts the first interval from the first use of the store.
func (n *Node) verificationIsDue(ctx context.Context) bool {
	interval, s := verifyInterval(n.o.Settings.Resolved(), n.o.Store.Store, n.o.Tiered.Store), state.Of(n.o.Meta.Image(), state.Backups)
	switch {
	case n.verification().Running:
		return true
	case interval <= 0 || s[keyLast] == "" && !n.o.Tier.InUse():
		return false
	case s[keyVerifyFrom] == "":
		_ = n.coordinator.change(ctx, state.Set(keyVerifyFrom, millisOf(n.o.Now()))) // the next check tries again
		return false
	}
	return n.o.Now().Sub(timeOf(s[keyVerifyFrom])).Abs() >= interval
}

// verifyAll retries a failed pass. The audits remember the objects that were already read.
func (n *Node) verifyAll(ctx context.Context) {
	n.setVerifying(Verification{Running: true})
	defer n.setVerifying(Verification{})
	n.verified.Store(0)
	tiered, backups := new(objstore.Audit), new(objstore.Audit)
	if !n.hasOwnStore() {
		backups = tiered
	}
	for {
		err := n.verifyPass(ctx, tiered, backups)
		if err == nil || ctx.Err() != nil || !n.isController() {
			return
		}
		n.setVerifying(Verification{Running: true, Error: err.Error()})
		n.metrics.failures.Inc()
		n.o.Logger.Warn("failed to verify the object store; will retry", "err", err)
		_ = deadline.Sleep(ctx, retryAfter) // the next pass ends with ctx
		n.setVerifying(Verification{Running: true})
	}
}

func (n *Node) verifyPass(ctx context.Context, tiered, backups *objstore.Audit) error {
	if err := errors.Join(n.o.Tiered.Check(ctx), n.o.Store.Check(ctx)); err != nil {
		return err
	}
	heads := slices.Collect(n.o.Meta.Image().Tiers())
	// Shuffled, so that every partition is checked eventually even if no controller lasts for a whole pass.
	rand.Shuffle(len(heads), func(a, b int) { heads[a], heads[b] = heads[b], heads[a] })
	for _, head := range heads {
		of := raftmeta.TopicPartition{TopicID: head.TopicID, Partition: head.Partition}
		if err := n.o.Tier.Inspect(ctx, paced{n.o.Tiered, n}, tiered, of); err != nil {
			return err
		}
	}
	if err := n.judgeAll(ctx, paced{n.o.Store, n}, backups, true); err != nil {
		return err
	}
	lost := backups.Lost()
	n.mu.Lock()
	n.suspects = slices.Collect(maps.Keys(lost))
	n.mu.Unlock()
	if len(lost) > 0 { // a backup that ran meanwhile may have built on them
		if err := state.NoteLoss(ctx, n.o.Meta); err != nil {
			return err
		}
	}
	maps.Copy(lost, tiered.Lost())
	reasons := map[string]bool{} // a manifest repeats the reason of its first lost object
	for _, reason := range lost {
		reasons[reason.Error()] = true
	}
	n.o.Logger.Info("verified the object store", "bytes", n.verified.Load(), "lost_objects", len(reasons))
	now := millisOf(n.o.Now())
	return n.coordinator.change(ctx,
		state.Set(state.KeyVerified, now), state.Set(keyVerifyFrom, now), state.Set(keyVerifiedLost, strconv.Itoa(len(reasons))))
}

// judgeAll marks the points that have lost objects, the newest first.
func (n *Node) judgeAll(ctx context.Context, store objstore.Store, audit *objstore.Audit, everyByte bool) error {
	points, err := n.ownPoints(ctx, n.o.Store)
	if err != nil {
		return err
	}
	for _, p := range slices.Backward(points) {
		if p.Partial && !p.Damaged || p.Damaged && !everyByte {
			continue
		}
		if !n.hasOwnStore() {
			if err := n.o.Store.Check(ctx); err != nil { // with the wrong store, a backup has only its local records
				return err
			}
		}
		lost, err := p.judge(ctx, store, audit, everyByte)
		if errors.Is(err, storeowner.ErrNotOwner) && lost == nil {
			continue // it stays marked
		} else if err != nil {
			return err
		}
		if lost != nil && !p.Damaged {
			n.metrics.failures.Inc()
			n.o.Logger.Error("a backup is damaged, and cannot be restored whole", "point", p.ID(), "err", lost)
		}
		if err := n.noteDamage(ctx, p, lost); err != nil {
			return err
		}
	}
	return nil
}

// noteDamage records whether the newest complete point is corrupt.
func (n *Node) noteDamage(ctx context.Context, p Point, lost error) error {
	s, damage := state.Of(n.o.Meta.Image(), state.Backups), ""
	if lost != nil {
		damage = millisOf(p.Time) + " " + lost.Error()
	}
	if s[keyComplete] != millisOf(p.Time) || (damage == "") == (n.damage() == "") {
		return nil
	}
	return n.coordinator.change(ctx, state.Set(keyDamaged, damage[:min(len(damage), 600)]))
}

// damage returns why the newest complete point is corrupt. It is empty if it is not.
func (n *Node) damage() string {
	s := state.Of(n.o.Meta.Image(), state.Backups)
	if of, reason, _ := strings.Cut(s[keyDamaged], " "); of == s[keyComplete] {
		return reason
	}
	return ""
}

// paced is a store whose downloads keep to the rate of the verification, and end when another node is the controller.
type paced struct {
	objstore.Store
	node *Node
}

func (s paced) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if !s.node.isController() {
		return nil, errNotController
	}
	content, err := s.Store.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	return pacedReader{content, ctx, s.node}, nil
}

type pacedReader struct {
	io.ReadCloser
	ctx  context.Context
	node *Node
}

func (r pacedReader) Read(p []byte) (int, error) {
	n := r.node
	size, err := r.ReadCloser.Read(p)
	n.verified.Add(int64(size))
	limit := func() int64 { return int64(n.o.Settings.Resolved().Int("backup.verify.max.bytes.per.second")) }
	if waitErr := n.verifyRate.Wait(r.ctx, int64(size), limit); waitErr != nil {
		return size, waitErr
	}
	return size, err
}
