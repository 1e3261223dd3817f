package schemaid

import (
	"maps"
	"math"
)

// A search reads records again, so an index and the decoder must agree on what each id means. That can change: a schema
// is imported after its records, or deleted permanently. An index therefore keeps the Uses of its records.

// Sum stands for the content of a schema.
type Sum uint64

const (
	// Missing is the Sum of a Ref that names no schema.
	Missing Sum = 0
	// mixed is the fingerprint of a Ref that has referred to two different schemas. No schema has this value.
	mixed Sum = math.MaxUint64
)

// State summarizes a registry.
type State struct {
	// Active is false while the cluster may have nodes that do not decode. No schema exists then.
	Active bool
	// Subjects is false while the cluster may have nodes that cannot read a Ref with a Subject, or a report of Faults.
	Subjects bool
	External bool // it is not the built-in registry
	// Generation changes whenever the meaning of a Ref does, except by the registration of an id above LastID.
	Generation uint64
	LastID     int32
}

// Registry is what Uses are compared with. Its methods never wait.
type Registry interface {
	State() State
	// Peek returns what a Ref means now. known is false if finding out takes a request.
	Peek(Ref) (_ Sum, known bool)
}

// maxListed bounds Uses.Sums, which an index writes with each batch. Binary data can name any number of ids by chance.
const maxListed = 256

// Parts is a set of the parts of a record.
type Parts uint8

// The parts that can name a schema.
const (
	Keys Parts = 1 << iota
	Values
)

// Affect reports whether a search depends on these parts. Keys count only if it reads them, since many binary numbers look
// like a schema id.
func (p Parts) Affect(readsKeys func() bool) bool { return p&Values != 0 || p&Keys != 0 && readsKeys() }

// Faults has the parts of some records whose text may be wrong.
type Faults struct {
	Lacks  Parts `json:"lacks,omitempty"`  // not decoded, because their schema was missing or unusable
	Doubts Parts `json:"doubts,omitempty"` // perhaps misread, because their id may mean another schema
}

// Include adds the faults of other records.
func (f *Faults) Include(other Faults) {
	f.Lacks |= other.Lacks
	f.Doubts |= other.Doubts
}

// Uses says what the Refs of some records meant when they were decoded. The zero value has none.
type Uses struct {
	Sums map[Ref]Sum `json:"sums,omitempty"`
	// Overflow says that Sums is incomplete. The others are right as long as the registry is in this Generation, and has
	// not assigned NextMissing.
	Overflow    bool   `json:"overflow,omitempty"`
	Generation  uint64 `json:"generation,omitempty"`
	NextMissing int32  `json:"next_missing,omitempty"` // the lowest id that was not assigned yet; 0 for none
	Faults
}

// Add notes a lookup that began when the registry was in a state.
func (u *Uses) Add(ref Ref, sum Sum, at State) {
	if sum == Missing && ref.ID > at.LastID {
		u.missed(ref.ID)
	}
	u.add(ref, sum, at.Generation)
}

func (u *Uses) missed(id int32) {
	if id != 0 && (u.NextMissing == 0 || id < u.NextMissing) {
		u.NextMissing = id
	}
}

func (u *Uses) add(ref Ref, sum Sum, generation uint64) {
	if u.Sums == nil {
		u.Sums, u.Generation = map[Ref]Sum{}, generation
	}
	switch old, listed := u.Sums[ref]; {
	case listed && old != sum:
		u.Sums[ref] = mixed
	case listed || len(u.Sums) < maxListed:
		u.Sums[ref] = sum
	default:
		u.Overflow = true
	}
}

// Union returns the Uses of the records of u and of later ones. It changes neither.
func (u Uses) Union(later Uses) Uses {
	if later.Sums == nil {
		return u
	}
	u.Sums = maps.Clone(u.Sums)
	if !u.Overflow {
		u.Generation = later.Generation
	}
	for ref, sum := range later.Sums {
		u.add(ref, sum, later.Generation)
	}
	u.Overflow = u.Overflow || later.Overflow
	u.Include(later.Faults)
	u.missed(later.NextMissing)
	return u
}

// Stale reports whether some of the records would be decoded differently now.
func (u Uses) Stale(r Registry) bool {
	for ref, sum := range u.Sums {
		if now, known := r.Peek(ref); sum == mixed || known && now != sum {
			return true
		}
	}
	if !u.Overflow {
		return false
	}
	now := r.State()
	return now.Generation != u.Generation || u.NextMissing != 0 && now.LastID >= u.NextMissing
}
