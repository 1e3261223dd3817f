package groups

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// Config holds the settings that an operator may change while the coordinator runs. The names in
// the comments are Kafka's. No field has a default: zero means zero. Start from DefaultConfig.
type Config struct {
	// MinSessionTimeout and MaxSessionTimeout bound what a member may ask for, both inclusive
	// (group.min.session.timeout.ms, group.max.session.timeout.ms).
	MinSessionTimeout time.Duration
	MaxSessionTimeout time.Duration
	// InitialRebalanceDelay is how long the first round of an empty group waits for more members. A longer delay avoids
	// repeated rebalances when many consumers start together, but makes a single consumer wait
	// (group.initial.rebalance.delay.ms).
	InitialRebalanceDelay time.Duration
	// MaxSize bounds the members of a group (group.max.size).
	MaxSize int
	// OffsetsRetention is how long offsets outlive the use of their group (offsets.retention.minutes).
	OffsetsRetention time.Duration
	// OffsetsRetentionCheckInterval is the pause between two sweeps for expired offsets
	// (offsets.retention.check.interval.ms).
	OffsetsRetentionCheckInterval time.Duration
	// OffsetMetadataMaxBytes bounds the text a client may attach to an offset (offset.metadata.max.bytes).
	OffsetMetadataMaxBytes int
	// Consumer holds the defaults for groups of the consumer protocol, which group configs can override
	// (group.consumer.*).
	Consumer config.ConsumerGroup
	// Share is the same for share groups (group.share.*).
	Share config.ShareGroup
}

var brokerDefaults = sync.OnceValue(func() *config.BrokerConfig { return new(config.ResolveBroker(config.Layers{}).Broker()) })

// DefaultConfig returns Kafka's defaults.
func DefaultConfig() Config {
	return Config{
		MinSessionTimeout:             6 * time.Second,
		MaxSessionTimeout:             30 * time.Minute,
		InitialRebalanceDelay:         3 * time.Second,
		MaxSize:                       1<<31 - 1,
		OffsetsRetention:              7 * 24 * time.Hour,
		OffsetsRetentionCheckInterval: 10 * time.Minute,
		OffsetMetadataMaxBytes:        4096,
		Consumer:                      brokerDefaults().ConsumerGroup,
		Share:                         brokerDefaults().ShareGroup,
	}
}

// Options configures a Coordinator. A zero field means its default, if it has one.
type Options struct {
	// Store keeps groups and offsets. Required.
	Store Store
	// TopicName resolves the id of a committed offset, for the check whether a Stable group still
	// subscribes to the topic. It must not block. Required.
	TopicName func(tenant string, id uuid.ID) (name string, ok bool)
	// Leased reports whether this broker may assume that it still owns its shards without checking: see
	// Coordinator.Fetch. It is called on every use and must not block. By default it is always true.
	Leased func() bool
	// Admit returns an error if the Store has no room for a new member of a group, whose ids and subscription have
	// some bytes. It must not block. Default always nil.
	Admit func(tenant, group string, bytes int) error
	// Memory is the budget for members of classic groups and for unused member ids. Default no limit.
	Memory *budget.Pool
	// Config is called at every use, and must not block. Default DefaultConfig.
	Config func() Config
	// Now is the clock. It must advance at the same rate as the runtime's timers. Default time.Now.
	Now func() time.Time
	// ClockAhead returns how far Now is ahead of the cluster's time. The expiry of offsets subtracts it. Nil means 0.
	ClockAhead func() time.Duration
	// Logger gets the cause of each rebalance at info level, changes of state at debug level and failures at
	// warn level. Default none.
	Logger *slog.Logger
	// Registerer gets the metrics. Default none.
	Registerer prometheus.Registerer
	// NewMemberID makes a unique member id that starts with the prefix: the client id, or the
	// instance id of a static member. Default prefix + "-" + a random version 4 UUID.
	NewMemberID func(prefix string) string
	// SaveTimeout bounds one write to the Store on behalf of a group. The group is blocked during the write. Default 10
	// s.
	SaveTimeout time.Duration
	// MaxConcurrentSaves bounds the writes in flight for all groups together. More let the Store
	// merge more of them into one disk write. Default 256.
	MaxConcurrentSaves int
}

func (o *Options) validate() error {
	var errs []error
	if o.Store == nil {
		errs = append(errs, errors.New("no Store"))
	}
	if o.TopicName == nil {
		errs = append(errs, errors.New("no TopicName"))
	}
	if o.SaveTimeout < 0 {
		errs = append(errs, fmt.Errorf("SaveTimeout %v is negative", o.SaveTimeout))
	}
	if o.MaxConcurrentSaves < 0 {
		errs = append(errs, fmt.Errorf("MaxConcurrentSaves %d is negative", o.MaxConcurrentSaves))
	}
	return errors.Join(errs...)
}

func (o *Options) setDefaults() {
	if o.Config == nil {
		o.Config = DefaultConfig
	}
	if o.Admit == nil {
		o.Admit = func(string, string, int) error { return nil }
	}
	if o.Leased == nil {
		o.Leased = func() bool { return true }
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.NewMemberID == nil {
		o.NewMemberID = randomMemberID
	}
	if o.SaveTimeout == 0 {
		o.SaveTimeout = 10 * time.Second
	}
	if o.MaxConcurrentSaves == 0 {
		o.MaxConcurrentSaves = 256
	}
}
