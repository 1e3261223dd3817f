package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// bootstrapVotes stores this node's vote on which cluster to bootstrap (replication.md 4.8). Bootstrapping is a
// two-phase commit decided by the proposer, the first node on the list of initial voters:
//
//   - The proposer asks all the others to vote. Each writes the list to its disk, and from then on rejects any other
//     list.
//   - When all have voted, the proposer votes last. That write is the commit point: it creates the cluster, and no
//     other write or message does.
//   - A voter that does not know the outcome asks the proposer. "Founded" lets it bootstrap. "Abandoned" releases its
//     vote and is final, because a proposer never resumes a forgotten attempt: the next one has a different cluster ID.
//     The voter waits for as long as the proposer does not respond.
//
// A node that is on two lists of initial voters votes for only one of them, so the lists cannot form two Raft groups. A
// node that already belongs to a cluster never votes.
type bootstrapVotes struct {
	fs     vfs.FS
	file   string
	self   identity
	expect int
	point  string // Options.RestorePoint
	crash  func(line string) error

	busy    chan struct{} // holds a token while the fields below are in use, also across a write
	given   *foundation   // the vote on disk
	attempt *foundation   // proposed by this node, not decided
	refuses bool          // reject all vote requests: this node has a cluster, or is about to join one
}

// bootstrapVoteFile holds the accepted voter set. It is never removed, because other initial voters may ask late.
const bootstrapVoteFile = "pledge"

// maxBootstrapVoteFile bounds the vote file: 15 initial voters with addresses of 255 bytes.
const maxBootstrapVoteFile = 8 << 10

func openBootstrapVotes(o *Options) (*bootstrapVotes, error) {
	p := &bootstrapVotes{
		fs: o.FS, file: filepath.Join(o.DataDir, bootstrapVoteFile), self: identity{o.NodeID, o.DirectoryID},
		expect: o.BootstrapExpect, point: o.RestorePoint, crash: o.crash, busy: make(chan struct{}, 1), refuses: o.HasState,
	}
	data, err := vfs.ReadFile(p.fs, p.file, maxBootstrapVoteFile)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return p, nil
	case err != nil:
		return nil, fmt.Errorf("read the pledge: %w", err)
	}
	// The file is replaced atomically, so an unreadable one is corrupt, not torn. Guessing the vote could bootstrap a
	// second cluster.
	p.given, err = readFoundation(data)
	if err != nil {
		return nil, fmt.Errorf("the pledge in %s is damaged: %w. What to do: if this node belongs to a cluster, or never joined one, remove the file", p.file, err)
	}
	if !p.given.holds(p.self) {
		return nil, fmt.Errorf("the pledge in %s was given by another directory than %s", p.file, p.self)
	}
	return p, nil
}

// with runs one step of the protocol under the lock.
func (p *bootstrapVotes) with(ctx context.Context, step func() error) error {
	select {
	case p.busy <- struct{}{}:
		defer func() { <-p.busy }()
		return step()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// current returns this node's bootstrap vote, or nil if it has not voted.
func (p *bootstrapVotes) current(ctx context.Context) (given *foundation, err error) {
	err = p.with(ctx, func() error { given = p.given; return nil })
	return given, err
}

// accept votes for a proposed cluster. Repeating the same vote succeeds.
func (p *bootstrapVotes) accept(ctx context.Context, f *foundation) error {
	return p.with(ctx, func() error {
		switch {
		case p.given != nil && p.given.clusterID == f.clusterID:
			return nil
		case p.refuses:
			return fmt.Errorf("%w: node %s has a cluster", ErrRefused, p.self)
		case p.given != nil:
			return fmt.Errorf("%w: node %s is pledged to %s", ErrRefused, p.self, p.given.clusterID)
		case !f.holds(p.self):
			return fmt.Errorf("%w: node %s is not on the list", ErrRefused, p.self)
		case f.proposer().identity == p.self:
			return fmt.Errorf("%w: node %s has not proposed that", ErrRefused, p.self)
		case len(f.founders) != p.expect:
			return fmt.Errorf("%w: node %s expects %d founders, not %d", ErrRefused, p.self, p.expect, len(f.founders))
		case f.restore.Point != p.point:
			return fmt.Errorf("%w: node %s restores the backup %q, not %q: give all nodes the same --restore and --restore-point",
				ErrRefused, p.self, p.point, f.restore.Point)
		case p.attempt != nil && p.attempt.proposer().compare(f.proposer().identity) < 0:
			return fmt.Errorf("%w: node %s proposes a list itself", ErrRefused, p.self)
		}
		p.attempt = nil // the proposer with the lower ID wins
		return p.write(f)
	})
}

// write makes a bootstrap vote durable.
func (p *bootstrapVotes) write(f *foundation) error {
	if err := p.crash("before the pledge of " + p.self.String()); err != nil {
		return err
	}
	if err := vfs.WriteFileAtomic(p.fs, p.file, f.append(nil)); err != nil {
		return fmt.Errorf("write the pledge: %w", err)
	}
	p.given = f
	return p.crash("after the pledge of " + p.self.String())
}

// propose begins an attempt, unless this node has already voted or has a cluster.
func (p *bootstrapVotes) propose(ctx context.Context, f *foundation) (began bool, err error) {
	err = p.with(ctx, func() error {
		began = p.given == nil && !p.refuses
		if began {
			p.attempt = f
		}
		return nil
	})
	return began, err
}

// decide commits an attempt that all other nodes have voted for, by casting this node's vote. It returns false if the
// attempt has already ended.
func (p *bootstrapVotes) decide(ctx context.Context, f *foundation) (founded bool, err error) {
	err = p.with(ctx, func() error {
		if p.attempt != f || p.refuses {
			return nil
		}
		if err := p.write(f); err != nil {
			return err
		}
		p.attempt, founded = nil, true
		return nil
	})
	return founded, err
}

// abandon permanently ends a bootstrap attempt.
func (p *bootstrapVotes) abandon(ctx context.Context, f *foundation) error {
	return p.with(ctx, func() error {
		if p.attempt == f {
			p.attempt = nil
		}
		return nil
	})
}

// Outcomes of an attempt, as its proposer knows them.
const (
	outcomeAbandoned byte = iota
	outcomeOpen
	outcomeFounded
)

// outcome returns the result of a bootstrap attempt that this node may have proposed.
func (p *bootstrapVotes) outcome(ctx context.Context, clusterID uuid.ID) (outcome byte, err error) {
	err = p.with(ctx, func() error {
		switch {
		case p.given != nil && p.given.clusterID == clusterID:
			outcome = outcomeFounded
		case p.attempt != nil && p.attempt.clusterID == clusterID:
			outcome = outcomeOpen
		}
		return nil
	})
	return outcome, err
}

// release withdraws this node's vote for an attempt that its proposer has abandoned.
func (p *bootstrapVotes) release(ctx context.Context, f *foundation) error {
	return p.with(ctx, func() error {
		if p.given != f {
			return nil
		}
		if err := p.fs.Remove(p.file); err != nil {
			return fmt.Errorf("release the pledge: %w", err)
		}
		if err := p.fs.SyncDir(filepath.Dir(p.file)); err != nil {
			return fmt.Errorf("release the pledge: %w", err)
		}
		p.given = nil
		return nil
	})
}

// refuseFromNow makes this node reject all further vote requests. It reports false if the node has already voted.
func (p *bootstrapVotes) refuseFromNow(ctx context.Context) (free bool, err error) {
	err = p.with(ctx, func() error {
		free = p.given == nil
		if free {
			p.refuses, p.attempt = true, nil
		}
		return nil
	})
	return free, err
}
