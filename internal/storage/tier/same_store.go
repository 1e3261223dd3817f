package tier

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronik-stream/chronik/internal/storage/objstore"
)

// An empty mount point, or another bucket, takes uploads as well as the store does. Local records are deleted on the
// strength of a commit, so a leader first makes sure that it writes to where the earlier objects are.

// maxWitnesses is how many other partitions may vouch for the store, before a partition's first upload.
const maxWitnesses = 4

// checkSameStore fails if the store lacks the partition's manifest or, if it has none, those of other partitions.
func (l *leader) checkSameStore(ctx context.Context) (err error) {
	if l.head.Log.Name != "" {
		return l.folder.checkExists(ctx, l.head.Log.Name)
	}
	asked := 0
	for head := range l.img.Tiers() {
		if _, alive := l.img.TopicByID(head.TopicID); !alive || !head.Verified || head.Log.Name == "" {
			continue
		}
		other := folderOf(l.folder.store, l.img.ClusterID(), head.TopicID, head.Partition)
		err = other.checkExists(ctx, head.Log.Name)
		asked++
		if err == nil || asked == maxWitnesses {
			break
		}
	}
	return err
}

// checkExists asks the store, and no cache.
func (f folder) checkExists(ctx context.Context, name string) error {
	content, err := f.store.GetRange(ctx, f.prefix+name, 0, 1)
	if errors.Is(err, objstore.ErrNotFound) {
		return fmt.Errorf("the store lacks an earlier upload; check that it is mounted, and that --object-store has "+
			"not changed: %w", err)
	} else if err != nil {
		return err
	}
	return content.Close()
}
