package admin

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/cluster/placement"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// MaxPartitions limits the partitions of one topic. Kafka has a similar limit for one request.
	MaxPartitions = 10_000
	// Default selects the broker's default for the partitions or the replication factor of a NewTopic.
	Default = -1
	// maxTopicName is Kafka's: a directory name has to hold the topic, a partition number and a suffix.
	maxTopicName = 249
)

// NewTopic describes a topic to create.
type NewTopic struct {
	Name string
	// Partitions and ReplicationFactor must both be Default if there are Assignments.
	Partitions, ReplicationFactor int
	Assignments                   []Assignment
	Config                        map[string]*string // a nil value is rejected
}

// Assignment lists the brokers of one partition, the preferred leader first.
type Assignment struct {
	Partition int32
	Replicas  []int32
}

// CheckTopicName applies Kafka's rules for names. It also rejects the names of Kafka's internal topics, which clients
// treat specially.
func CheckTopicName(name string) error {
	bad := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '.' && r != '_' && r != '-'
	}
	const invalid = raftmeta.ErrInvalidTopic
	switch {
	case name == "" || name == "." || name == "..":
		return reject(invalid, "topic name %q is not allowed", name)
	case len(name) > maxTopicName:
		return reject(invalid, "topic name has %d characters, %d are allowed", len(name), maxTopicName)
	case strings.ContainsFunc(name, bad):
		return reject(invalid, "topic name %q has characters other than ASCII alphanumerics, '.', '_' and '-'", name)
	case IsInternal(name):
		return reject(invalid, "topic name %s is reserved", name)
	}
	return nil
}

// IsInternal reports whether name is one of Kafka's internal topics.
func IsInternal(name string) bool {
	switch name {
	case "__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata":
		return true
	}
	return false
}

func findTopic(img *raftmeta.Image, tenant, name string) (*raftmeta.Topic, error) {
	if t, ok := img.Topic(tenant, name); ok {
		return t, nil
	}
	return nil, reject(raftmeta.ErrUnknownTopic, "this server does not host this topic")
}

// EnsureTopic creates a topic on first use, with the broker's default partitions and replication factor. If the topic
// exists, or another request creates it first, EnsureTopic returns that one unchanged. It calls charge with the number
// of partitions before it proposes them, and gives up if that fails.
func (s *Service) EnsureTopic(
	ctx context.Context, tenant, name string, overrides map[string]string, charge func(partitions int) error,
) (topic *raftmeta.Topic, created bool, err error) {
	t := NewTopic{Name: name, Partitions: Default, ReplicationFactor: Default, Config: map[string]*string{}}
	for key, value := range overrides {
		t.Config[key] = &value
	}
	b := s.NewBatch(tenant, false, charge)
	cmd, err := b.planTopic(t)
	if err == nil {
		err = b.count(len(cmd.Assignments))
	}
	if err == nil {
		topic, err = b.createTopic(ctx, cmd)
	}
	if errors.Is(err, raftmeta.ErrTopicExists) {
		topic, err = findTopic(s.o.Meta.Image(), tenant, name)
		return topic, false, err
	}
	return topic, err == nil, err
}

// Batch is one request that creates topics or partitions in a tenant. It remembers the replicas that it has placed, so
// that topics which are committed concurrently still spread over the brokers. It belongs to one goroutine.
type Batch struct {
	s       *Service
	tenant  string
	dryRun  bool
	charge  func(partitions int) error
	placer  *placement.Placer
	planned int      // partitions of a dry run
	names   []string // of the planned topics, with Options.IgnoreCase
}

// NewBatch begins a request. A dry run validates, and changes nothing. Otherwise charge is called once for each topic
// with its number of new partitions, and can reject them.
func (s *Service) NewBatch(tenant string, dryRun bool, charge func(partitions int) error) *Batch {
	return &Batch{s: s, tenant: tenant, dryRun: dryRun, charge: charge, placer: placement.ForImage(s.o.Meta.Image())}
}

// PlanTopic validates a topic and places its replicas. The returned function creates it, and may run on any goroutine.
// In a dry run, it returns the topic that would be created.
func (b *Batch) PlanTopic(ctx context.Context, t NewTopic) (create func() (*raftmeta.Topic, error), err error) {
	var cmd *raftmeta.CreateTopic
	err = b.retry(ctx, func() (err error) {
		cmd, err = b.planTopic(t)
		return err
	})
	if err == nil {
		err = b.count(len(cmd.Assignments))
	}
	if err != nil {
		return nil, err
	}
	return func() (*raftmeta.Topic, error) { return b.createTopic(ctx, cmd) }, nil
}

// retry gives each further attempt a new placer: the old one may lack a broker that has just become active.
func (b *Batch) retry(ctx context.Context, change func() error) error {
	again := false
	return b.s.Retry(ctx, dependsOnImage, func() error {
		if again {
			b.placer = placement.ForImage(b.s.o.Meta.Image())
		}
		again = true
		return change()
	})
}

// count charges new partitions. A dry run proposes nothing, so it checks the tenant's limit here instead.
func (b *Batch) count(partitions int) error {
	if !b.dryRun {
		return b.charge(partitions)
	}
	img := b.s.o.Meta.Image()
	if t, ok := img.Tenant(b.tenant); ok {
		limit, limited := t.Limits[raftmeta.LimitPartitions]
		if limited && img.TenantPartitions(b.tenant)+int64(b.planned+partitions) > limit {
			return raftmeta.ErrTenantFull
		}
	}
	b.planned += partitions
	return nil
}

// checkCase compares a name with the existing topics, and with the earlier ones of this request.
func (b *Batch) checkCase(img *raftmeta.Image, name string) error {
	if !b.s.o.IgnoreCase {
		return nil
	}
	others := slices.Clone(b.names)
	for t := range img.Topics(b.tenant) {
		others = append(others, t.Name)
	}
	for _, other := range others {
		if other != name && strings.EqualFold(other, name) {
			return reject(raftmeta.ErrTopicCollides, "Topic '%s' collides with topic %s, because the broker's file system ignores case", name, other)
		}
	}
	b.names = append(b.names, name)
	return nil
}

func (b *Batch) planTopic(t NewTopic) (*raftmeta.CreateTopic, error) {
	if err := CheckTopicName(t.Name); err != nil {
		return nil, err
	}
	img := b.s.o.Meta.Image()
	if _, exists := img.Topic(b.tenant, t.Name); exists {
		return nil, reject(raftmeta.ErrTopicExists, "Topic '%s' already exists.", t.Name)
	}
	if other, collides := img.CollidingTopic(b.tenant, t.Name); collides {
		return nil, reject(raftmeta.ErrTopicCollides, "Topic '%s' collides with existing topic: %s", t.Name, other.Name)
	}
	if err := b.checkCase(img, t.Name); err != nil {
		return nil, err
	}
	overrides := map[string]string{}
	for key, value := range t.Config {
		if value == nil {
			return nil, reject(ErrInvalidConfig, "config %s is null", key)
		}
		if k, known := config.Topic.Lookup(key); known && k.Level > img.FeatureLevel() {
			return nil, rejectNewConfig(k)
		}
		overrides[key] = *value
	}
	if policy := PolicyOf(img, b.tenant, overrides[config.LifecyclePolicy]); policy.Retention("") != "" && overrides[retentionKey] == "" {
		overrides[retentionKey] = policy.Retention("")
	}
	if err := config.Topic.ValidateAll(overrides); err != nil {
		return nil, reject(ErrInvalidConfig, "%v", err)
	}
	if err := checkSearchConfig(overrides); err != nil {
		return nil, err
	}
	if err := b.s.checkTier(img, nil, overrides); err != nil {
		return nil, err
	}
	assignments, err := b.place(t)
	if err != nil {
		return nil, err
	}
	id, err := uuid.New(nil)
	if err != nil {
		return nil, err
	}
	return &raftmeta.CreateTopic{ID: id, Tenant: b.tenant, Name: t.Name, Config: overrides, Assignments: assignments}, nil
}

// place chooses the replicas of a new topic, or checks the given ones.
func (b *Batch) place(t NewTopic) ([][]int32, error) {
	brokers := b.placer.Brokers()
	if len(t.Assignments) > 0 {
		if t.Partitions != Default || t.ReplicationFactor != Default {
			return nil, reject(ErrInvalidRequest,
				"a request with replica assignments must leave partitions and replication factor at -1")
		}
		assignments, err := orderAssignments(t.Assignments, brokers)
		if err != nil {
			return nil, err
		}
		return assignments, b.s.o.Meta.CheckReplicas(b.tenant, len(assignments)*len(assignments[0]))
	}
	defaults := b.s.o.Settings.Broker()
	partitions, factor := t.Partitions, t.ReplicationFactor
	if partitions == Default {
		partitions = int(defaults.NumPartitions)
	}
	if factor == Default {
		factor = b.s.o.Settings.DefaultReplicationFactor()
	}
	switch {
	case partitions <= 0:
		return nil, reject(raftmeta.ErrInvalidPartitions, "%d partitions: a topic has at least 1", partitions)
	case partitions > MaxPartitions:
		return nil, reject(raftmeta.ErrLimitExceeded, "%d partitions: a topic has at most %d", partitions, MaxPartitions)
	case factor <= 0 || factor > len(brokers):
		return nil, reject(ErrInvalidReplicationFactor, "replication factor %d: there are %d brokers", factor, len(brokers))
	}
	if err := b.s.o.Meta.CheckReplicas(b.tenant, partitions*factor); err != nil { // before placing takes time and memory
		return nil, err
	}
	return b.placer.Place(partitions, factor), nil
}

func orderAssignments(given []Assignment, brokers []int32) ([][]int32, error) {
	assignments := make([][]int32, len(given))
	for _, a := range given {
		if a.Partition < 0 || int(a.Partition) >= len(given) || assignments[a.Partition] != nil {
			return nil, reject(raftmeta.ErrInvalidAssignment, "partitions of an assignment must be numbered 0 to n-1, each once")
		}
		assignments[a.Partition] = a.Replicas
	}
	return assignments, checkReplicas(assignments, brokers)
}

func checkReplicas(assignments [][]int32, brokers []int32) error {
	for i, replicas := range assignments {
		for j, id := range replicas {
			if !slices.Contains(brokers, id) || slices.Contains(replicas[:j], id) {
				return reject(raftmeta.ErrInvalidAssignment,
					"partition %d: broker %d is unknown, shutting down or named twice", i, id)
			}
		}
		if len(replicas) == 0 || len(replicas) != len(assignments[0]) {
			return reject(raftmeta.ErrInvalidAssignment, "every partition needs the same number of replicas, at least one")
		}
	}
	return nil
}

// createTopic reads only the fields of b that never change.
func (b *Batch) createTopic(ctx context.Context, cmd *raftmeta.CreateTopic) (*raftmeta.Topic, error) {
	if b.dryRun {
		planned := &raftmeta.Topic{ID: cmd.ID, Name: cmd.Name, Config: cmd.Config}
		for _, replicas := range cmd.Assignments {
			planned.Partitions = append(planned.Partitions, raftmeta.Partition{Replicas: replicas})
		}
		return planned, nil
	}
	result, err := b.commit(ctx, cmd)
	if err != nil {
		return nil, err
	}
	b.s.logger(b.tenant).Info("topic created", "topic", cmd.Name, "partitions", len(cmd.Assignments), "id", cmd.ID)
	return result.Topic, nil
}

func (b *Batch) commit(ctx context.Context, cmd raftmeta.Command) (raftmeta.Result, error) {
	result, err := b.s.o.Meta.Propose(ctx, cmd)
	switch {
	case err == nil:
		b.s.o.Reconcile()
	case errors.Is(err, raftmeta.ErrTenantFull):
		b.s.o.LimitReached(b.tenant, raftmeta.LimitPartitions)
	}
	return result, err
}

// AddPartitions raises the number of a topic's partitions to total. It places the new ones if assignments is nil.
func (b *Batch) AddPartitions(ctx context.Context, name string, total int, assignments [][]int32) error {
	counted := false
	return b.retry(ctx, func() error {
		cmd, err := b.planPartitions(name, total, assignments)
		if err == nil && !counted {
			err, counted = b.count(len(cmd.Assignments)), true
		}
		if err == nil && !b.dryRun {
			_, err = b.commit(ctx, cmd)
		}
		return err
	})
}

func (b *Batch) planPartitions(name string, total int, added [][]int32) (*raftmeta.CreatePartitions, error) {
	topic, err := findTopic(b.s.o.Meta.Image(), b.tenant, name)
	if err != nil {
		return nil, err
	}
	have, factor, brokers := len(topic.Partitions), topic.ReplicationFactor(), b.placer.Brokers()
	switch {
	case total <= have:
		return nil, reject(raftmeta.ErrInvalidPartitions,
			"the topic has %d partitions, %d were asked for: the number can only rise", have, total)
	case total > MaxPartitions:
		return nil, reject(raftmeta.ErrLimitExceeded,
			"%d partitions were asked for: a topic has at most %d", total, MaxPartitions)
	}
	if cfg := b.s.o.Settings.Topic(topic); cfg.Searchable && cfg.Latest && !config.IsMirror(topic.Config) {
		return nil, reject(raftmeta.ErrInvalidPartitions, "searches of this topic show the latest record for each key [search.latest], and "+
			"more partitions would send keys to other ones, so their old records would be found too: copy the records to a new topic, "+
			"or set search.latest=false first")
	}
	if err := b.s.o.Meta.CheckReplicas(b.tenant, (total-have)*factor); err != nil {
		return nil, err
	}
	switch {
	case added == nil && factor > len(brokers):
		return nil, reject(ErrInvalidReplicationFactor,
			"the topic has %d replicas each, there are %d brokers", factor, len(brokers))
	case added == nil:
		added = b.placer.Place(total-have, factor)
	case len(added) != total-have:
		return nil, reject(raftmeta.ErrInvalidAssignment,
			"%d assignments are given for %d new partitions", len(added), total-have)
	default:
		if err := checkReplicas(added, brokers); err != nil {
			return nil, err
		}
		if len(added[0]) != factor {
			return nil, reject(raftmeta.ErrInvalidAssignment,
				"the topic has %d replicas of each partition, %d are given", factor, len(added[0]))
		}
	}
	return &raftmeta.CreatePartitions{ID: topic.ID, ExpectedCount: int32(have), Assignments: added}, nil
}

// FixIDPartitions sets search.id.partitions to the number of a topic's partitions unless it is set, and returns its value.
func (s *Service) FixIDPartitions(ctx context.Context, t *raftmeta.Topic) (int, error) {
	change := raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{
		{Kind: raftmeta.ConfigExpect, Key: config.SearchIDPartitions, Value: t.Config[config.SearchIDPartitions]},
		{Key: config.SearchIDPartitions, Value: strconv.Itoa(len(t.Partitions))},
	}}
	if _, err := s.o.Meta.Propose(ctx, &raftmeta.SetTopicConfig{ID: t.ID, Change: change}); err != nil {
		return 0, err
	}
	now, ok := s.o.Meta.Image().TopicByID(t.ID) // another request may have been faster
	if !ok {
		return 0, raftmeta.ErrUnknownTopic
	}
	return config.IDPartitions(now.Config), nil
}
