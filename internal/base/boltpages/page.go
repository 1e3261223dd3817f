// Package boltpages reads the private page format of bbolt. Its pages have no checksums, and bbolt trusts the numbers in
// them: on a corrupt page it crashes the process or loops forever. So a file is checked with this package before bbolt
// maps it. Every function terminates and stays within the file, whatever the file contains.
//
// The file is a sequence of pages of one size. Pages 0 and 1 are meta pages, two versions of the file's root. The root
// points to a tree of pages, whose leaves hold values or buckets, which are the roots of further trees. All numbers are
// little-endian on the supported machines.
package boltpages

import (
	"encoding/binary"
	"errors"
	"hash/fnv"
	"io"
	"math"
	"os"
)

const (
	pageHeader   = 16 // id u64, flags u16, count u16, number of pages that follow and belong to it u32
	pageElement  = 16 // leaf: flags u32, position u32, key size u32, value size u32; branch: position u32, key size u32, page u64
	bucketHeader = 16 // root page u64, sequence u64; root 0 means that the page follows

	branchPage   = 0x01
	leafPage     = 0x02
	freeListPage = 0x10

	metaMagic   = 0xED0CDAED
	metaVersion = 2
	metaBytes   = 64 // magic, version, page size, flags u32; root, sequence, free list, end, transaction, checksum u64

	maxPageBytes = 64 << 20 // with the pages that follow; a value is a few MiB at most
)

// BucketFlag marks an element of a leaf whose value is a bucket. bbolt sets no other flag, and ignores the others.
const BucketFlag = 0x01

var le = binary.LittleEndian

// Meta is a meta page.
type Meta struct {
	PageSize int64
	End      uint64 // the first page that was never used

	root        uint64
	freeList    uint64
	transaction uint64
}

// HasFreeList reports whether pages outside the tree hold a list of the free ones.
func (m Meta) HasFreeList() bool { return m.freeList != math.MaxUint64 }

// ReadMeta returns the newest valid meta page of a file with pages of pageSize bytes, and how many of the two are valid.
// bbolt opens a file with only one, which undoes the last transaction if the other was newer. The caller decides whether
// that is acceptable.
func ReadMeta(f io.ReaderAt, pageSize int64) (newest Meta, valid int) {
	page := make([]byte, pageHeader+metaBytes)
	for id := range int64(2) {
		if _, err := f.ReadAt(page, id*pageSize); err != nil {
			continue
		}
		m := page[pageHeader:]
		sum := fnv.New64a()
		_, _ = sum.Write(m[:metaBytes-8])
		if le.Uint32(m) != metaMagic || le.Uint32(m[4:]) != metaVersion || le.Uint64(m[56:]) != sum.Sum64() || int64(le.Uint32(m[8:])) != pageSize {
			continue
		}
		valid++
		if transaction := le.Uint64(m[48:]); valid == 1 || transaction > newest.transaction {
			newest = Meta{PageSize: pageSize, End: le.Uint64(m[40:]), root: le.Uint64(m[16:]), freeList: le.Uint64(m[32:]), transaction: transaction}
		}
	}
	return newest, valid
}

// element is an entry of a branch or a leaf.
type element struct {
	key   []byte
	value []byte // of a leaf
	flags uint32 // of a leaf
	child uint64 // of a branch
}

// readElement returns the element at the start of b, or false if its key and value are not stored later in b.
func readElement(b []byte, pageFlags uint16) (e element, ok bool) {
	u32 := func(at int) uint64 { return uint64(le.Uint32(b[at:])) }
	var pos, keySize, valueSize uint64
	if pageFlags == branchPage {
		pos, keySize = u32(0), u32(4)
		e.child = le.Uint64(b[8:])
	} else {
		pos, keySize, valueSize = u32(4), u32(8), u32(12)
		e.flags = le.Uint32(b)
	}
	if pos < pageElement || pos+keySize+valueSize > uint64(len(b)) {
		return element{}, false
	}
	e.key, e.value = b[pos:][:keySize], b[pos+keySize:][:valueSize]
	return e, true
}

// Scavenge passes take every key and value that it can read from any leaf of a file, without using the meta pages or
// the tree. That includes free pages, so take may get older versions of a key too. It may keep the slices.
func Scavenge(f io.ReaderAt, take func(key, value []byte)) {
	pageSize := int64(os.Getpagesize())
	header := make([]byte, pageHeader)
	for at := int64(0); ; at += pageSize {
		if _, err := f.ReadAt(header, at); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			continue // perhaps a bad sector; the next page may be readable
		}
		size := (int64(le.Uint32(header[12:])) + 1) * pageSize
		if le.Uint64(header) != uint64(at/pageSize) || size > maxPageBytes {
			continue
		}
		page := make([]byte, size)
		n, _ := f.ReadAt(page, at) // a short read is detected when the page is decoded
		scavengeLeaf(page[:n], take)
	}
}

// scavengeLeaf reads one page, or a page within a page, as far as it can.
func scavengeLeaf(page []byte, take func(key, value []byte)) {
	if len(page) < pageHeader || le.Uint16(page[8:]) != leafPage {
		return
	}
	for i := range min(int(le.Uint16(page[10:])), (len(page)-pageHeader)/pageElement) {
		switch e, ok := readElement(page[pageHeader+i*pageElement:], leafPage); {
		case !ok:
		case e.flags&BucketFlag == 0:
			take(e.key, e.value)
		case len(e.value) > bucketHeader:
			scavengeLeaf(e.value[bucketHeader:], take)
		}
	}
}
