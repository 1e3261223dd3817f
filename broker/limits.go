package broker

import (
	"net"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// fileShares divides the file descriptors that the process may have among those who keep many open. What is left is for
// the metadata log, other nodes, and files that are open for a moment.
type fileShares struct {
	limit       int // of the process
	segments    int // see log.DirOptions.MaxOpenFiles
	used        int // see log.DirOptions.MaxUsedFiles
	chunks      int // most that search.max.open.chunks can mean
	connections int // most that max.connections can mean
}

const (
	otherFiles       = 100
	filesPerSegment  = 6 // the file and two indexes; and as much again while the journal holds its bytes
	filesPerChunk    = 2
	allSegments      = 2000 // more are of no use
	leastConnections = 10

	// roomyFiles is enough for most nodes. With less, many clients or partitions are felt.
	roomyFiles = 10_000
)

func shareFiles(limit int) fileShares {
	rest := max(limit-otherFiles, 0)
	s := fileShares{limit: limit}
	s.segments = min(max(rest/2/filesPerSegment, 4), allSegments)
	s.used = max(rest/4, 3*s.segments)
	s.chunks = max(rest/8/filesPerChunk, 4)
	s.connections = max(rest-s.segments*filesPerSegment-min(s.chunks, 256)*filesPerChunk, leastConnections)
	return s
}

// admit says whether an address has a quota that forbids another connection now. The local socket has none.
func (b *Broker) admit(remote net.Addr) (refused string) {
	if tcp, ok := remote.(*net.TCPAddr); ok && !b.quotas.Admit(tcp.AddrPort().Addr().Unmap(), time.Now()) {
		return raftmeta.ConnectionCreationRate.String()
	}
	return ""
}

// warnOfFiles tells the operator of a limit that makes the node slower than it could be, or refuse clients.
func (b *Broker) warnOfFiles() {
	if s := b.files; s.limit < roomyFiles {
		b.logger.Warn("this process may open few files; raise the limit (LimitNOFILE=65536 in systemd, --ulimit nofile=65536 in Docker, ulimit -n 65536 in a shell)",
			"limit", s.limit, "connections", min(s.connections, b.settings.Broker().MaxConnections), "segments_kept_open", s.segments)
	}
}
