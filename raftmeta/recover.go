package raftmeta

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronik-stream/chronik/raftmeta/raftstore"
)

// ErrNoState means that a directory holds no metadata log.
var ErrNoState = errors.New("there is no metadata log")

// Remains describes the Raft state in a stopped server's directory.
type Remains struct {
	// LastTerm and LastIndex identify the last entry. The most up-to-date survivor has the highest term, and then the
	// highest index.
	LastTerm, LastIndex uint64
	Members             []Member
}

// Examine reads the directory of a server that is not running.
func Examine(dir string, logger *slog.Logger) (r Remains, err error) {
	d, err := openRemains(dir, logger)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, d.store.Close()) }()
	return d.read()
}

// Recover makes one server the only voter of its group, using the contents of its directory. Use it when a majority of
// the voters is permanently lost. The server must be a member and must not be running. No other server may ever return
// with its old log, or two groups would each act as the cluster.
//
// Entries that may not have been committed count as committed, and those that only lost servers held are lost: see
// AfterRollback. It returns the image that the server will start from. After an error, it is safe to call it again.
func Recover(dir, serverID string, logger *slog.Logger) (im *Image, err error) {
	return recoverAlone(dir, serverID, logger, false)
}

// recoverAlone implements Recover and Salvage. A salvaged log may lack entries, even the group's configuration.
func recoverAlone(dir, serverID string, logger *slog.Logger, salvaged bool) (im *Image, err error) {
	d, err := openRemains(dir, logger)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, d.store.Close()) }()
	r, err := d.read()
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(r.Members, func(m Member) bool { return m.ID == serverID })
	self := raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(serverID), Address: raft.ServerAddress(serverID)} // it announces its real address once it leads
	switch {
	case at >= 0:
		self.Address = raft.ServerAddress(r.Members[at].Address)
	case !salvaged:
		return nil, fmt.Errorf("recover %s: server %s is none of its members", dir, serverID)
	}
	machine := d.machine()
	now := time.Now()
	applied, snapshots := rolledBackFSM{machine, now}, jumpingSnapshots{d.snapshots, jumpAt(now)}
	err = raftstore.Contained(func() error {
		return raft.RecoverCluster(d.config, applied, d.store, d.store, snapshots, d.transport(), raft.Configuration{Servers: []raft.Server{self}})
	})
	if err != nil && !errors.Is(machine.halted, ErrUnsupportedCommand) {
		err = raftstore.Damaged(dir, err)
	}
	if err != nil {
		return nil, fmt.Errorf("recover %s: %w", dir, err)
	}
	return machine.feed.image.Load(), nil
}

// rolledBackFSM applies AfterRollback to the image from which a recovery makes its snapshot.
type rolledBackFSM struct {
	*fsm
	now time.Time
}

func (f rolledBackFSM) Snapshot() (raft.FSMSnapshot, error) {
	f.feed.publish(AfterRollback(f.feed.image.Load(), f.now), &dirtySet{all: true})
	return f.fsm.Snapshot()
}

// jumpingSnapshots stores the snapshot of a recovery under an index that the lost entries cannot have reached. The
// Raft log continues after it.
type jumpingSnapshots struct {
	raft.SnapshotStore
	jump jump
}

func (s jumpingSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	return s.SnapshotStore.Create(version, s.jump.counter(index), term, members, membersIndex, t)
}

// remains is an open directory of a server that is not running.
type remains struct {
	dir       string
	config    *raft.Config
	store     raftstore.Store // its lock keeps a running server out
	snapshots raft.SnapshotStore
}

func openRemains(dir string, logger *slog.Logger) (*remains, error) {
	exists, err := raftstore.HasState(dir)
	if err != nil {
		return nil, err
	}
	if !exists {
		return nil, fmt.Errorf("%s: %w", dir, ErrNoState)
	}
	o := Options{Dir: dir, ServerID: "none", Logger: logger}
	o = o.withDefaults()
	d := &remains{dir: dir, config: o.raftConfig()}
	d.store, err = raftstore.Open(dir)
	if err != nil {
		return nil, err
	}
	d.snapshots, err = raftstore.OpenSnapshots(dir, d.config.Logger)
	if err != nil {
		return nil, errors.Join(err, d.store.Close())
	}
	return d, nil
}

// machine returns a state machine for a single use. If it cannot apply an entry, its snapshot fails, and so does the
// recovery.
func (d *remains) machine() *fsm {
	return &fsm{feed: newFeed(), metrics: newMetrics(nil), fatal: func(error) {}}
}

func (d *remains) transport() raft.Transport {
	_, nowhere := raft.NewInmemTransport("")
	return nowhere
}

func (d *remains) read() (r Remains, err error) {
	var configuration raft.Configuration
	machine := d.machine()
	err = raftstore.Contained(func() (err error) {
		configuration, err = raft.GetConfiguration(d.config, machine, d.store, d.store, d.snapshots, d.transport())
		return err
	})
	if err != nil {
		return r, cmp.Or(machine.newer, raftstore.Damaged(d.dir, err))
	}
	for _, s := range configuration.Servers {
		r.Members = append(r.Members, Member{Server{ID: string(s.ID), Address: string(s.Address)}, s.Suffrage == raft.Voter})
	}
	kept, err := d.snapshots.List()
	if err != nil {
		return r, fmt.Errorf("list snapshots: %w", err)
	}
	if len(kept) > 0 {
		r.LastIndex, r.LastTerm = kept[0].Index, kept[0].Term
	}
	last, err := d.store.LastIndex()
	if err != nil {
		return r, fmt.Errorf("read Raft log: %w", err)
	}
	if last > r.LastIndex {
		var entry raft.Log
		if err := d.store.GetLog(last, &entry); err != nil {
			return r, fmt.Errorf("read Raft log: entry %d: %w", last, err)
		}
		r.LastIndex, r.LastTerm = entry.Index, entry.Term
	}
	return r, nil
}
