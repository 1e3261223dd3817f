package broker

import (
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/raftmeta"
)

// fileShares divides the process's file descriptors so that no use can starve another. The rest is for the metadata log,
// the admin socket, and briefly opened files.
type fileShares struct {
	limit       int // of the process
	segments    int // see log.DirOptions.MaxOpenFiles
	used        int // see log.DirOptions.MaxUsedFiles
	chunks      int // open chunks of indexes, half of them sealed
	http        int // connections to the HTTP port
	peers       int // connections from and to other nodes
	connections int // Kafka client connections; the upper limit for max.connections
}

const (
	otherFiles       = 100
	filesPerSegment  = 6    // the log and two indexes, doubled for files that the journal or a reader still holds
	filesPer2Chunks  = 3    // a root.bolt for each chunk, and the segment that the unsealed chunk is writing
	allSegments      = 2000 // a larger cache does not help
	allChunks        = 20_000
	allPeers         = 2048
	leastConnections = 10
	// roomyFiles is enough for most nodes. A lower limit slows nodes that have many clients or partitions.
	roomyFiles = 10_000

	// Connections also hold buffers and stacks, so each needs this much of the process's memory: several times what an
	// idle one takes.
	memoryPerHTTP  = 1 << 20
	memoryPerKafka = 64 << 10
)

func shareFiles(p budget.Process) fileShares {
	rest := max(p.Descriptors-otherFiles, 0)
	s := fileShares{limit: p.Descriptors}
	s.segments = min(max(rest/2/filesPerSegment, 4), allSegments)
	s.used = max(rest/4, 3*s.segments)
	s.chunks = min(max(rest/16, 4), allChunks)
	s.http = max(int(min(int64(rest/12), p.MemoryBytes/memoryPerHTTP)), leastConnections)
	s.peers = min(rest/12, allPeers)
	left := rest - s.segments*filesPerSegment - s.chunks*filesPer2Chunks/2 - s.http - s.peers
	s.connections = max(int(min(int64(left), p.MemoryBytes/memoryPerKafka)), leastConnections)
	return s
}

// sharedConnections adds to the limits of tenants a share of this node's Kafka connections.
type sharedConnections struct {
	kafka.Tenants
	pool *budget.Pool
}

// shareConnections divides what one address may have among the tenants, which often come through the same proxy.
func (b *Broker) shareConnections(tenants kafka.Tenants) kafka.Tenants {
	ofOneAddress := budget.Share(int64(b.files.connections), 0)
	return sharedConnections{tenants, b.budget.NewPool("tenant_connections", ofOneAddress)}
}

// Enter implements kafka.Tenants.
func (s sharedConnections) Enter(tenant string) (func(), error) {
	held, err := s.pool.Reserve(tenant, 1)
	if err != nil {
		return nil, fmt.Errorf("tenant %s has its share of this node's connections: %w", tenant, err)
	}
	leave, err := s.Tenants.Enter(tenant)
	if err != nil {
		held.Release()
		return nil, err
	}
	return sync.OnceFunc(func() { leave(); held.Release() }), nil
}

// admit returns a reason if the address has exceeded its connection rate quota. The local socket has no quota.
func (b *Broker) admit(remote net.Addr) (refused string) {
	if tcp, ok := remote.(*net.TCPAddr); ok && !b.quotas.Admit(tcp.AddrPort().Addr().Unmap(), time.Now()) {
		return raftmeta.ConnectionCreationRate.String()
	}
	return ""
}

// warnOfFiles logs a warning if the descriptor limit can slow the node or make it reject clients.
func (b *Broker) warnOfFiles() {
	if s := b.files; s.limit < roomyFiles {
		b.logger.Warn("this process may open few files; raise the limit (LimitNOFILE=65536 in systemd, --ulimit nofile=65536 in Docker, ulimit -n 65536 in a shell)",
			"limit", s.limit, "connections", min(s.connections, b.settings.Broker().MaxConnections), "segments_kept_open", s.segments)
	}
}
