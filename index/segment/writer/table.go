package writer

import (
	"bytes"
	"hash/maphash"
	"math/bits"
	"math/rand/v2"
)

// table numbers the terms of a Column in the order of their arrival. A Go map would take an allocation for each.
//
// Cache misses are most of the cost. So a slot has the high bits of the hash above the number of its term, from 1, and
// a short term is compared by its head alone.
type table struct {
	text  []byte   // of all terms
	slots []uint32 // a hash table with linear probing. Its length is a power of two
	terms []term
}

type term struct {
	head       uint64 // see head
	start, end uint32 // in text
	hash       uint32
}

// The seeds are random, so that a producer cannot choose colliding terms. No segment depends on them.
var (
	seed       = maphash.MakeSeed()
	shortSeeds = [2]uint64{rand.Uint64(), rand.Uint64()}
)

// hashShort hashes a text of up to eight bytes by its head, as wyhash does.
func hashShort(head uint64, length int) uint32 {
	hi, lo := bits.Mul64(head^shortSeeds[0], shortSeeds[1]^uint64(length))
	hi, lo = bits.Mul64(hi^shortSeeds[1], lo^shortSeeds[0])
	return uint32(hi ^ lo)
}

// find returns the number of a term, from 1. If that is 0, it also returns the term's hash and the slot for it.
func (t *table) find(text []byte) (number, hash, slot uint32) {
	if 2*len(t.terms) >= len(t.slots) {
		t.grow()
	}
	first := head(text)
	if len(text) <= 8 {
		hash = hashShort(first, len(text))
	} else {
		hash = uint32(maphash.Bytes(seed, text))
	}
	mask := uint32(len(t.slots) - 1)
	for slot = hash & mask; t.slots[slot] != 0; slot = (slot + 1) & mask {
		if (t.slots[slot]^hash)&^mask != 0 {
			continue
		}
		number = t.slots[slot] & mask
		found := &t.terms[number-1]
		if found.head == first && int(found.end-found.start) == len(text) && (len(text) <= 8 || bytes.Equal(t.textOf(found), text)) {
			return number, hash, slot
		}
	}
	return 0, hash, slot
}

// Intern returns the number of a term, from 1, and copies the term if it is new. A segment has only the terms of its documents.
func (t *table) Intern(text []byte) uint32 {
	number, hash, slot := t.find(text)
	if number > 0 {
		return number
	}
	start := uint32(len(t.text))
	t.text = append(t.text, text...)
	t.terms = append(t.terms, term{head: head(text), start: start, end: uint32(len(t.text)), hash: hash})
	t.slots[slot] = hash&^uint32(len(t.slots)-1) | uint32(len(t.terms))
	return uint32(len(t.terms))
}

func (t *table) grow() {
	size := max(16, 4*len(t.slots))
	t.slots = resized(t.slots, size)
	clear(t.slots)
	mask := uint32(size - 1)
	for id := range t.terms {
		hash := t.terms[id].hash
		slot := hash & mask
		for t.slots[slot] != 0 {
			slot = (slot + 1) & mask
		}
		t.slots[slot] = hash&^mask | uint32(id+1)
	}
}

func (t *table) textOf(one *term) []byte { return t.text[one.start:one.end] }
