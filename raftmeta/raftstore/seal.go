package raftstore

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// sealIndex is the index of the entry that holds the seal. The Raft log never gets there.
const sealIndex = math.MaxUint64

// seal says what raft.db must contain after a transaction. A checksum in each entry cannot show that the newest entries or a
// vote are missing. raft-boltdb hides its transactions, but writes all entries of one call in one, so the seal is an entry too.
type seal struct {
	TxID uint64 `json:"tx"`
	// Open means that one more transaction may follow without a seal: that of opening the file, or that of a deletion.
	Open    bool              `json:"open,omitempty"`
	Entries indexSet          `json:"entries"`
	Values  map[string][]byte `json:"values"` // term and vote
}

func (s seal) entry() *raft.Log {
	data, _ := json.Marshal(s) // it has only numbers and bytes
	return withChecksum(&raft.Log{Index: sealIndex, Term: 1, Type: raft.LogNoop, Data: data})
}

func sealOf(entry *raft.Log) (s seal, err error) {
	err = json.Unmarshal(entry.Data, &s)
	return s, err
}

// covers reports whether a file may be at a transaction.
func (s seal) covers(txID uint64) bool { return txID == s.TxID || s.Open && txID == s.TxID+1 }

// indexSet is ascending ranges that do not touch, each with its first and last index. A log has a gap after it has received a
// snapshot. Changes return a new set.
type indexSet [][2]uint64

func (s indexSet) has(index uint64) bool {
	return slices.ContainsFunc(s, func(r [2]uint64) bool { return r[0] <= index && index <= r[1] })
}

func (s indexSet) count() (n uint64) {
	for _, r := range s {
		n += r[1] - r[0] + 1
	}
	return n
}

func (s indexSet) with(index uint64) indexSet {
	added := [2]uint64{index, index}
	var below, above indexSet
	for _, r := range s {
		switch {
		case r[1]+1 < index:
			below = append(below, r)
		case r[0] > index+1:
			above = append(above, r)
		default:
			added = [2]uint64{min(added[0], r[0]), max(added[1], r[1])}
		}
	}
	return append(append(below, added), above...)
}

func (s indexSet) without(first, last uint64) (rest indexSet) {
	if first > last {
		return s
	}
	for _, r := range s {
		if r[0] < first {
			rest = append(rest, [2]uint64{r[0], min(r[1], first-1)})
		}
		if r[1] > last {
			rest = append(rest, [2]uint64{max(r[0], last+1), r[1]})
		}
	}
	return rest
}

var storeCRC = crc32.MakeTable(crc32.Castagnoli)

func entryKey(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }

// entrySum covers all that the Raft library acts on.
func entrySum(entry *raft.Log) []byte {
	head := append(binary.BigEndian.AppendUint64(entryKey(entry.Index), entry.Term), byte(entry.Type))
	return binary.BigEndian.AppendUint32(nil, crc32.Update(crc32.Checksum(head, storeCRC), storeCRC, entry.Data))
}

func withChecksum(entry *raft.Log) *raft.Log {
	stored := *entry
	stored.Extensions = entrySum(entry)
	return &stored
}

// verifyEntry checks an entry that was stored under an index, and removes its checksum. Releases up to 0.3 wrote none.
func verifyEntry(index uint64, entry *raft.Log) (summed bool, _ error) {
	sum := entry.Extensions
	entry.Extensions = nil
	switch {
	case len(sum) > 0 && !bytes.Equal(sum, entrySum(entry)) && !mutant.On(mutant.RaftEntryUnchecked):
		return true, errors.New("it does not match its checksum")
	case entry.Index != index || entry.Term == 0:
		return true, fmt.Errorf("it has index %d and term %d", entry.Index, entry.Term)
	}
	return len(sum) > 0, nil
}
