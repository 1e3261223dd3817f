package broker

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/raftmeta/raftstore"
)

// raftDirName is the directory of the metadata log within a data directory.
const raftDirName = "raft"

// Remains describes the metadata in the data directory of a stopped node. Among several surviving nodes, the one with
// the largest term, and then the largest index, has the newest metadata.
type Remains struct {
	NodeID              int32
	ClusterID           uuid.ID
	LastTerm, LastIndex uint64
	Members             []raftmeta.Member // of the Raft group
	ServerID            string            // this node's id among the members
	Damage              string            // why the metadata log cannot be read; if set, the other fields are unknown
}

// ExamineMetadata reads a data directory without changing it.
func ExamineMetadata(dataDir string) (r Remains, err error) {
	err = withStoppedNode(dataDir, func(id identity) error {
		left, err := raftmeta.Examine(filepath.Join(dataDir, raftDirName), nil)
		r = Remains{
			NodeID: id.nodeID, ClusterID: id.clusterID, LastTerm: left.LastTerm, LastIndex: left.LastIndex,
			Members: left.Members, ServerID: cluster.ServerID(id.nodeID, id.directoryID),
		}
		var damaged *raftstore.DamagedError
		switch {
		case errors.As(err, &damaged):
			r.Damage = damaged.Error()
			return nil
		case errors.Is(err, raftmeta.ErrNoState) && !id.clusterID.IsZero():
			r.Damage = err.Error()
			return nil
		}
		return err
	})
	return r, err
}

// InCluster reports whether the node of a data directory has formed or joined a cluster. If the directory cannot be
// read, Run reports the error.
func InCluster(dataDir string) bool {
	if !hasIdentity(vfs.OS{}, dataDir) {
		return false
	}
	id, err := loadIdentity(vfs.OS{}, dataDir, 0)
	return err != nil || !id.clusterID.IsZero()
}

// RecoverMetadata makes the node of a data directory the only voter, after the cluster has permanently lost its
// quorum; see raftmeta.Recover for the consequences. If the metadata log is corrupt, it keeps the readable part.
func RecoverMetadata(dataDir string) error {
	return withStoppedNode(dataDir, func(id identity) error {
		dir, server := filepath.Join(dataDir, raftDirName), cluster.ServerID(id.nodeID, id.directoryID)
		_, err := raftmeta.Recover(dir, server, nil)
		var damaged *raftstore.DamagedError
		if !errors.As(err, &damaged) && !errors.Is(err, raftmeta.ErrNoState) {
			return err
		}
		_, err = raftmeta.Salvage(dir, server, nil)
		return err
	})
}

// metadataParts lists a data directory's metadata in the order in which ForgetMetadata removes it. The pledge goes
// first: a node with a pledge but no log could form the cluster a second time.
var metadataParts = []string{"pledge", raftDirName}

// forgottenSuffix is appended to their names when they are moved aside.
const forgottenSuffix = ".forgotten"

// ForgetMetadata makes a stopped node rejoin its cluster at the next start. The node keeps its partitions and gets the
// metadata from the other nodes; its own metadata is moved aside. After an error, call it again to resume.
func ForgetMetadata(dataDir string) error {
	return withStoppedNode(dataDir, func(id identity) error {
		if id.clusterID.IsZero() {
			return fmt.Errorf("node %d belongs to no cluster yet", id.nodeID)
		}
		fsys := vfs.OS{}
		for _, name := range metadataParts {
			from := filepath.Join(dataDir, name)
			if _, err := os.Stat(from + forgottenSuffix); err == nil {
				if _, err := os.Stat(from); errors.Is(err, fs.ErrNotExist) {
					continue // an earlier call got this far
				}
				return fmt.Errorf("%s%s is in the way: move it elsewhere", from, forgottenSuffix)
			}
			if err := fsys.Rename(from, from+forgottenSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			if err := fsys.SyncDir(dataDir); err != nil {
				return err
			}
		}
		return nil
	})
}

// withStoppedNode runs do while no node can start on the directory.
func withStoppedNode(dataDir string, do func(identity) error) (err error) {
	fsys := vfs.OS{}
	if !hasIdentity(fsys, dataDir) {
		return fmt.Errorf("%s is not the data directory of a node: it has no %s", dataDir, identityFile)
	}
	lock, err := fsys.Lock(filepath.Join(dataDir, lockFile))
	if err != nil {
		return fmt.Errorf("data directory %s: %w: stop the node first", dataDir, err)
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	id, err := loadIdentity(fsys, dataDir, 0)
	if err != nil {
		return err
	}
	return do(id)
}
