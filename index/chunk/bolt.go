package chunk

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/chronik-stream/chronik/internal/base/boltpages"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

const (
	boltName      = "root.bolt"
	segmentSuffix = ".zap"
)

// boltLimit is far above what scorch needs for the list of a chunk's segments.
const boltLimit = 64 << 20

// checkBolt validates root.bolt before it is memory-mapped. Its pages have no checksums and bbolt trusts the page
// numbers in them. One that points outside the file crashes the process, because a fault in a scorch goroutine cannot
// be recovered. checkBolt returns the names of the segments that scorch may open, since a corrupt segment is just as
// fatal: scorch allocates whatever size it claims. A missing or empty file is a new index, not corruption, and returns
// no list.
func checkBolt(dir string) (list *boltCheck, err error) {
	data, err := vfs.ReadFile(vfs.OS{}, filepath.Join(dir, boltName), boltLimit)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(data) == 0 {
		return new(boltCheck), nil
	}
	if err != nil {
		return nil, err
	}
	return checkBoltBytes(data)
}

// boltCheck is what checkBolt has found in root.bolt.
type boltCheck struct {
	values   int      // elements of leaves
	segments []string // values that name one
	states   [][]byte // values that are an encoded state
}

// checkBoltBytes accepts a file with one valid meta page, as bbolt does, because a crash may have torn the other.
func checkBoltBytes(data []byte) (*boltCheck, error) {
	file := bytes.NewReader(data)
	meta, valid := boltpages.ReadMeta(file, int64(os.Getpagesize()))
	if valid == 0 {
		return nil, fmt.Errorf("%s has no valid meta page", boltName)
	}
	found := new(boltCheck)
	tree, err := boltpages.Walk(file, file.Size(), meta, found.add)
	if err == nil {
		err = tree.CheckFreeList()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", boltName, err)
	}
	return found, nil
}

func (b *boltCheck) add(flags uint32, value []byte) error {
	if flags&^boltpages.BucketFlag != 0 {
		return fmt.Errorf("an element has flags %#x", flags)
	}
	b.values++
	if bytes.HasSuffix(value, []byte(segmentSuffix)) {
		b.segments = append(b.segments, string(value))
	} else if isState(value) {
		b.states = append(b.states, bytes.Clone(value))
	}
	return nil
}
