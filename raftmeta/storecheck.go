package raftmeta

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"
	"syscall"
)

// bbolt trusts the pages of raft.db, and crashes or loops forever on a corrupt one. So the pages are checked before it
// opens the file, including the bounds that it does not check itself. boltStore verifies their contents.
//
// The file is a sequence of pages. Pages 0 and 1 are two versions of the root, and the one with the higher transaction
// ID is current. The root points to a tree of pages, whose leaves hold values or the roots of further trees. All numbers
// are little-endian.
const (
	pageHeader   = 16 // id u64, flags u16, count u16, number of pages that follow and belong to it u32
	pageElement  = 16 // leaf: flags u32, position u32, key size u32, value size u32; branch: position u32, key size u32, page u64
	branchPage   = 0x01
	leafPage     = 0x02
	bucketFlag   = 0x01 // of a leaf element: its value is the root of a tree
	bucketHeader = 16   // root page u64, sequence u64; root 0 means that the page follows

	metaMagic   = 0xED0CDAED
	metaVersion = 2
	metaBytes   = 64 // magic, version, page size, flags u32; root, sequence, free list, end, transaction, checksum u64

	maxStoreDepth = 64
	maxStorePage  = 64 << 20 // an entry is a few MiB at most
)

var errStorePage = errors.New("a page is damaged")

// storePages is a raft.db that no transaction is changing.
type storePages struct {
	f        io.ReaderAt
	size     int64
	pageSize int64
	end      uint64 // first page that was never used
	seen     map[uint64]bool
	buffers  [maxStoreDepth + 1][]byte // by depth, because the bounds of a page point into the pages above it
	// hasFreeList is set if pages outside the tree hold a list of the free ones, which this release never writes.
	hasFreeList bool
}

// checkStore returns an error if the library must not open the file. One that is missing or empty is new.
func checkStore(name string) (err error) {
	f, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return err
	}
	if info.IsDir() {
		return &fs.PathError{Op: "read", Path: name, Err: syscall.EISDIR}
	}
	_, err = readStorePages(f, info.Size())
	return err
}

// readStorePages checks all pages that the newest root reaches.
func readStorePages(f io.ReaderAt, size int64) (*storePages, error) {
	p := &storePages{f: f, size: size, seen: map[uint64]bool{}}
	root, err := p.findRoot()
	if err != nil {
		return nil, err
	}
	return p, p.checkTree(root, 0, bounds{})
}

// findRoot returns the newer version of the root. Both must be valid: each is written within one sector, so a crash does
// not tear it, and the library would silently undo the last transaction, which may be a vote or an acknowledged entry.
func (p *storePages) findRoot() (root uint64, err error) {
	newest, found := uint64(0), 0
	for _, pageSize := range []int64{int64(os.Getpagesize()), 4 << 10, 16 << 10, 64 << 10} {
		for i := range int64(2) {
			b := make([]byte, pageHeader+metaBytes)
			if _, err := p.f.ReadAt(b, i*pageSize); err != nil {
				continue
			}
			m := b[pageHeader:]
			u32, u64 := binary.LittleEndian.Uint32, binary.LittleEndian.Uint64
			sum := fnv.New64a()
			_, _ = sum.Write(m[:metaBytes-8])
			if u32(m) != metaMagic || u32(m[4:]) != metaVersion || u64(m[56:]) != sum.Sum64() || int64(u32(m[8:])) != pageSize {
				continue
			}
			found++
			if txid := u64(m[48:]); found == 1 || txid > newest {
				newest = txid
				p.pageSize, root, p.end = pageSize, u64(m[16:]), u64(m[40:])
				p.hasFreeList = u64(m[32:]) != math.MaxUint64
			}
		}
		if found > 0 {
			break
		}
	}
	if found < 2 {
		return 0, fmt.Errorf("%w: one of the first two, which name the root", errStorePage)
	}
	if int64(p.end) > p.size/p.pageSize {
		return 0, fmt.Errorf("%w: the file ends after %d bytes, it had %d pages of %d", errStorePage, p.size, p.end, p.pageSize)
	}
	return root, nil
}

// bounds is the key range [low, high) of a branch. Nil means unbounded.
type bounds struct{ low, high []byte }

// checkTree checks a page and all below it.
func (p *storePages) checkTree(id uint64, depth int, keys bounds) error {
	bad := func(why string) error {
		return fmt.Errorf("%w: %s, at byte %d", errStorePage, why, int64(id)*p.pageSize)
	}
	if id < 2 || id >= p.end || p.seen[id] || depth > maxStoreDepth {
		return bad("it is referred to wrongly")
	}
	p.seen[id] = true
	header := make([]byte, pageHeader)
	if _, err := p.f.ReadAt(header, int64(id)*p.pageSize); err != nil {
		return err
	}
	more := uint64(binary.LittleEndian.Uint32(header[12:]))
	size := int64(more+1) * p.pageSize
	if binary.LittleEndian.Uint64(header) != id || id+more >= p.end || size > maxStorePage {
		return bad("it is another one")
	}
	p.buffers[depth] = slices.Grow(p.buffers[depth], int(size))
	page := p.buffers[depth][:size:size]
	if _, err := p.f.ReadAt(page, int64(id)*p.pageSize); err != nil {
		return err
	}
	for i := id + 1; i <= id+more; i++ {
		if p.seen[i] {
			return bad("it is in use twice")
		}
		p.seen[i] = true
	}
	if err := p.checkPage(page, depth, keys); err != nil {
		return fmt.Errorf("%w, in the page at byte %d", err, int64(id)*p.pageSize)
	}
	return nil
}

// checkPage checks the elements of a page in memory. The page may be inlined in a value of another page.
func (p *storePages) checkPage(page []byte, depth int, keys bounds) error {
	if len(page) < pageHeader {
		return fmt.Errorf("%w: it is too short", errStorePage)
	}
	flags, count := binary.LittleEndian.Uint16(page[8:]), int(binary.LittleEndian.Uint16(page[10:]))
	if flags != leafPage && flags != branchPage || pageHeader+count*pageElement > len(page) || flags == branchPage && count == 0 {
		return fmt.Errorf("%w: it has flags %#x and %d elements", errStorePage, flags, count)
	}
	for i := range count {
		at := pageHeader + i*pageElement
		key, value, child, bucket, ok := readElement(page[at:], flags)
		below := bounds{key, keys.high}
		if ok && i+1 < count {
			below.high, _, _, _, ok = readElement(page[at+pageElement:], flags)
		}
		if !ok || bytes.Compare(key, keys.low) < 0 || below.high != nil && bytes.Compare(key, below.high) >= 0 {
			return fmt.Errorf("%w: element %d of %d cannot be", errStorePage, i, count)
		}
		var err error
		switch {
		case flags == branchPage:
			err = p.checkTree(child, depth+1, below)
		case bucket && len(value) < bucketHeader:
			err = fmt.Errorf("%w: a root is too short", errStorePage)
		case bucket && binary.LittleEndian.Uint64(value) == 0:
			err = p.checkPage(value[bucketHeader:], depth+1, bounds{})
		case bucket:
			err = p.checkTree(binary.LittleEndian.Uint64(value), depth+1, bounds{})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readElement returns the key and value of the element at the start of b. They are stored later in b.
func readElement(b []byte, flags uint16) (key, value []byte, child uint64, bucket, ok bool) {
	u32 := func(at int) uint64 { return uint64(binary.LittleEndian.Uint32(b[at:])) }
	var pos, keySize, valueSize uint64
	if flags == branchPage {
		pos, keySize, child = u32(0), u32(4), binary.LittleEndian.Uint64(b[8:])
	} else {
		bucket, pos, keySize, valueSize = u32(0)&bucketFlag != 0, u32(4), u32(8), u32(12)
	}
	if pos < pageElement || pos+keySize+valueSize > uint64(len(b)) {
		return nil, nil, 0, false, false
	}
	return b[pos : pos+keySize], b[pos+keySize : pos+keySize+valueSize], child, bucket, true
}
