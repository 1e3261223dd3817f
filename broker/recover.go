package broker

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/uuid"
	"github.com/chronik-stream/chronik/internal/vfs"
	"github.com/chronik-stream/chronik/raftmeta"
)

// raftDirName is where the metadata log lies in a data directory.
const raftDirName = "raft"

// Remains is what the data directory of a stopped node holds of its cluster's metadata. Of several
// survivors the one with the largest term, and among those the largest index, knows most.
type Remains struct {
	NodeID              int32
	ClusterID           uuid.ID
	LastTerm, LastIndex uint64
	Members             []raftmeta.Member // of the Raft group
	ServerID            string            // this node's among them
	Damage              string            // what is wrong with the metadata log, if it cannot be read; the rest is then unknown
}

// ExamineMetadata looks into a data directory and changes nothing.
func ExamineMetadata(dataDir string) (r Remains, err error) {
	err = withStoppedNode(dataDir, func(id identity) error {
		left, err := raftmeta.Examine(filepath.Join(dataDir, raftDirName), nil)
		r = Remains{
			NodeID: id.nodeID, ClusterID: id.clusterID, LastTerm: left.LastTerm, LastIndex: left.LastIndex,
			Members: left.Members, ServerID: cluster.ServerID(id.nodeID, id.directoryID),
		}
		var damaged *raftmeta.DamagedError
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

// InCluster tells whether the node of a data directory has founded or joined a cluster. If the directory cannot be read, Run says why.
func InCluster(dataDir string) bool {
	if !hasIdentity(vfs.OS{}, dataDir) {
		return false
	}
	id, err := loadIdentity(vfs.OS{}, dataDir, 0)
	return err != nil || !id.clusterID.IsZero()
}

// RecoverMetadata lets the node of a data directory go on alone after most of the cluster is lost; see
// raftmeta.Recover for what that costs. Of a damaged metadata log it keeps what can be read.
func RecoverMetadata(dataDir string) error {
	return withStoppedNode(dataDir, func(id identity) error {
		dir, server := filepath.Join(dataDir, raftDirName), cluster.ServerID(id.nodeID, id.directoryID)
		_, err := raftmeta.Recover(dir, server, nil)
		var damaged *raftmeta.DamagedError
		if !errors.As(err, &damaged) && !errors.Is(err, raftmeta.ErrNoState) {
			return err
		}
		_, err = raftmeta.Salvage(dir, server, nil)
		return err
	})
}

// What a data directory knows of its cluster's metadata, in the order in which ForgetMetadata takes it away:
// a node that had lost its log, but not its pledge to found the cluster, could found it once more.
var metadataParts = []string{"pledge", raftDirName}

// forgottenSuffix is what they are called afterwards.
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
	lock, err := fsys.Lock(filepath.Join(dataDir, ".lock"))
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
