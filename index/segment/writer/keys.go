package writer

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/chronik-stream/chronik/index/segment"
)

// keys finds the columns that determine others, as a pod's name determines its node and its labels. Those others are
// written as a table with an entry for each ordinal of the key. The test for a wrong key ends at its first contradiction,
// which usually comes within a few dozen documents.
type keys struct {
	columns []key // from the most terms to the fewest
	table   []uint32
}

type key struct {
	name     string
	terms    int
	ordinals segment.Packed
}

const (
	// maxKeys bounds the memory of the keys, and the tests for each further column.
	maxKeys = 32
	// docsPerEntry is how many documents an entry of a table must stand for to be worth its two bytes.
	docsPerEntry = 4
)

// offer makes a column a key if a table on it would be small. data has its ordinals, as they are in the segment.
func (k *keys) offer(name string, terms int, data []byte, docs int) {
	if terms*docsPerEntry > docs || terms >= math.MaxUint16 {
		return
	}
	if ordinals, err := segment.ReadPacked(slices.Clone(data), uint64(docs)); err == nil {
		k.columns = append(k.columns[max(0, len(k.columns)+1-maxKeys):], key{name, terms, ordinals})
	}
}

// appendTable appends the table for the smallest key that determines numbers, and returns its name, or "" if there is none.
func (k *keys) appendTable(out []byte, numbers []uint32) (_ []byte, name string) {
	for _, c := range slices.Backward(k.columns) {
		if !k.fill(&c, numbers) {
			continue
		}
		for _, entry := range k.table {
			out = binary.LittleEndian.AppendUint16(out, uint16(max(entry, 1)-1))
		}
		return out, c.name
	}
	return out, ""
}

// fill reports whether c determines numbers. If so, the table has one more than each number, or 0 for an ordinal without one.
func (k *keys) fill(c *key, numbers []uint32) bool {
	k.table = zeros(k.table, c.terms+1)
	var ordinals [64]uint32
	for first := 0; first < len(numbers); first += len(ordinals) {
		some := numbers[first:min(len(numbers), first+len(ordinals))]
		c.ordinals.Read(uint64(first), ordinals[:len(some)])
		for i, number := range some {
			if entry := &k.table[ordinals[i]]; *entry != number+1 {
				if *entry != 0 || number > math.MaxUint16 {
					return false
				}
				*entry = number + 1
			}
		}
	}
	return true
}
