package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// sourceConfigs are the configs of a topic that a mirror takes from it, or why they are unknown.
type sourceConfigs struct {
	values  map[string]string
	initial map[string]string // taken only when the topic is added
	err     error
}

// readConfigs requests the effective configs of topics. Their overrides alone would turn a source's default of "keep
// forever" into the default of this cluster.
func readConfigs(ctx context.Context, r kmsg.Requestor, names []string) map[string]sourceConfigs {
	all := map[string]sourceConfigs{}
	if len(names) == 0 {
		return all
	}
	ctx, cancel := context.WithTimeout(ctx, requestWait)
	defer cancel()
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range names {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
	}
	resp, err := req.RequestWith(ctx, r)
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
	all, taken := map[string]string{}, sourceConfigs{map[string]string{}, map[string]string{}, err}
	for _, c := range resource.Configs {
		if c.Value != nil {
			all[c.Name] = *c.Value
		}
	}
	for _, name := range []string{"message.timestamp.before.max.ms", "message.timestamp.after.max.ms"} {
		// Before Kafka 4.0, an older config applies unless these are set.
		if older := all["message.timestamp.difference.max.ms"]; older != "" && (all[name] == "" || all[name] == fmt.Sprint(math.MaxInt64)) {
			all[name] = older
		}
	}
	for name, value := range all {
		switch {
		case config.FollowsSource(nil, name):
			taken.values[name] = value
		case (name == "segment.ms" || name == "segment.bytes") && strings.Contains(all["cleanup.policy"], "compact"):
			taken.initial[name] = value // only closed segments are compacted
		}
	}
	return taken
}

func (n *Node) syncInterval() time.Duration {
	return n.o.Settings.Resolved().Millis("mirror.sync.interval.ms")
}

// sync makes topics follow the configs and the partition count of their source. The leader of partition 0 does that,
// because it is connected anyway.
func (n *Node) sync(ctx context.Context, r remote, found catalog, topics []*raftmeta.Topic) {
	topics = slices.DeleteFunc(slices.Clone(topics), func(t *raftmeta.Topic) bool {
		_, err := found.origin(t)
		return err != nil || t.Partitions[0].Leader != n.o.NodeID
	})
	if len(topics) == 0 {
		return
	}
	configs := readConfigs(ctx, r, namesOf(topics))
	found, err := r.describe(ctx, namesOf(topics)) // afterward, to know that the configs are not those of a new topic
	if err != nil {
		return
	}
	for _, t := range topics {
		origin, err := found.origin(t)
		if err != nil {
			continue
		}
		problem := ""
		if err := errors.Join(n.addPartitions(ctx, t, len(origin.Partitions)), n.takeConfigs(ctx, t, configs[t.Name])); err != nil {
			problem = fmt.Sprintf("%.400s", err)
		}
		p := n.progressOf(leadershipOf(t, 0))
		if problem != "" && problem != p.snapshot().syncError && ctx.Err() == nil {
			n.o.Logger.Warn("a mirror topic does not follow the configs or partitions of its source", "tenant", t.Tenant, "topic", t.Name, "err", problem)
		}
		p.update(func(r *report) { r.syncError = problem })
	}
	n.noteCaughtUp(ctx, topics)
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

// takeConfigs writes the configs that differ from the source's, unless the result would be invalid here.
func (n *Node) takeConfigs(ctx context.Context, t *raftmeta.Topic, source sourceConfigs) error {
	if source.err != nil {
		return source.err
	}
	var change raftmeta.ConfigChange
	for _, name := range slices.Sorted(maps.Keys(source.values)) {
		if old, set := t.Config[name]; config.FollowsSource(t.Config, name) && (!set || old != source.values[name]) {
			change.Ops = append(change.Ops, raftmeta.ConfigOp{Key: name, Value: source.values[name]})
		}
	}
	if len(change.Ops) == 0 {
		return nil
	}
	old := config.WithoutMirror(t.Config)
	next := change.Applied(old)
	if err := errors.Join(config.Topic.ValidateAll(next), config.CheckTier(old, next, n.o.Settings.Layers())); err != nil {
		return fmt.Errorf("the source's configs are invalid here: %w", err)
	}
	if n.hidesPurge(ctx, t, next) {
		change.Ops = append(change.Ops, raftmeta.ConfigOp{Key: config.MirrorStale, Value: behindTooLong})
	}
	return n.changeConfig(ctx, t, change.Ops...)
}

// hidesPurge reports whether a topic is so far behind that the source may have removed tombstones, and the next configs
// would keep mayBeStale from noticing that.
func (n *Node) hidesPurge(ctx context.Context, t *raftmeta.Topic, next map[string]string) bool {
	changed := *t
	changed.Config = next
	was, is := n.o.Settings.Topic(t), n.o.Settings.Topic(&changed)
	if !was.CleanupCompact || is.CleanupCompact && is.DeleteRetention <= was.DeleteRetention {
		return false
	}
	return slices.ContainsFunc(n.Describe(ctx, []*raftmeta.Topic{t})[0].Partitions, func(p Partition) bool {
		return n.o.Now().Sub(time.UnixMilli(max(p.CaughtUpMS, notedCaughtUp(t)))) > max(was.DeleteRetention, lagKnownFor)
	})
}

// noteCaughtUp renews mirror.caught.up.ms of compacted topics, with which a new leader decides whether its copy may be
// stale. It does so after a quarter of delete.retention.ms, and at most once a minute.
func (n *Node) noteCaughtUp(ctx context.Context, topics []*raftmeta.Topic) {
	due := slices.DeleteFunc(topics, func(t *raftmeta.Topic) bool {
		cfg := n.o.Settings.Topic(t)
		return !cfg.CleanupCompact || n.o.Now().Sub(time.UnixMilli(notedCaughtUp(t))) < max(cfg.DeleteRetention/4, time.Minute)
	})
	for i, status := range n.Describe(ctx, due) {
		oldest := n.o.Now().UnixMilli()
		for _, p := range status.Partitions {
			oldest = min(oldest, p.CaughtUpMS)
		}
		if oldest-notedCaughtUp(due[i]) < time.Minute.Milliseconds() {
			continue
		}
		if err := n.changeConfig(ctx, due[i], raftmeta.ConfigOp{Key: config.MirrorCaughtUp, Value: strconv.FormatInt(oldest, 10)}); err != nil {
			n.o.Logger.Debug("failed to note that a mirror topic has caught up; will retry", "topic", status.Name, "err", err)
		}
	}
}
