package mirror

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
)

// sourceGroups is what the source shows of its consumer groups.
type sourceGroups struct {
	offsets map[string]kadm.Offsets
	reading map[string][]string          // the topics of each group that has members
	hidden  string                       // why these may not be all groups, or ""
	shares  map[string]kadm.ShareOffsets // the start offsets of share groups, which are not in offsets

	denied      []string // groups whose offsets the source does not return
	undescribed []string // groups whose members show no topics: in a rebalance, in a streams group, or without a permission
}

// whyUnlisted returns why ListGroups may omit groups, or "". It silently omits those that the user may not describe, unless the
// user may describe the cluster. It also omits those without a coordinator, which is an error if that shows.
func (r remote) whyUnlisted(ctx context.Context) (string, error) {
	found, err := r.describe(ctx, []string{offsetsTopic})
	if err != nil {
		return "", err
	}
	for _, p := range found.topics[offsetsTopic].Partitions {
		if p.Leader < 0 {
			return "", fmt.Errorf("%s:%d has no leader, so some groups have no coordinator; start the source's brokers", offsetsTopic, p.Partition)
		}
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, r)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	switch {
	case err != nil:
		return fmt.Sprintf("the source does not say whether it lists all groups: %v", err), nil
	case resp.ClusterAuthorizedOperations&(1<<kmsg.ACLOperationDescribe) == 0:
		return "the source may hide groups, because its user lacks the permission Describe on the cluster", nil
	case found.topics[offsetsTopic].ErrorCode == kerr.TopicAuthorizationFailed.Code:
		return "the source may hide groups whose coordinator is down, because its user lacks the permission Describe on " + offsetsTopic, nil
	}
	return "", nil
}

// offsetsTopic is where Kafka stores groups. Its partitions' leaders are the coordinators.
const offsetsTopic = "__consumer_offsets"

// maxOffsetsAsked limits the groups times partitions of one request, whose response has an entry for each.
const maxOffsetsAsked = 100_000

// unstable returns those of the groups whose offsets in the topics an open transaction may still change. The request names the
// partitions, because Kafka otherwise omits one whose first offset is pending. A group counts too if the source does not tell.
func (r remote) unstable(ctx context.Context, groups []string, topics []*raftmeta.Topic) (unstable []string) {
	asked, partitions := kmsg.NewOffsetFetchRequestGroup(), 1
	for _, t := range topics {
		all := kmsg.OffsetFetchRequestGroupTopic{Topic: t.Name, TopicID: storedIn(t).topicID}
		for number := range int32(len(t.Partitions)) {
			all.Partitions = append(all.Partitions, number)
		}
		asked.Topics = append(asked.Topics, all)
		partitions += len(t.Partitions)
	}
	for some := range slices.Chunk(r.mayBeInTransactions(ctx, groups), max(maxOffsetsAsked/partitions, 1)) {
		req := kmsg.OffsetFetchRequest{RequireStable: true}
		for _, asked.Group = range some {
			req.Groups = append(req.Groups, asked)
		}
		resp, err := req.RequestWith(ctx, timed{r})
		if err != nil {
			unstable = append(unstable, some...)
			continue
		}
		for _, g := range resp.Groups {
			if g.ErrorCode != 0 || slices.ContainsFunc(g.Topics, isPending) {
				unstable = append(unstable, g.Group)
			}
		}
	}
	return unstable
}

func isPending(t kmsg.OffsetFetchResponseGroupTopic) bool {
	return slices.ContainsFunc(t.Partitions, func(p kmsg.OffsetFetchResponseGroupTopicPartition) bool {
		return p.ErrorCode == kerr.UnstableOffsetCommit.Code
	})
}

// mayBeInTransactions drops the groups whose partition of offsetsTopic is known to have no open transaction. That is nearly
// all of them, so the requests of unstable do not grow with the groups.
func (r remote) mayBeInTransactions(ctx context.Context, groups []string) []string {
	found, err := r.describe(ctx, []string{offsetsTopic})
	if err != nil || found.partitions(offsetsTopic) == 0 {
		return groups
	}
	ends, _ := found.list(ctx, r, highWatermark)
	stableEnds, _ := found.list(ctx, r, lastStable)
	return slices.DeleteFunc(slices.Clone(groups), func(group string) bool {
		var hash int32 // Java's String.hashCode
		for _, unit := range utf16.Encode([]rune(group)) {
			hash = 31*hash + int32(unit)
		}
		number := max(hash, -hash, 0) % int32(found.partitions(offsetsTopic))
		end, known := ends[offsetsTopic][number]
		return known && stableEnds[offsetsTopic][number] >= end
	})
}

func (r remote) groups(ctx context.Context) (sourceGroups, error) {
	ctx, cancel := context.WithTimeout(ctx, requestWait)
	defer cancel()
	adm := kadm.NewClient(r.Client)
	hidden, err := r.whyUnlisted(ctx)
	if err != nil {
		return sourceGroups{}, err
	}
	listed, err := adm.ListGroups(ctx)
	if err != nil {
		return sourceGroups{}, err
	}
	all := sourceGroups{offsets: map[string]kadm.Offsets{}, reading: map[string][]string{}, hidden: hidden, shares: map[string]kadm.ShareOffsets{}}
	shares := maps.Clone(listed)
	maps.DeleteFunc(shares, func(_ string, g kadm.ListedGroup) bool { return g.ProtocolType != raftmeta.ShareProtocolType })
	maps.DeleteFunc(listed, func(_ string, g kadm.ListedGroup) bool { return g.ProtocolType == raftmeta.ShareProtocolType })
	if err := errors.Join(all.addShareGroups(ctx, adm, shares), all.addOtherGroups(ctx, adm, listed)); err != nil {
		return all, err
	}
	if all.denied != nil {
		all.hidden = fmt.Sprintf("the source does not return the offsets of these groups, on which its user needs the permission Describe: %.1000s",
			strings.Join(all.denied, ", "))
	}
	return all, ctx.Err()
}

// addOtherGroups adds the groups that commit offsets.
func (all *sourceGroups) addOtherGroups(ctx context.Context, adm *kadm.Client, listed kadm.ListedGroups) (err error) {
	var active []string
	responses := adm.FetchManyOffsets(ctx, listed.Groups()...)
	for _, name := range listed.Groups() {
		fetched, ok := responses[name] // from a source before Kafka 3.0, kadm omits a group whose request has failed
		if !ok || isDenied(fetched.Err) {
			all.denied = append(all.denied, name)
			continue
		}
		all.offsets[name], err = validOffsets(fetched.Fetched, fetched.Err)
		if err != nil {
			return fmt.Errorf("the offsets of group %s: %w", name, err)
		}
		if isActive(listed[name]) {
			active = append(active, name)
		}
	}
	// Each of these fails for the groups of other protocols.
	classic, _ := describeVisible(ctx, active, adm.DescribeGroups)
	modern, _ := describeVisible(ctx, active, adm.DescribeConsumerGroups)
	for _, name := range active {
		c, m := classic[name], modern[name]
		topics := slices.Concat(c.JoinTopics(), c.AssignedPartitions().Topics(), m.SubscribedTopics(), m.TargetPartitions().Topics())
		all.addReader(listed[name], topics, maps.Keys(all.offsets[name]))
	}
	return nil
}

// addReader adds a group that has members. If they show no topics, it counts with those in which it has offsets.
func (all *sourceGroups) addReader(g kadm.ListedGroup, subscribed []string, withOffsets iter.Seq[string]) {
	all.reading[g.Group] = subscribed
	if len(subscribed) > 0 {
		return
	}
	all.reading[g.Group] = slices.Collect(withOffsets)
	if slices.Contains([]string{"consumer", "streams", raftmeta.ShareProtocolType}, g.ProtocolType) { // not the workers of Kafka Connect
		all.undescribed = append(all.undescribed, g.Group)
	}
}

// readersOf describes the groups that have members, and read any of the topics.
func (all *sourceGroups) readersOf(topics []string) (list []string) {
	for _, group := range slices.Sorted(maps.Keys(all.reading)) {
		if i := slices.IndexFunc(all.reading[group], func(name string) bool { return slices.Contains(topics, name) }); i >= 0 {
			list = append(list, fmt.Sprintf("group %s has members at the source that read %s", group, all.reading[group][i]))
		}
	}
	return list
}

// describeVisible leaves out the groups that the source denies, as it does if a member reads a topic that the user may not
// describe. kadm drops all results then, so this halves the list until it has found those groups.
func describeVisible[M ~map[string]V, V any](ctx context.Context, names []string, describe func(context.Context, ...string) (M, error)) (M, error) {
	visible := M{}
	if len(names) == 0 { // kadm would describe all groups
		return visible, nil
	}
	described, err := describe(ctx, names...)
	if !isDenied(err) {
		return described, err
	}
	if len(names) == 1 {
		return visible, nil
	}
	first, firstError := describeVisible(ctx, names[:len(names)/2], describe)
	second, secondError := describeVisible(ctx, names[len(names)/2:], describe)
	maps.Copy(visible, first)
	maps.Copy(visible, second)
	return visible, errors.Join(firstError, secondError)
}

func isDenied(err error) bool {
	return errors.Is(err, kerr.GroupAuthorizationFailed) || errors.Is(err, kerr.TopicAuthorizationFailed)
}
