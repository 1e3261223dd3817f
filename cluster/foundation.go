package cluster

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// foundation is a proposed cluster: its ID and its sorted initial voters, the first of which is the proposer. Each
// attempt generates a random cluster ID, so the ID also identifies the attempt: two foundations with the same ID are
// equal.
type foundation struct {
	clusterID uuid.ID
	founders  []founder
	restore   Restore
}

// Restore names the backup from which a new cluster starts. The zero value is none.
type Restore struct {
	Point string // at most 255 bytes
	At    int64  // the proposer's time in Unix ms, so that all initial voters compute the same metadata
}

type founder struct {
	identity
	address string // of the peer port
}

func (f *foundation) proposer() founder { return f.founders[0] }

func (f *foundation) holds(id identity) bool {
	return slices.ContainsFunc(f.founders, func(x founder) bool { return x.identity == id })
}

// servers returns the initial voters as Raft servers.
func (f *foundation) servers() []raftmeta.Server {
	var list []raftmeta.Server
	for _, x := range f.founders {
		list = append(list, raftmeta.Server{ID: x.String(), Address: x.address})
	}
	return list
}

// The versions of a foundation's encoding. Releases without backups reject the second.
const (
	foundationVersion = 1
	restoringVersion  = 2
)

var (
	errFoundation = errors.New("not a list of founders")
	castagnoli    = crc32.MakeTable(crc32.Castagnoli)
)

// append encodes a foundation, for both requests and the file: version, cluster ID [16], number of initial voters
// uint8, then for each voter its node ID int32, directory ID [16], address length uvarint and address, and finally a
// CRC-32C of all preceding bytes. Version 2 adds the restore before the CRC: its point, encoded like an address, and
// its time int64.
func (f *foundation) append(dst []byte) []byte {
	start := len(dst)
	dst = append(append(dst, foundationVersion), f.clusterID[:]...)
	dst = append(dst, byte(len(f.founders)))
	for _, x := range f.founders {
		dst = appendPeerAddress(appendIdentity(dst, x.identity), x.address)
	}
	if f.restore.Point != "" {
		dst[start] = restoringVersion
		dst = binary.BigEndian.AppendUint64(appendPeerAddress(dst, f.restore.Point), uint64(f.restore.At))
	}
	return binary.BigEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

// readFoundation decodes and validates a foundation.
func readFoundation(b []byte) (*foundation, error) {
	const header = 1 + 16 + 1
	if len(b) < header+4 || b[0] != foundationVersion && b[0] != restoringVersion {
		return nil, errFoundation
	}
	body := b[:len(b)-4]
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(b[len(body):]) {
		return nil, errFoundation
	}
	f := &foundation{clusterID: uuid.ID(body[1:])}
	count, rest := int(body[header-1]), body[header:]
	for range count {
		if len(rest) < identityBytes {
			return nil, errFoundation
		}
		x := founder{identity: readIdentity(rest)}
		var ok bool
		x.address, rest, ok = readPeerAddress(rest[identityBytes:])
		if !ok {
			return nil, errFoundation
		}
		if len(f.founders) > 0 && f.founders[len(f.founders)-1].compare(x.identity) >= 0 {
			return nil, errFoundation // not sorted, or a duplicate
		}
		f.founders = append(f.founders, x)
	}
	if b[0] == restoringVersion {
		point, at, ok := readPeerAddress(rest)
		if !ok || point == "" || len(at) != 8 {
			return nil, errFoundation
		}
		f.restore, rest = Restore{point, int64(binary.BigEndian.Uint64(at))}, nil
	}
	if count == 0 || count > maxExpect || len(rest) > 0 || f.clusterID.IsZero() {
		return nil, errFoundation
	}
	return f, nil
}
