package stats

import (
	"maps"
	"math"
	"math/bits"
	"slices"

	"github.com/chronik-stream/chronik/index/internal/coder"
)

const (
	registerBits = 14 // 16,384 registers: 0.8 % standard error
	registers    = 1 << registerBits
)

// Sketch estimates the number of distinct hashes added to it. It is exact up to a threshold, apart from 64-bit
// collisions, and uses HyperLogLog above that. Equal sets give equal sketches, regardless of insertion order and
// merging.
type Sketch struct {
	exactly   int
	hashes    map[uint64]struct{} // nil once there were more than the threshold
	registers []uint8
}

// NewSketch returns an empty Sketch that counts up to exactly hashes without error.
func NewSketch(exactly int) *Sketch { return &Sketch{exactly: exactly, hashes: map[uint64]struct{}{}} }

// Add adds the Hash of a value.
func (s *Sketch) Add(hash uint64) {
	if s.hashes == nil {
		s.register(hash)
		return
	}
	s.hashes[hash] = struct{}{}
	if len(s.hashes) > s.exactly {
		s.overflow()
	}
}

// overflow switches from exact hashes to registers.
func (s *Sketch) overflow() {
	s.registers = make([]uint8, registers)
	for hash := range s.hashes {
		s.register(hash)
	}
	s.hashes = nil
}

func (s *Sketch) register(hash uint64) {
	at := hash >> (64 - registerBits)
	rank := uint8(bits.LeadingZeros64(hash<<registerBits|1<<(registerBits-1))) + 1
	s.registers[at] = max(s.registers[at], rank)
}

// Merge adds the hashes of o.
func (s *Sketch) Merge(o *Sketch) {
	if o.hashes != nil {
		for hash := range o.hashes {
			s.Add(hash)
		}
		return
	}
	if s.hashes != nil {
		s.overflow()
	}
	for i, rank := range o.registers {
		s.registers[i] = max(s.registers[i], rank)
	}
}

// Estimate returns the number of distinct hashes. A small number is estimated from how many registers stayed empty.
func (s *Sketch) Estimate() int64 {
	if s.hashes != nil {
		return int64(len(s.hashes))
	}
	var byRank [256]uint32
	for _, rank := range s.registers {
		byRank[rank]++
	}
	sum, empty := 0.0, float64(byRank[0])
	for rank, n := range byRank[:64] {
		sum += math.Ldexp(float64(n), -rank)
	}
	const m = float64(registers)
	estimate := 0.7213 / (1 + 1.079/m) * m * m / sum
	if estimate <= 2.5*m && empty > 0 {
		estimate = m * math.Log(m/empty)
	}
	return int64(math.Round(estimate))
}

// Code encodes s, or decodes into an empty s. Equal sketches have the same encoding.
func (s *Sketch) Code(c *coder.Coder) {
	overflowed := s.hashes == nil
	c.Bool(&overflowed)
	if overflowed {
		if c.Decoding() {
			s.overflow()
		}
		c.Raw(s.registers)
		c.Require(slices.Max(s.registers) <= 64-registerBits+1)
		return
	}
	hashes := slices.Sorted(maps.Keys(s.hashes))
	coder.List(c, &hashes, func(hash *uint64) {
		c.Fixed64(hash)
		if c.Decoding() {
			s.Add(*hash)
		}
	})
}

// Hash is a hash of a value and its kind, the same on every node and in every release: FNV-1a, whose bits are then
// mixed as HyperLogLog needs them.
func Hash(kind byte, term []byte) uint64 {
	const offset, prime = 14695981039346656037, 1099511628211
	h := (offset ^ uint64(kind)) * prime
	for _, c := range term {
		h = (h ^ uint64(c)) * prime
	}
	h ^= h >> 33
	h *= 0xff51afd7ed558ccd
	h ^= h >> 33
	h *= 0xc4ceb9fe1a85ec53
	return h ^ h>>33
}

// hashCost is the memory of a hash in the map, in bytes.
const hashCost = 32

// Bytes returns the memory of s. It spreads the registers over the hashes that lead to them. So merging two sketches never takes more than both
// were counted for, however low the precision threshold is.
func (s *Sketch) Bytes() int64 {
	if s.hashes == nil {
		return registers
	}
	return int64(len(s.hashes) * max(hashCost, registers/(s.exactly+1)))
}
