// Package admin creates topics, adds partitions, places replicas and alters configs, for every API of the node. It
// validates a change against the metadata, proposes it, and returns once this node has applied it.
//
// The caller checks ACLs first, and writes the audit log. Errors have a message for the user, and match one of the
// errors of this package, of raftmeta or of the context.
package admin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Metadata is the part of raftmeta.Node that a Service uses.
type Metadata interface {
	Image() *raftmeta.Image
	Propose(context.Context, raftmeta.Command) (raftmeta.Result, error)
	CatchUp(context.Context) error
	CheckReplicas(tenant string, more int) error
}

// Options are the dependencies of a Service. All except CheckStore and IgnoreCase are required.
type Options struct {
	NodeID   int32
	Meta     Metadata
	Settings *liveconfig.Settings
	// Reconcile returns when this node's replicas and settings match the committed metadata.
	Reconcile func()
	// LimitReached is called when a limit of a tenant rejects a change.
	LimitReached func(tenant, limit string)
	// CheckStore returns why the object store cannot hold tiered topics. nil accepts any.
	CheckStore func(*raftmeta.Image) error
	// IgnoreCase rejects a topic whose name differs from another only in case, for a file system that cannot hold both.
	IgnoreCase bool
	Logger     *slog.Logger
}

// Service carries out administrative changes. Its methods may be called from any goroutine.
type Service struct{ o Options }

// New returns a Service.
func New(o Options) *Service { return &Service{o} }

func (s *Service) logger(tenant string) *slog.Logger {
	if tenant == "" {
		return s.o.Logger
	}
	return s.o.Logger.With("tenant", tenant)
}

// The reasons for a rejection that raftmeta has no error for.
var (
	ErrInvalidRequest           = errors.New("invalid request")
	ErrInvalidConfig            = errors.New("invalid config")
	ErrInvalidReplicationFactor = errors.New("invalid replication factor")
	ErrSuperUsersOnly           = errors.New("reserved for super users")
)

// rejection is an error that this node found before it proposed anything.
type rejection struct {
	reason error
	text   string
}

func (r *rejection) Error() string { return r.text }
func (r *rejection) Unwrap() error { return r.reason }

func reject(reason error, format string, args ...any) error {
	return &rejection{reason, fmt.Sprintf(format, args...)}
}

// maxAttempts bounds how often a change is planned again because another one was committed first.
const maxAttempts = 5

// Retry runs a change that reads the metadata image to decide what to propose. The image of a lagging or partitioned
// node can be old, so an error for which outdated reports true is final only after the node has applied everything that
// was committed before (I21).
func (s *Service) Retry(ctx context.Context, outdated func(error) bool, change func() error) error {
	caughtUp := false
	for attempt := 1; ; attempt++ {
		err := change()
		switch {
		case errors.Is(err, raftmeta.ErrConfigChanged) && ctx.Err() == nil: // each retry means that another request succeeded
		case lostRace(err) && attempt < maxAttempts: // the image shows the other change by now
		case outdated(err) && !caughtUp:
			if err := s.o.Meta.CatchUp(ctx); err != nil {
				return err
			}
			caughtUp = true
		default:
			return err
		}
	}
}

// lostRace reports whether the metadata log rejected a command because another request added partitions in between, or
// deleted the topic, whose name may belong to a new topic by now.
func lostRace(err error) bool {
	_, local := errors.AsType[*rejection](err)
	return !local && (errors.Is(err, raftmeta.ErrInvalidPartitions) || errors.Is(err, raftmeta.ErrUnknownTopic))
}

// dependsOnImage reports whether a newer image could lift a rejection.
func dependsOnImage(err error) bool {
	r, ok := errors.AsType[*rejection](err)
	if !ok {
		return false
	}
	switch r.reason {
	case raftmeta.ErrUnknownTopic, raftmeta.ErrTopicExists, raftmeta.ErrInvalidPartitions, raftmeta.ErrInvalidAssignment,
		ErrInvalidReplicationFactor, errNewConfig:
		return true
	}
	return false
}
