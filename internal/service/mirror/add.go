package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
)

// AddRequest creates mirror topics for the selected topics of a source.
type AddRequest struct {
	Selection
	Keep              bool              `json:"keep"`               // retention is local, and the log start does not follow the source's
	ReplicationFactor int               `json:"replication_factor"` // 0 is the broker's default
	Configs           map[string]string `json:"configs"`
}

// AddResult has an entry for each topic that matched.
type AddResult struct {
	Topics   []Addition `json:"topics"`
	Warnings []string   `json:"warnings"`
}

// Addition is the outcome for one topic.
type Addition struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Result     string `json:"result"` // added, skipped or failed
	Reason     string `json:"reason,omitempty"`
}

// Add resolves the pattern once. It skips the topics that are mirrored already, so it can be repeated.
func (n *Node) Add(ctx context.Context, req AddRequest) (AddResult, error) {
	result := AddResult{Warnings: []string{}}
	if _, _, err := n.begin(ctx, req.Selection); err != nil {
		return result, err
	}
	if err := checkLocalConfigs(req.Configs, req.Keep); err != nil {
		return result, err
	}
	r, err := n.open(req.Source)
	if err != nil {
		return result, err
	}
	defer r.Close()
	found, err := r.matching(ctx, req.Selection)
	if err != nil {
		return result, r.explain(err)
	}
	names := slices.Sorted(maps.Keys(found.topics))
	if len(names) == 0 {
		return result, reject("the regular expression '%s' matches no whole topic name at source %s, of those that its user may describe",
			req.Topics, req.Source)
	}
	configs := readConfigs(ctx, r, names, followedConfigs)
	starts, _ := found.list(ctx, r, logStart) // create notices those that are absent
	for _, name := range names {
		a := Addition{Name: name, Partitions: found.partitions(name), Result: "added"}
		if t, exists := n.o.Meta.Image().Topic(req.Tenant, name); exists {
			a.Result, a.Reason = outcomeFor(t, found, req)
		} else if err := n.create(ctx, req, found.clusterID, found.topics[name], configs[name], starts[name]); err != nil {
			a.Result, a.Reason = "failed", r.explain(err).Error()
		}
		result.Topics = append(result.Topics, a)
	}
	n.o.Host.CatchUp()
	added := slices.ContainsFunc(result.Topics, func(a Addition) bool { return a.Result == "added" })
	if added && req.Keep && req.Configs["retention.ms"] == "" {
		result.Warnings = append(result.Warnings, "the topics start with the source's retention.ms; to keep records longer, raise it with `chronik topic alter`")
	}
	return result, nil
}

func checkLocalConfigs(configs map[string]string, keep bool) error {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		switch {
		case !follows(name, keep):
		case !follows(name, true):
			return reject("config %s follows the source; to set it here, add --keep", name)
		default:
			return reject("config %s follows the source, and cannot be set here", name)
		}
	}
	if err := config.Topic.ValidateAll(configs); err != nil {
		return reject("%v", err)
	}
	return nil
}

// matching returns the metadata of the source's selected topics.
func (r remote) matching(ctx context.Context, s Selection) (catalog, error) {
	pattern, err := s.pattern()
	if err != nil {
		return catalog{}, err
	}
	found, err := r.describe(ctx, nil)
	maps.DeleteFunc(found.topics, func(name string, t kmsg.MetadataResponseTopic) bool {
		return !pattern.MatchString(name) || t.IsInternal || admin.IsInternal(name)
	})
	return found, err
}

// outcomeFor returns the result and the reason for a topic that exists. It has failed unless it is what the request asks for, or was
// until its promotion.
func outcomeFor(t *raftmeta.Topic, found catalog, req AddRequest) (result, reason string) {
	s := storedIn(t)
	switch {
	case s.source == "" && s.clusterID == found.clusterID:
		return "skipped", "it has been promoted here, and no longer follows its source"
	case s.source == "":
		return "failed", "a topic of this name exists here, and is not a mirror; delete it, or use a narrower pattern. " +
			"If a client has created it, stop that client first"
	case found.checkOrigin(t) != nil:
		return "failed", "a mirror of a topic with another cluster id or topic id has this name; check the source's address, or delete that mirror"
	case s.source != req.Source:
		return "failed", "it is already mirrored from source " + s.source + "; use that name, or delete it here and add it again"
	case req.Keep && !s.keep:
		return "failed", "it is already mirrored without --keep, so it deletes what the source deletes; delete it here, and add it again"
	}
	for name, value := range req.Configs {
		if t.Config[name] != value {
			return "failed", "it is already mirrored with other configs; change them with `chronik topic alter`"
		}
	}
	return "skipped", "already mirrored; its configs and --keep are unchanged"
}

// create validates and places a topic in a dry run, and then creates it together with its state.
func (n *Node) create(
	ctx context.Context, req AddRequest, clusterID string, origin kmsg.MetadataResponseTopic, source sourceConfigs,
	starts map[int32]int64,
) error {
	if err := cmp.Or(kerr.ErrorForCode(origin.ErrorCode), source.err); err != nil {
		return err
	}
	id := uuid.ID(origin.TopicID)
	if id.IsZero() {
		return errors.New("the source has no topic ids, which need Kafka 2.8 or later and the same inter.broker.protocol.version")
	}
	if len(starts) < len(origin.Partitions) {
		return fmt.Errorf("the source lists the offsets of only %d of %d partitions", len(starts), len(origin.Partitions))
	}
	want := admin.NewTopic{
		Name: text(origin.Topic), Partitions: len(origin.Partitions), ReplicationFactor: cmp.Or(req.ReplicationFactor, admin.Default),
		Config: map[string]*string{},
	}
	for name, value := range source.values {
		if source.isInherited(name, req.Keep) {
			want.Config[name] = &value
		}
	}
	for name, value := range req.Configs {
		want.Config[name] = &value
	}
	plan, err := n.o.Admin.NewBatch(req.Tenant, true, nil).PlanTopic(ctx, want)
	if err != nil {
		return err
	}
	t, err := plan()
	if err != nil {
		return err
	}
	state := stored{source: req.Source, clusterID: clusterID, topicID: id, keep: req.Keep, starts: starts}
	change := raftmeta.ConfigChange{Ops: state.create()}
	cmd := &raftmeta.CreateTopic{ID: t.ID, Tenant: req.Tenant, Name: t.Name, Config: change.Applied(t.Config)}
	for _, p := range t.Partitions {
		cmd.Assignments = append(cmd.Assignments, p.Replicas)
	}
	if err := n.propose(ctx, cmd); err != nil {
		return err
	}
	n.o.Logger.Info("mirror topic created", "source", req.Source, "tenant", req.Tenant, "topic", t.Name, "partitions", len(t.Partitions))
	return nil
}
