package indexer

import (
	"encoding/binary"
	"hash/crc32"
	"path/filepath"
	"weak"

	"github.com/chronik-stream/chronik/index/internal/coder"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

const (
	versionsName  = "latest"
	versionsLimit = 1 << 30 // bytes; a record takes one bit
)

// savedVersions is the content of the file that keeps the results of passes across a restart. The file is disposable: one that does
// not fit the index is ignored, and the next pass replaces it.
type savedVersions struct {
	basis string // see Versions
	next  int64  // the results depend on the records below it
	epoch int32  // of the record before next, which identifies them
	cache []byte
}

func (f *savedVersions) code(c *coder.Coder) {
	c.Version(1)
	c.String(&f.basis)
	c.Int64(&f.next)
	coder.Int(c, &f.epoch)
	c.Bytes(&f.cache)
}

func (s *Shard) versionsPath() string { return filepath.Join(s.keeper.dir(s.id), versionsName) }

// save writes the cache of v. truncations is the one that v was made with. The caller holds passTurn.
func (s *Shard) save(v *Versions, truncations int64) error {
	set, cache := s.index(), v.Cache.Encode()
	reached := set.Checkpoint() // after Encode, because searches add to the cache
	if v.rebuilding || truncations%2 != 0 || truncations != s.Truncations() {
		return nil
	}
	if err := s.checkDisk(int64(len(cache)), 0); err != nil {
		return err
	}
	if err := set.MakeRoom(s.life); err != nil { // or a crash could set the index back, and void the file
		return err
	}
	c := coder.NewEncoder(nil)
	(&savedVersions{v.basis, reached.Next, reached.Epoch, cache}).code(c)
	return vfs.WriteFileAtomic(vfs.OS{}, s.versionsPath(), binary.BigEndian.AppendUint32(c.Buffer(), crc32.ChecksumIEEE(c.Buffer())))
}

// restore adds the saved results to the cache of v, once for each cache. The caller holds passTurn.
func (s *Shard) restore(v *Versions) {
	if s.restored.Value() == v.Cache {
		return
	}
	s.restored = weak.Make(v.Cache)
	data, err := vfs.ReadFile(vfs.OS{}, s.versionsPath(), versionsLimit)
	end := len(data) - crc32.Size
	if err != nil || end < 0 || crc32.ChecksumIEEE(data[:end]) != binary.BigEndian.Uint32(data[end:]) {
		return
	}
	var f savedVersions
	c := coder.NewDecoder(data[:end])
	f.code(c)
	// The index must have the same records. If it later loses some, it gets another cache.
	log := s.Partition().Replica.History()
	if c.Complete() && f.basis == v.basis && f.epoch >= 0 && log.EpochAt(f.next-1) == f.epoch && agreed(s.index(), log) >= f.next {
		v.Cache.Restore(f.cache)
	}
}
