package cluster

import (
	"path/filepath"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// FounderOf reads a node's identity from the bootstrap vote in its data directory. The vote has a checksum, so it helps
// a node that cannot trust its other identity files. known is true if the directory took part in bootstrapping a
// cluster, alone or as node nodeID.
func FounderOf(fsys vfs.FS, dataDir string, nodeID int32) (node int32, directory, cluster uuid.ID, known bool) {
	data, err := vfs.ReadFile(fsys, filepath.Join(dataDir, bootstrapVoteFile), maxBootstrapVoteFile)
	if err != nil {
		return 0, directory, cluster, false
	}
	f, err := readFoundation(data)
	if err != nil {
		return 0, directory, cluster, false
	}
	for _, x := range f.founders {
		if x.node == nodeID || len(f.founders) == 1 {
			return x.node, x.directory, f.clusterID, true
		}
	}
	return 0, directory, cluster, false
}
