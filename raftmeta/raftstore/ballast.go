package raftstore

import (
	"github.com/hashicorp/raft"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// ballastStore makes room before each write if another program has filled the disk, because a failed write ends the
// process.
type ballastStore struct {
	Store
	ballast *budget.Ballast
}

// WithBallast wraps a store, so that its writes may use the space of the ballast.
func WithBallast(inner Store, ballast *budget.Ballast) Store { return ballastStore{inner, ballast} }

func (s ballastStore) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

func (s ballastStore) StoreLogs(logs []*raft.Log) error {
	size := 0
	for _, entry := range logs {
		size += len(entry.Data) + EntryOverhead
	}
	return s.ballast.WriteMetadata(int64(size), func() error { return s.Store.StoreLogs(logs) })
}

func (s ballastStore) DeleteRange(min, max uint64) error {
	return s.ballast.WriteMetadata(0, func() error { return s.Store.DeleteRange(min, max) })
}

func (s ballastStore) Set(key, value []byte) error {
	return s.ballast.WriteMetadata(0, func() error { return s.Store.Set(key, value) })
}

func (s ballastStore) SetUint64(key []byte, value uint64) error {
	return s.ballast.WriteMetadata(0, func() error { return s.Store.SetUint64(key, value) })
}
