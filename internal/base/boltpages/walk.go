package boltpages

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
)

const maxDepth = 64

// ErrCorrupt means that bbolt must not open the file. Other errors are those of reading it, or of a Visitor.
var ErrCorrupt = errors.New("a page is damaged")

// A Visitor is called for each element of each leaf. value is valid until it returns, and an error ends the walk.
type Visitor func(flags uint32, value []byte) error

// Tree is the pages that a meta page reaches.
type Tree struct {
	Meta
	f       io.ReaderAt
	visit   Visitor
	used    map[uint64]bool
	buffers [maxDepth + 1][]byte // by depth, because the bounds of a page point into the pages above it
}

// Walk checks all pages that meta reaches in a file of size bytes, which no transaction may be changing. That includes
// the bounds that bbolt does not check itself. visit may be nil.
func Walk(f io.ReaderAt, size int64, meta Meta, visit Visitor) (*Tree, error) {
	if meta.End > uint64(size/meta.PageSize) {
		return nil, fmt.Errorf("%w: the file ends after %d bytes, it had %d pages of %d", ErrCorrupt, size, meta.End, meta.PageSize)
	}
	t := &Tree{Meta: meta, f: f, visit: visit, used: map[uint64]bool{0: true, 1: true}}
	return t, t.checkTree(meta.root, 0, bounds{})
}

// Uses reports whether a page is a meta page or belongs to the tree. After CheckFreeList, the list's own pages count too.
func (t *Tree) Uses(id uint64) bool { return t.used[id] }

// CheckFreeList checks that the file has a list of its free pages, and that none of them is in use, because the next
// write would overwrite it. It may be called only once.
func (t *Tree) CheckFreeList() error {
	page, err := t.readPage(t.freeList, 0)
	if err != nil {
		return err
	}
	ids := page[pageHeader:]
	count := uint64(le.Uint16(page[10:]))
	if count == 0xFFFF { // then the true count comes first
		count, ids = le.Uint64(ids), ids[8:]
	}
	if flags := le.Uint16(page[8:]); flags != freeListPage || count > uint64(len(ids)/8) {
		return fmt.Errorf("%w: the free list has flags %#x and %d pages", ErrCorrupt, flags, count)
	}
	for i := range int(count) {
		if free := le.Uint64(ids[8*i:]); free >= t.End || t.used[free] {
			return fmt.Errorf("%w: page %d is listed as free, but is in use or does not exist", ErrCorrupt, free)
		}
	}
	return nil
}

// readPage returns a page with those that follow and belong to it, until the next call for the same depth. It returns
// each page only once, which ends every cycle.
func (t *Tree) readPage(id uint64, depth int) ([]byte, error) {
	at := int64(id) * t.PageSize
	if id >= t.End || t.used[id] || depth > maxDepth {
		return nil, fmt.Errorf("%w: the reference to it is invalid, at byte %d", ErrCorrupt, at)
	}
	header := make([]byte, pageHeader)
	if _, err := t.f.ReadAt(header, at); err != nil {
		return nil, err
	}
	more := uint64(le.Uint32(header[12:]))
	size := int64(more+1) * t.PageSize
	if le.Uint64(header) != id || id+more >= t.End || size > maxPageBytes {
		return nil, fmt.Errorf("%w: it has the wrong id or size, at byte %d", ErrCorrupt, at)
	}
	for i := id; i <= id+more; i++ {
		if t.used[i] {
			return nil, fmt.Errorf("%w: it is in use twice, at byte %d", ErrCorrupt, at)
		}
		t.used[i] = true
	}
	t.buffers[depth] = slices.Grow(t.buffers[depth], int(size))
	page := t.buffers[depth][:size:size]
	_, err := t.f.ReadAt(page, at)
	return page, err
}

// bounds is the key range [low, high) of a branch. Nil means unbounded.
type bounds struct{ low, high []byte }

func (b bounds) contain(key []byte) bool {
	return bytes.Compare(key, b.low) >= 0 && (b.high == nil || bytes.Compare(key, b.high) < 0)
}

// checkTree checks a page and all below it.
func (t *Tree) checkTree(id uint64, depth int, keys bounds) error {
	page, err := t.readPage(id, depth)
	if err != nil {
		return err
	}
	if err := t.checkPage(page, depth, keys); err != nil {
		return fmt.Errorf("%w, in the page at byte %d", err, int64(id)*t.PageSize)
	}
	return nil
}

// checkPage checks the elements of a page in memory. The page may be inlined in a value of another page.
func (t *Tree) checkPage(page []byte, depth int, keys bounds) error {
	if len(page) < pageHeader {
		return fmt.Errorf("%w: it is too short", ErrCorrupt)
	}
	flags, count := le.Uint16(page[8:]), int(le.Uint16(page[10:]))
	if (flags != leafPage && flags != branchPage) || pageHeader+count*pageElement > len(page) || (flags == branchPage && count == 0) {
		return fmt.Errorf("%w: it has flags %#x and %d elements", ErrCorrupt, flags, count)
	}
	for i := range count {
		at := pageHeader + i*pageElement
		e, ok := readElement(page[at:], flags)
		next := element{key: keys.high}
		if ok && i+1 < count {
			next, ok = readElement(page[at+pageElement:], flags)
		}
		if !ok || !(bounds{keys.low, next.key}).contain(e.key) {
			return fmt.Errorf("%w: element %d of %d is outside the page or out of order", ErrCorrupt, i, count)
		}
		var err error
		if flags == branchPage {
			err = t.checkTree(e.child, depth+1, bounds{e.key, next.key})
		} else {
			err = t.checkValue(e, depth)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkValue visits an element of a leaf, and checks its tree if it is a bucket.
func (t *Tree) checkValue(e element, depth int) error {
	if t.visit != nil {
		if err := t.visit(e.flags, e.value); err != nil {
			return err
		}
	}
	switch {
	case e.flags&BucketFlag == 0:
		return nil
	case len(e.value) < bucketHeader:
		return fmt.Errorf("%w: a bucket is too short", ErrCorrupt)
	case le.Uint64(e.value) == 0:
		return t.checkPage(e.value[bucketHeader:], depth+1, bounds{})
	}
	return t.checkTree(le.Uint64(e.value), depth+1, bounds{})
}
