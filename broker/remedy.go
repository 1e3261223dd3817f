package broker

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/raftmeta/raftstore"
)

// errIdentityLost means that meta.properties cannot be read, or is missing from a directory that has been used.
var errIdentityLost = errors.New("the identity of the data directory is lost")

// findIdentity is like loadIdentity, but if meta.properties is corrupt or missing, an initial voter recovers its
// identity from its pledge. With a new identity, the node would use a metadata log that belongs to another server id.
func (b *Broker) findIdentity(wanted int32) (identity, error) {
	name := filepath.Join(b.options.DataDir, identityFile)
	data, err := vfs.ReadFile(b.options.FS, name, maxIdentitySize)
	said := identity{nodeID: wanted}
	if err == nil {
		said, err = parseIdentity(string(data))
	}
	if _, unused := os.Stat(b.raftDir()); unused != nil || isSystem(err) && !errors.Is(err, fs.ErrNotExist) {
		return loadIdentity(b.options.FS, b.options.DataDir, wanted)
	}
	node, directory, clusterID, known := cluster.FounderOf(b.options.FS, b.options.DataDir, said.nodeID)
	founder := identity{nodeID: node, directoryID: directory, clusterID: clusterID}
	switch {
	case known && said != founder && !(err == nil && said.clusterID.IsZero()): // without a cluster id, the cluster has not been formed yet
		b.logger.Warn("meta.properties was corrupt; restored it from the node's bootstrap record", "file", name, "err", err)
		if err := founder.save(b.options.FS, b.options.DataDir); err != nil {
			return identity{}, err
		}
	case err != nil:
		return identity{}, fmt.Errorf("%w: %s: %w", errIdentityLost, name, err)
	}
	return loadIdentity(b.options.FS, b.options.DataDir, wanted)
}

// renewDirectoryID gives a new directory id to a joining node that has lost its metadata log. Under the old id it might still be
// a voter, and would vote without knowing its earlier votes and acknowledgments. An initial voter that has lost its log
// is rejected instead (cluster.ErrLogLost). After ForgetMetadata the id stays, because the old Raft group no longer
// exists.
func (b *Broker) renewDirectoryID(id *identity) error {
	if id.clusterID.IsZero() || len(b.options.Join) == 0 {
		return nil
	}
	for _, name := range metadataParts {
		if !vfs.Missing(b.options.FS, filepath.Join(b.options.DataDir, name+forgottenSuffix)) {
			return nil
		}
	}
	if !vfs.Missing(b.options.FS, filepath.Join(b.options.DataDir, "pledge")) {
		return nil
	}
	directory, err := uuid.New(nil)
	if err != nil {
		return err
	}
	b.logger.Warn("the metadata log of this node is missing: it joins its cluster as a new member, and its replicas rejoin the ISR when they have caught up",
		"expected", b.raftDir())
	id.directoryID = directory
	return id.save(b.options.FS, b.options.DataDir)
}

// isSystem distinguishes operating system errors from corrupt file content.
func isSystem(err error) bool {
	var system syscall.Errno
	return errors.As(err, &system)
}

// withRemedy adds one line of advice for the operator to a startup error.
func (b *Broker) withRemedy(err error) error {
	var damaged *raftstore.DamagedError
	dir, remedy := b.options.DataDir, ""
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raftmeta.ErrUnsupportedCommand):
		remedy = "a newer release has written it: start that one"
	case errors.As(err, &damaged), errors.Is(err, cluster.ErrLogLost), errors.Is(err, errIdentityLost):
		remedy = fmt.Sprintf("if other nodes of its cluster are up, start this one on an empty directory, with --join, and it replicates everything from them; "+
			"if it is the only one, `chronik cluster recover --data-dir %s --yes` continues with what can still be read", dir)
		if errors.Is(err, errIdentityLost) {
			remedy = fmt.Sprintf("put the file back from a backup, or, if other nodes of its cluster are up, start this one on an empty directory, with --join (%s is then of no more use)", dir)
		}
	case errors.Is(err, vfs.ErrReplaced):
		remedy = "if a volume was mounted late, start the node again, and make its service wait for the mount; " +
			"records that it has accepted since its start are in the directory that it opened then"
	case errors.Is(err, cluster.ErrNodeIDTaken), errors.Is(err, cluster.ErrRefused):
		remedy = "check which of the two has the node's newest data; if this one has, stop the other and start this one again; " +
			"otherwise start this one on an empty directory with a new --node-id"
	case errors.Is(err, vfs.ErrLocked):
		remedy = "another node runs on that directory: stop it, or use another directory"
	case vfs.NoSpace(err):
		remedy = "make room on the disk and start the node again; nothing is lost"
	case errors.Is(err, fs.ErrPermission):
		remedy = "the user that runs Chronik must be able to read and write everything in " + dir
	case errors.Is(err, syscall.EISDIR), errors.Is(err, syscall.ENOTDIR):
		remedy = "something else is in the place of that file: move it away"
	default:
		return err
	}
	return &remedied{err, remedy}
}

// remedied is an error with a remedy, on one line.
type remedied struct {
	err    error
	remedy string
}

func (r *remedied) Error() string {
	return strings.ReplaceAll(r.err.Error(), "\n", "; ") + ". What to do: " + r.remedy
}
func (r *remedied) Unwrap() error { return r.err }

// stopFor ends the process when the metadata log cannot be used any further. Run does not return then, so stopFor also
// prints the last line that the command line prints for an error of Run.
func (b *Broker) stopFor(err error) {
	if errors.Is(err, raftmeta.ErrCorrupt) {
		err = &raftstore.DamagedError{File: b.raftDir(), Err: err}
	}
	err = b.withRemedy(err)
	b.logger.Error("the metadata log cannot be used any further, stopping", "err", err)
	if b.options.exit != nil {
		b.options.exit(err)
		return
	}
	fmt.Fprintf(os.Stderr, "chronik: %v\n", err)
	os.Exit(1)
}
