package search

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/blevesearch/bleve/v2/util"
	"go.etcd.io/bbolt"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// fault is a change to the indexes of a stopped node.
type fault struct {
	name  string
	apply func(n *fleet.Node, rng *rand.Rand) error
	// bit returns nil if the restarted node has detected the fault.
	bit func(n *fleet.Node) error
}

var faults = []fault{
	{"kill -9", func(*fleet.Node, *rand.Rand) error { return nil }, func(*fleet.Node) error { return nil }},
	{"flipped bytes", damage("*.*", flip), quarantined},
	{"wiped index directory", func(n *fleet.Node, _ *rand.Rand) error { return os.RemoveAll(indexDir(n)) }, rebuilt},
	{"truncated files", damage("*.*", func(path string, rng *rand.Rand) error {
		info, err := os.Stat(path)
		return errors.Join(err, os.Truncate(path, rng.Int64N(info.Size())))
	}), quarantined},
	{"deleted files", damage("*.zap", func(path string, _ *rand.Rand) error { return os.Remove(path) }), quarantined},
}

func indexDir(n *fleet.Node) string { return filepath.Join(n.DataDir, "index") }

func flip(path string, rng *rand.Rand) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	text[rng.IntN(len(text))] ^= 0xff
	return os.WriteFile(path, text, 0o600)
}

// damage corrupts one file that matches pattern in every index. An index without root.bolt is new, and is skipped. A
// node need not detect corruption in an unused file or page, so in the first index that uses a segment, that segment is
// corrupted.
func damage(pattern string, how func(path string, rng *rand.Rand) error) func(*fleet.Node, *rand.Rand) error {
	return func(n *fleet.Node, rng *rand.Rand) error {
		indexes, err := filepath.Glob(filepath.Join(indexDir(n), "*", "0*", "index"))
		noticeable := false
		for _, dir := range indexes {
			files, globErr := filepath.Glob(filepath.Join(dir, pattern))
			files = slices.DeleteFunc(files, func(path string) bool {
				info, err := os.Stat(path)
				return err != nil || info.Size() == 0
			})
			err = errors.Join(err, globErr)
			if !noticeable && len(files) > 0 {
				used, usedErr := usedSegments(dir)
				err = errors.Join(err, usedErr)
				if len(used) > 0 {
					files, noticeable = used, true
				}
			}
			if len(files) > 0 {
				err = errors.Join(err, how(files[rng.IntN(len(files))], rng))
			}
		}
		return err
	}
}

// usedSegments lists the files of the newest snapshot of an index.
func usedSegments(dir string) (files []string, err error) {
	db, err := bbolt.Open(filepath.Join(dir, "root.bolt"), 0, &bbolt.Options{ReadOnly: true, Timeout: catchUpTime})
	if err != nil {
		return nil, err
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		snapshots := tx.Bucket(util.BoltSnapshotsBucket)
		if snapshots == nil {
			return nil
		}
		epoch, _ := snapshots.Cursor().Last()
		newest := snapshots.Bucket(epoch)
		return newest.ForEachBucket(func(segment []byte) error {
			if name := newest.Bucket(segment).Get(util.BoltPathKey); name != nil {
				files = append(files, filepath.Join(dir, string(name)))
			}
			return nil
		})
	})
	return files, err
}

// onDisk reports whether a node has written any indexes, so that there is something to corrupt. A node may never have
// indexed the partitions that it has always led.
func onDisk(n *fleet.Node) error {
	segments, err := filepath.Glob(filepath.Join(indexDir(n), "*", "0*", "index", "*.zap"))
	if err == nil && len(segments) == 0 {
		err = errors.New("no index is on the disk yet")
	}
	return err
}

// quarantined looks for the log line that a node writes when it finds corruption.
func quarantined(n *fleet.Node) error {
	log, err := os.ReadFile(n.Process().Log())
	if err == nil && !bytes.Contains(log, []byte("chunk of the index quarantined")) {
		err = errors.New("no damage was found")
	}
	return err
}

// rebuilt reports whether a node has started new indexes.
func rebuilt(n *fleet.Node) error {
	indexes, err := filepath.Glob(filepath.Join(indexDir(n), "*", "0*-1"))
	if err == nil && len(indexes) == 0 {
		err = errors.New("no new index was begun")
	}
	return err
}

// indexed returns how many records a node has indexed since it started, according to its metrics.
func indexed(ctx context.Context, n *fleet.Node) (records int, err error) {
	return metric(ctx, n, "chronik_search_indexed_records_total")
}

// metric returns the value of a node's metric. name includes the labels.
func metric(ctx context.Context, n *fleet.Node, name string) (value int, err error) {
	text, err := get(ctx, n, "/metrics")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if text, found := strings.CutPrefix(line, name+" "); found {
			value, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
			return int(value), err
		}
	}
	return 0, fmt.Errorf("there is no metric %s", name)
}
