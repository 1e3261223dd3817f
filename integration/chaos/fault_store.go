package chaos

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// The nodes reach their object store through a symbolic link, which a fault points at a file.

func (w *World) store() string { return filepath.Join(w.storeDir, "store") }

func (w *World) linkStore(target string) error {
	if err := os.Symlink(target, w.store()+".new"); err != nil {
		return err
	}
	return os.Rename(w.store()+".new", w.store())
}

// prepareStore returns the options with tiered storage and continuous backups.
func (w *World) prepareStore(o fleet.Options) (fleet.Options, error) {
	w.storeDir = o.Dir
	o.Flags = append(o.Flags, "--object-store", w.store())
	o.Settings = append(o.Settings, "backup.interval.ms=5000", "backup.retention.ms=10000", "remote.sweep.interval.ms=2000")
	return o, errors.Join(os.MkdirAll(filepath.Join(o.Dir, "objects"), 0o750),
		os.WriteFile(filepath.Join(o.Dir, "no-directory"), nil, 0o600), w.linkStore("objects"))
}

func (t Topic) isTiered() bool { return strings.HasSuffix(t.Name, "-tiered") }

// tieredConfigs leave only the last second or two of records on the disks.
var tieredConfigs = map[string]string{"remote.storage.enable": "true", "segment.bytes": "8192", "local.retention.bytes": "4096"}

// StoreKinds are the faults of a run with Config.Tiered.
func StoreKinds() []FaultKind {
	return []FaultKind{{"object store down", storeDown(false)}, {"object store down and a kill", storeDown(true)}}
}

// storeDown fails every request to the object store. With kill, a node also dies once an upload has failed.
func storeDown(kill bool) func(context.Context, *World, *rand.Rand) (*Fault, error) {
	return func(_ context.Context, w *World, rng *rand.Rand) (*Fault, error) {
		victim, before := w.Fleet.Nodes()[rng.IntN(len(w.Fleet.Nodes()))], 0.0
		return &Fault{
			Target: "the object store",
			apply: func(ctx context.Context) error {
				before = w.sum(ctx, uploadFailures)
				return w.linkStore("no-directory")
			},
			bites: func(ctx context.Context) error {
				if w.sum(ctx, uploadFailures) <= before {
					return errors.New("no upload has failed")
				}
				if kill {
					return victim.Kill()
				}
				return nil
			},
			heal: func(ctx context.Context) error {
				if err := w.linkStore("objects"); err != nil || victim.Running() {
					return err
				}
				return start(ctx, victim)
			},
		}, nil
	}
}

const uploadFailures = `chronik_tier_failures_total{operation="upload"}`

// sum adds up a series of the nodes that respond.
func (w *World) sum(ctx context.Context, series string) (sum float64) {
	for _, n := range w.Fleet.Nodes() {
		value, _ := n.Metric(ctx, series)
		sum += value
	}
	return sum
}

// judgeStore checks that records were read from the store, and that a new backup lacks no object.
func (r *run) judgeStore(ctx context.Context) error {
	w := r.world
	if w.sum(ctx, "chronik_tier_downloaded_bytes_total") == 0 {
		return errors.New("nothing was read from tiered storage")
	}
	for _, args := range [][]string{{"now", "--http", "http://" + w.Fleet.Node(1).HTTP}, {"verify", "--object-store", w.store()}} {
		if out, err := exec.CommandContext(ctx, r.Binary, append([]string{"backup"}, args...)...).CombinedOutput(); err != nil {
			return fmt.Errorf("chronik backup %s: %w: %s", args[0], err, out)
		}
	}
	return nil
}

// judgeOrphans deletes all topics, and waits until tiered storage has nothing left of them.
func (r *run) judgeOrphans(ctx context.Context) error {
	w := r.world
	w.Ledger, w.Topics, w.Transacted, w.Tiered, w.Shipped = NewLedger(), nil, nil, nil, nil
	if err := errors.Join(startAll(ctx, w.Fleet), w.AwaitWhole(ctx), w.DeleteTopics(ctx)); err != nil {
		return err
	}
	if w.logsCopied { // a copy deletes nothing until its operator adopts the store
		adopt := exec.CommandContext(ctx, r.Binary, "cluster", "adopt-store", "--yes", "--http", "http://"+w.Fleet.Node(1).HTTP)
		if out, err := adopt.CombinedOutput(); err != nil {
			return fmt.Errorf("chronik cluster adopt-store: %w: %s", err, out)
		}
	}
	patient, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err := fleet.Eventually(patient, func() error {
		return filepath.WalkDir(filepath.Join(w.store(), "tier"), func(path string, entry fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) && entry == nil {
				return nil // the directory goes with its last object
			}
			if err == nil && !entry.IsDir() && filepath.Base(filepath.Dir(path)) != "nodes" {
				return fmt.Errorf("the store still has %s", path)
			}
			return err
		})
	})
	if err != nil {
		return r.broken(ctx, "I56", err)
	}
	return nil
}

// checkTiered compares replicas that have deleted different amounts, starting at the first offset that all of them have.
func checkTiered(p Partition, replicas []Replica) (found []Violation) {
	from := int64(0)
	for _, r := range replicas {
		if len(r.Batches) == 0 {
			return nil
		}
		from = max(from, r.Batches[0].Base)
	}
	for i := range replicas {
		for r := &replicas[i]; len(r.Batches) > 0 && r.Batches[0].Base < from; {
			r.Batches = r.Batches[1:]
		}
		for _, other := range replicas[:i] {
			found = append(found, compare(p, other, replicas[i])...)
		}
	}
	return capped(found)
}
