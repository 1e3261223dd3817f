package cluster

import (
	"path/filepath"

	"github.com/chronik-stream/chronik/internal/uuid"
	"github.com/chronik-stream/chronik/internal/vfs"
)

// FounderOf tells from the pledge in a data directory who it is, for a node that cannot trust what else it wrote down of
// that: the pledge has a checksum. It is known if the directory has helped to found a cluster, alone or as node nodeID.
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
