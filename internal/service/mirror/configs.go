package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// sourceConfigs are the configs that were read of a topic, or why they are unknown.
type sourceConfigs struct {
	values    map[string]string
	overrides []string // the names of those that the topic itself sets
	err       error
}

// The configs to ask a source for. All of them would be ten times the traffic.
var (
	compactionConfigs = []string{"cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms"}
	followedConfigs   = append(config.Followed(), "message.timestamp.difference.max.ms", "segment.ms", "segment.bytes")
)

// readConfigs requests some effective configs of topics, or with nil all. Their overrides alone would turn a source's default of "keep
// forever" into the default of this cluster.
func readConfigs(ctx context.Context, r kmsg.Requestor, names, keys []string) map[string]sourceConfigs {
	all := map[string]sourceConfigs{}
	if len(names) == 0 {
		return all
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range names {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: keys})
	}
	resp, err := req.RequestWith(ctx, timed{r})
	for _, name := range names {
		all[name] = sourceConfigs{err: errors.Join(errors.New("the source did not describe the topic's configs"), err)}
	}
	if err == nil {
		for i := range resp.Resources {
			all[resp.Resources[i].ResourceName] = configsOf(&resp.Resources[i])
		}
	}
	return all
}

func configsOf(resource *kmsg.DescribeConfigsResponseResource) sourceConfigs {
	err := kerr.ErrorForCode(resource.ErrorCode)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		err = stop(Permission, errors.New("the source's user needs the permission DescribeConfigs on the topic"))
	}
	all := map[string]string{}
	var overrides []string
	for _, c := range resource.Configs {
		if c.Value == nil {
			continue
		}
		all[c.Name] = *c.Value
		if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
			overrides = append(overrides, c.Name)
		}
	}
	for _, name := range []string{"message.timestamp.before.max.ms", "message.timestamp.after.max.ms"} {
		// Before Kafka 4.0, an older config applies unless these are set.
		if older := all["message.timestamp.difference.max.ms"]; older != "" && (all[name] == "" || all[name] == fmt.Sprint(math.MaxInt64)) {
			all[name] = older
		}
	}
	return sourceConfigs{all, overrides, err}
}

// portableConfigs mean the same in any cluster. Those for durability, replication, search and tiered storage do not.
var portableConfigs = []string{
	"compression.type", "compression.gzip.level", "compression.lz4.level", "compression.zstd.level", "segment.ms", "segment.bytes",
	"segment.jitter.ms", "segment.index.bytes", "index.interval.bytes", "file.delete.delay.ms", "message.downconversion.enable",
}

// atPromotion divides the source's overrides that a topic does not follow: it takes the portable ones unless it has a value of its
// own, and leaves out the others that differ here, which are returned as NAME=VALUE.
func (c sourceConfigs) atPromotion(t *raftmeta.Topic, layers config.Layers) (taken []raftmeta.ConfigOp, left []string) {
	here := config.ResolveTopic(t.Config, layers)
	for _, name := range slices.Sorted(slices.Values(c.overrides)) {
		value := c.values[name]
		_, own := t.Config[name]
		_, isState := config.Mirror.Lookup(name)
		switch v, known := here.Get(name); {
		case isState || config.FollowsSource(t.Config, name):
		case !own && slices.Contains(portableConfigs, name) && config.Topic.ValidateAll(map[string]string{name: value}) == nil:
			taken = append(taken, raftmeta.ConfigOp{Key: name, Value: value})
		case !known || v.Value != value:
			left = append(left, name+"="+value)
		}
	}
	return taken, left
}

// isInherited reports whether a new mirror topic starts with this config of its source.
func (c sourceConfigs) isInherited(name string, keep bool) bool {
	if name == "segment.ms" || name == "segment.bytes" { // only closed segments are compacted
		return strings.Contains(c.values["cleanup.policy"], "compact")
	}
	// With keep, the source's size limit would silently cut a longer retention.ms short.
	return follows(name, false) && !(keep && name == "retention.bytes")
}

func (n *Node) syncInterval() time.Duration {
	return n.o.Settings.Resolved().Millis("mirror.sync.interval.ms")
}

// sync makes topics follow the configs and the partition count of their source. The leader of partition 0 does that,
// because it is connected anyway.
func (n *Node) sync(ctx context.Context, r remote, found catalog, topics []*raftmeta.Topic) {
	topics = slices.DeleteFunc(slices.Clone(topics), func(t *raftmeta.Topic) bool {
		return found.checkOrigin(t) != nil || t.Partitions[0].Leader != n.o.NodeID
	})
	configs := readConfigs(ctx, r, namesOf(topics), followedConfigs)
	for _, t := range topics {
		problem := ""
		if err := errors.Join(n.addPartitions(ctx, t, found.partitions(t.Name)), n.takeConfigs(ctx, r, t, configs[t.Name])); err != nil {
			problem = fmt.Sprintf("%.400s", err)
		}
		p := n.progressOf(leadershipOf(t, 0))
		if problem != "" && problem != p.snapshot().syncError && ctx.Err() == nil {
			n.o.Logger.Warn("a mirror topic does not follow the configs or partitions of its source", "tenant", t.Tenant, "topic", t.Name, "err", problem)
		}
		p.update(func(r *report) { r.syncError = problem })
	}
}

func (n *Node) addPartitions(ctx context.Context, t *raftmeta.Topic, total int) error {
	if total <= len(t.Partitions) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, proposalWait)
	defer cancel()
	if err := n.o.Admin.NewBatch(t.Tenant, false, func(int) error { return nil }).AddPartitions(ctx, t.Name, total, nil); err != nil {
		return fmt.Errorf("the source has %d partitions, but only %d are copied: %w", total, len(t.Partitions), err)
	}
	return nil
}

// configChanges returns the configs that a topic has yet to take from its source. It fails if the result would be invalid here.
func (n *Node) configChanges(t *raftmeta.Topic, source sourceConfigs) ([]raftmeta.ConfigOp, error) {
	if source.err != nil {
		return nil, source.err
	}
	var change raftmeta.ConfigChange
	for _, name := range slices.Sorted(maps.Keys(source.values)) {
		if old, set := t.Config[name]; config.FollowsSource(t.Config, name) && (!set || old != source.values[name]) {
			change.Ops = append(change.Ops, raftmeta.ConfigOp{Key: name, Value: source.values[name]})
		}
	}
	old := config.WithoutMirror(t.Config)
	next := change.Applied(old)
	if err := errors.Join(config.Topic.ValidateAll(next), config.CheckTier(old, next, n.o.Settings.Layers())); err != nil && len(change.Ops) > 0 {
		return nil, fmt.Errorf("the source's configs are invalid here: %w", err)
	}
	return change.Ops, nil
}

// takeConfigs writes the configChanges.
func (n *Node) takeConfigs(ctx context.Context, r remote, t *raftmeta.Topic, source sourceConfigs) error {
	changes, err := n.configChanges(t, source)
	if len(changes) == 0 {
		return err
	}
	found, err := r.describe(ctx, []string{t.Name}) // to know that the configs are not those of a new topic
	if err == nil {
		err = found.checkOrigin(t)
	}
	if err != nil {
		return err
	}
	return n.apply(ctx, t, changes)
}
