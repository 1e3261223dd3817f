package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/raftmeta"
)

// One topic is restored as a new topic that is closed to clients until its leaders have filled it (restore_load.go). The
// job and its progress are in the metadata, so it survives restarts and failovers.

// The keys of a restore's resource, besides state.StartKey.
const (
	keyJob      = "job"
	keyFailed   = "failed"   // why the restore cannot go on
	doneKeys    = "done."    // by partition
	loadedKeys  = "loaded."  // bytes, by partition
	problemKeys = "problem." // why the last attempt of a node failed
)

const (
	maxRestores = 8
	searchKey   = "search.enable"
	// epochMargin puts the leader epochs of the new topic above those that clients may remember of the old one.
	epochMargin = 1000
	// maxBatchOffsets is more than one batch can hold. The first batch of a partition can begin before its start.
	maxBatchOffsets = 1 << 24
)

// TopicRestore asks for one topic of a backup.
type TopicRestore struct {
	Tenant string    `json:"tenant,omitempty"`
	Topic  string    `json:"topic"`
	As     string    `json:"as,omitempty"`    // default Topic
	Point  string    `json:"point,omitempty"` // default: the newest complete point that has the topic
	At     time.Time `json:"at,omitzero"`     // that point must not have begun later
	// The groups whose offsets are restored.
	Groups    []string          `json:"groups,omitempty"`
	AllGroups bool              `json:"all_groups,omitempty"`
	Config    map[string]string `json:"config,omitempty"` // replaces configs of the backup
}

// restoreJob is the value of keyJob.
type restoreJob struct {
	Topic      uuid.ID  `json:"topic"`
	Point      Point    `json:"point"`
	Source     uuid.ID  `json:"source"`     // the topic's id in the point
	Name       string   `json:"name"`       // and its name
	Partitions int      `json:"partitions"` // a client may add more meanwhile
	Bytes      int64    `json:"bytes"`
	Groups     []string `json:"groups"`
	// Searchable is set last, so that no search takes a part of the topic for all of it.
	Searchable bool `json:"searchable"`
}

// Restoring describes the progress of a topic's restore.
type Restoring struct {
	TopicID        uuid.ID  `json:"topic_id"`
	Tenant         string   `json:"tenant,omitempty"`
	Topic          string   `json:"topic"`
	Point          Point    `json:"point"`
	Groups         []string `json:"groups"`
	Partitions     int      `json:"partitions"`
	PartitionsDone int      `json:"partitions_done"`
	Bytes          int64    `json:"bytes"`
	BytesDone      int64    `json:"bytes_done"`
	State          string   `json:"state"`             // running, complete or failed
	Problem        string   `json:"problem,omitempty"` // while it is running, the leaders try again
	// Earlier is the newest point with an earlier topic of the same name, if the point was not named.
	Earlier string `json:"earlier_point,omitempty"`
	// Warnings is set only in the response that begins the restore.
	Warnings []string `json:"warnings,omitempty"`
}

func jobOf(img *raftmeta.Image, topic uuid.ID) (j restoreJob, ok bool) {
	return j, json.Unmarshal([]byte(state.Of(img, state.RestoreName(topic))[keyJob]), &j) == nil
}

func restoreJobs(img *raftmeta.Image) (jobs []restoreJob) {
	for _, id := range state.Restores(img) {
		if j, ok := jobOf(img, id); ok {
			jobs = append(jobs, j)
		}
	}
	return jobs
}

// Restoring returns the state of a topic's restore. After the restore has ended, only the topic itself is known.
func (n *Node) Restoring(ctx context.Context, topic uuid.ID) (Restoring, error) {
	if _, known := n.o.Meta.Image().TopicByID(topic); !known {
		if err := n.o.Meta.CatchUp(ctx); err != nil {
			return Restoring{}, err
		}
	}
	defer n.o.Host.CatchUp() // so that a complete topic is open on this node
	return describeRestore(n.o.Meta.Image(), topic)
}

func describeRestore(img *raftmeta.Image, topic uuid.ID) (Restoring, error) {
	t, ok := img.TopicByID(topic)
	if !ok {
		return Restoring{}, reject("the topic was deleted, which ends its restore")
	}
	r := Restoring{TopicID: t.ID, Tenant: t.Tenant, Topic: t.Name, Partitions: len(t.Partitions), State: Running}
	j, running := jobOf(img, topic)
	if !running {
		r.State, r.PartitionsDone = Complete, r.Partitions
		return r, nil
	}
	r.Point, r.Groups, r.Partitions, r.Bytes = j.Point, j.Groups, j.Partitions, j.Bytes
	s := state.Of(img, state.RestoreName(topic))
	for number, p := range t.Partitions[:j.Partitions] {
		loaded, _ := strconv.ParseInt(s[fmt.Sprint(loadedKeys, number)], 10, 64) // 0 if there is none
		r.BytesDone += loaded
		switch {
		case s[fmt.Sprint(doneKeys, number)] != "":
			r.PartitionsDone++
		case p.Leader == raftmeta.NoLeader:
			r.Problem = fmt.Sprintf("partition %d has no leader", number)
		default:
			r.Problem = cmp.Or(r.Problem, s[fmt.Sprint(problemKeys, p.Leader)])
		}
	}
	if s[keyFailed] != "" {
		r.State, r.Problem = Failed, s[keyFailed]
	}
	return r, nil
}

// RestoreTopic begins to restore a topic, or returns the restore that is running for the same request.
func (n *Node) RestoreTopic(ctx context.Context, req TopicRestore) (Restoring, error) {
	req.As = cmp.Or(req.As, req.Topic)
	if err := n.o.Meta.CatchUp(ctx); err != nil {
		return Restoring{}, err
	}
	img := n.o.Meta.Image()
	if t, exists := img.Topic(req.Tenant, req.As); exists {
		if j, ok := jobOf(img, t.ID); ok && j.Name == req.Topic && (req.Point == "" || req.Point == j.Point.ID()) {
			return describeRestore(img, t.ID)
		}
		return Restoring{}, reject("topic %s exists, and a restore never overwrites a topic: give another name with --as, "+
			"or delete it first", req.As)
	}
	if len(restoreJobs(img)) >= maxRestores {
		return Restoring{}, reject("%d topics are being restored already: wait until one is done", maxRestores)
	}
	point, earlier, err := n.choosePoint(ctx, req)
	if err != nil {
		return Restoring{}, err
	}
	c, err := point.open(ctx, n.o.Store)
	if err != nil {
		return Restoring{}, err
	}
	cmd, err := n.planRestore(ctx, c, req)
	if err != nil {
		return Restoring{}, err
	}
	warnings, err := checkMembers(n.o.Meta.Image(), req, cmd.Offsets)
	if err != nil {
		return Restoring{}, err
	}
	if _, err := n.o.Meta.Propose(ctx, cmd); errors.Is(err, raftmeta.ErrTooLarge) {
		return Restoring{}, reject("%v: name fewer groups with --group", err)
	} else if _, rejected := errors.AsType[raftmeta.Rejection](err); rejected {
		return Restoring{}, reject("%v", err)
	} else if err != nil {
		return Restoring{}, err
	}
	r, err := describeRestore(n.o.Meta.Image(), cmd.Topic.ID)
	r.Earlier, r.Warnings = earlier, append(warnings, warnOfShareGroups(c.img, req)...)
	return r, err
}

// checkMembers rejects offsets for a group with members if the topic returns under its old name. A running consumer
// keeps its position by that name, ignores the restored offsets, and overwrites them. Under a new name that is unlikely,
// so the result is a warning.
func checkMembers(img *raftmeta.Image, req TopicRestore, commits []raftmeta.CommitOffsets) (warnings []string, _ error) {
	var active []string
	for _, commit := range commits {
		if g, ok := img.Group(req.Tenant, commit.Group); ok && g.HasMembers() && !g.IsShare() { // the command rejects a share group
			active = append(active, commit.Group)
		}
	}
	if len(active) == 0 {
		return nil, nil
	}
	problem := fmt.Sprintf("groups with members: %.500s. A running consumer can ignore restored offsets, and overwrite them", strings.Join(active, ", "))
	if req.As == req.Topic {
		return nil, reject("%s. Nothing was restored: stop the consumers and repeat the command, or name only other groups with --group", problem)
	}
	return []string{fmt.Sprintf("%s: restart any that has read a topic named %s before", problem, req.As)}, nil
}

// warnOfShareGroups names the share groups that read the topic in the point. Their progress is not restored, and by default they
// would start at the end.
func warnOfShareGroups(old *raftmeta.Image, req TopicRestore) []string {
	source, _ := old.Topic(req.Tenant, req.Topic) // planRestore has found it
	var readers []string
	for g := range old.Groups(req.Tenant) {
		if slices.ContainsFunc(slices.Collect(old.Shares(req.Tenant, g.ID)), func(s *raftmeta.Share) bool { return s.TopicID == source.ID }) {
			readers = append(readers, g.ID)
		}
	}
	if len(readers) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the progress of these share groups is not restored, so they can skip the records that were waiting: %.500s. "+
		"Stop their consumers, and set their start offsets with `chronik group reset GROUP --topic %s --to earliest`", strings.Join(readers, ", "), req.As)}
}

// choosePoint also returns the newest point that has an earlier topic with the same name. That matters because automatic
// topic creation often replaces a deleted topic immediately.
func (n *Node) choosePoint(ctx context.Context, req TopicRestore) (p Point, earlier string, _ error) {
	if req.Point != "" {
		points, err := List(ctx, n.o.Store)
		if err != nil {
			return p, "", err
		}
		p, err = Choice{ID: req.Point, At: req.At}.among(points)
		if err != nil {
			return p, "", reject("%v", err)
		}
		return p, "", nil
	}
	points, err := n.ownPoints(ctx, n.o.Store)
	if err != nil {
		return p, "", err
	}
	chosen, began := uuid.ID{}, time.Now()
	for _, candidate := range slices.Backward(points) {
		if candidate.Partial && !candidate.Damaged || !req.At.IsZero() && candidate.Time.After(req.At) {
			continue
		}
		topics, err := candidate.Topics(ctx, n.o.Store)
		if err != nil && !objstore.IsLost(err) {
			return p, "", err
		}
		at := slices.IndexFunc(topics, func(t Topic) bool { return t.Tenant == req.Tenant && t.Name == req.Topic })
		switch {
		case !chosen.IsZero() && time.Since(began) > commitWait: // the hint is not worth a longer wait
			return p, "", nil
		case at < 0:
		case chosen.IsZero():
			p, chosen = candidate, topics[at].ID
		case topics[at].ID != chosen:
			return p, candidate.ID(), nil
		}
	}
	if chosen.IsZero() {
		return p, "", reject("no complete backup of this cluster has topic %s; `chronik backup list POINT` shows the topics of a point", req.Topic)
	}
	return p, "", nil
}

// planRestore makes all checks that are possible before the restore starts.
func (n *Node) planRestore(ctx context.Context, c *contents, req TopicRestore) (*raftmeta.RestoreTopic, error) {
	source, ok := c.img.Topic(req.Tenant, req.Topic)
	if !ok {
		return nil, reject("point %s has no topic %s; `chronik backup list %[1]s` shows its topics", c.ID(), req.Topic)
	}
	c.keepOnly(source.ID)
	if err := c.checkTopic(ctx, source); err != nil {
		return nil, err
	}
	t, err := n.placeTopic(ctx, source, req)
	if err != nil {
		return nil, err
	}
	cmd := &raftmeta.RestoreTopic{
		Topic:     raftmeta.CreateTopic{ID: t.ID, Tenant: req.Tenant, Name: req.As, Config: map[string]string{}},
		StateName: state.RestoreName(t.ID), State: map[string]string{},
	}
	maps.Copy(cmd.Topic.Config, t.Config)
	job := restoreJob{
		Topic: t.ID, Point: c.Point, Source: source.ID, Name: source.Name, Partitions: len(t.Partitions),
		Searchable: config.Searchable(t.Config),
	}
	if job.Searchable {
		cmd.Topic.Config[searchKey] = "false"
	}
	if config.IsCopied(source.Config) { // its schema ids stay foreign, but a promotion must not take it for a current copy
		cmd.Topic.Config[config.MirrorClusterID] = "restored"
	}
	needs := map[int32]int64{} // bytes, by broker
	for _, e := range c.entries {
		replicas := t.Partitions[e.Number].Replicas
		for _, id := range replicas {
			needs[id] += e.Bytes
		}
		cmd.Topic.Assignments = append(cmd.Topic.Assignments, replicas)
		cmd.LeaderEpoch = max(cmd.LeaderEpoch, source.Partitions[e.Number].LeaderEpoch+epochMargin)
		start := e.Start
		if head := c.restoredHead(e); head != nil {
			cmd.Tiers = append(cmd.Tiers, raftmeta.Tier{
				TopicID: t.ID, Partition: e.Number, Start: head.Start, End: head.End, Epochs: head.Epochs, Log: head.Log,
			})
			job.Bytes += head.Log.Bytes
		} else if e.Start < e.End {
			start = max(e.Start-maxBatchOffsets, 0)
		}
		cmd.State[state.StartKey(e.Number)] = strconv.FormatInt(start, 10)
		job.Bytes += e.Bytes
	}
	if len(cmd.Tiers) > 0 && formatOf(c.img) > formatOf(n.o.Meta.Image()) { // its tiered objects are copied as they are
		return nil, reject("the tiered records of topic %s may be compressed, which needs feature level %d: run `chronik cluster upgrade` first",
			req.Topic, raftmeta.ResilienceLevel)
	}
	if enable, set := req.Config["remote.storage.enable"]; set && len(cmd.Tiers) > 0 && !strings.EqualFold(enable, "true") {
		return nil, reject("topic %s has records in tiered storage, so it must be restored with remote.storage.enable=true", req.Topic)
	}
	cmd.Offsets, job.Groups, err = n.restoredOffsets(c.img, source, t.ID, req)
	if err == nil {
		err = n.checkRoom(ctx, req.Tenant, job.Bytes, needs)
	}
	encoded, _ := json.Marshal(job) // it has only numbers, strings and a time
	cmd.State[keyJob] = string(encoded)
	return cmd, err
}

// keepOnly drops the entries of other topics, and sorts the rest by partition.
func (c *contents) keepOnly(topic uuid.ID) {
	c.entries = slices.DeleteFunc(c.entries, func(e entry) bool { return e.Topic != topic })
	slices.SortFunc(c.entries, func(a, b entry) int { return cmp.Compare(a.Number, b.Number) })
}

// restoredHead returns nil unless the partition has tiered records and its copy starts where they end.
func (c *contents) restoredHead(e entry) *raftmeta.Tier {
	if head := c.img.Tier(e.Topic, e.Number); head.HasRecords() && head.End == e.Start {
		return head
	}
	return nil
}

func (c *contents) checkTopic(ctx context.Context, t *raftmeta.Topic) error {
	const hint = "choose an earlier point with --point"
	if len(c.entries) != len(t.Partitions) {
		return reject("point %s lacks partitions of %s: %s", c.ID(), t.Name, hint)
	}
	for _, e := range c.entries {
		if e.Failure != "" {
			return reject("point %s is partial for %s (%s): %s", c.ID(), e.nameIn(c.img), e.Failure, hint)
		}
	}
	folder := t.ID.String() + "/"
	audit, err := listAudit(ctx, c.store, nil, c.dataPrefix()+folder, tier.Prefix(c.Cluster)+folder)
	if err != nil {
		return err
	}
	lost, err := c.checkAll(ctx, audit)
	if lost != nil {
		return reject("point %s is damaged: %v; %s", c.ID(), lost, hint)
	}
	return err
}

// placeTopic validates the new topic as CreateTopics would, and places its replicas.
func (n *Node) placeTopic(ctx context.Context, source *raftmeta.Topic, req TopicRestore) (*raftmeta.Topic, error) {
	t := admin.NewTopic{Name: req.As, Partitions: len(source.Partitions), Config: map[string]*string{}}
	for b := range n.o.Meta.Image().Brokers() {
		if !b.Draining {
			t.ReplicationFactor = min(t.ReplicationFactor+1, source.ReplicationFactor())
		}
	}
	inherited := config.WithoutMirror(source.Config)
	delete(inherited, config.LifecyclePolicy) // a change of the policy must not delete what was restored
	if source.Config[config.LifecyclePolicy] != "" && inherited["retention.ms"] == "" {
		inherited[config.LifecyclePolicy] = config.NoPolicy
	}
	for _, configs := range []map[string]string{inherited, req.Config} {
		for key, value := range configs {
			if !strings.HasSuffix(key, ".replication.throttled.replicas") { // they name the old replicas
				t.Config[key] = &value
			}
		}
	}
	create, err := n.o.Admin.NewBatch(req.Tenant, true, nil).PlanTopic(ctx, t)
	if err != nil {
		return nil, reject("cannot create topic %s: %v", req.As, err)
	}
	return create()
}

// restoredOffsets returns the offsets that the requested groups had in the point, and the names of those groups.
func (n *Node) restoredOffsets(
	old *raftmeta.Image, source *raftmeta.Topic, topic uuid.ID, req TopicRestore,
) (commits []raftmeta.CommitOffsets, groups []string, _ error) {
	groups = []string{}
	for g := range old.Groups(source.Tenant) {
		if !req.AllGroups && !slices.Contains(req.Groups, g.ID) {
			continue
		}
		commit := raftmeta.CommitOffsets{Group: g.ID}
		for o := range old.Offsets(source.Tenant, g.ID) {
			if o.TopicID == source.ID {
				o.TopicID, o.LeaderEpoch, o.CommittedAt, o.ExpiresAt = topic, -1, n.o.Now().UnixMilli(), 0
				commit.Offsets = append(commit.Offsets, o)
			}
		}
		if len(commit.Offsets) > 0 {
			commits, groups = append(commits, commit), append(groups, g.ID)
		}
	}
	for _, name := range req.Groups {
		if g, _ := old.Group(source.Tenant, name); g.IsShare() {
			return nil, nil, reject("%q is a share group: restore the topic without it, and then set its start offsets with `chronik group reset`", name)
		}
		if !slices.Contains(groups, name) {
			return nil, nil, reject("in that point, group %q has no offsets in topic %s", name, source.Name)
		}
	}
	return commits, groups, nil
}

// checkRoom rejects a restore that would fill a disk, or pass the tenant's storage_bytes.
func (n *Node) checkRoom(ctx context.Context, tenant string, bytes int64, needs map[int32]int64) error {
	img := n.o.Meta.Image()
	if t, ok := img.Tenant(tenant); ok {
		if limit, limited := t.Limits[raftmeta.LimitStorageBytes]; limited {
			if used := n.o.TenantBytes(ctx, tenant); used+bytes > limit {
				return reject("the topic has %d bytes, and tenant %s already holds %d of its storage_bytes of %d", bytes, tenant, used, limit)
			}
		}
	}
	for id, need := range needs {
		r, err := fanout.JSON[reply](ctx, n.send, id, message{Room: true})
		if err == nil && r.Room < need { // each leader also checks as it loads
			return reject("broker %d needs %d MiB for its replicas, and has %d MiB above its disk's reserve", id, need>>20+1, max(r.Room, 0)>>20)
		}
	}
	return nil
}
