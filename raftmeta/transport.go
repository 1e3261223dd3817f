package raftmeta

import (
	"io"

	"github.com/hashicorp/raft"
)

// namedTransport dials HOST:PORT/SERVER-ID instead of the bare address, so that the stream layer can verify the server's
// identity. A different server, such as a wiped one, may have the address by now, and its votes and acknowledgments must
// never count for its predecessor (replication.md 4.7, I24).
type namedTransport struct{ *raft.NetworkTransport }

func named(id raft.ServerID, target raft.ServerAddress) raft.ServerAddress {
	return target + "/" + raft.ServerAddress(id)
}

// AppendEntriesPipeline disables pipelining. The library's pipeline can deadlock: its decoder exits on a newer term or a
// gap while its sender waits for the decoder, and Shutdown then hangs. With one entry in flight at a time, a pipeline
// would gain little anyway.
func (t namedTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (t namedTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	return t.NetworkTransport.AppendEntries(id, named(id, target), args, resp)
}

func (t namedTransport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return t.NetworkTransport.RequestVote(id, named(id, target), args, resp)
}

func (t namedTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return t.NetworkTransport.RequestPreVote(id, named(id, target), args, resp)
}

func (t namedTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	return t.NetworkTransport.InstallSnapshot(id, named(id, target), args, resp, data)
}

func (t namedTransport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return t.NetworkTransport.TimeoutNow(id, named(id, target), args, resp)
}
