package preview

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
)

// named is how many share groups a preview names.
const named = 10

// Queues has the open work of share groups in one topic. The zero value has none.
type Queues struct {
	// Incomplete means that some groups could not be listed or described.
	Incomplete bool
	groups     map[string]work
}

type work struct {
	jobs, deadLetters int64
	unknown           bool // some partition has further jobs, or none
}

// Add counts a partition. A negative lag is unknown.
func (q *Queues) Add(group string, lag, deadLettersOwed int64) {
	if lag == 0 && deadLettersOwed == 0 {
		return
	}
	if q.groups == nil {
		q.groups = map[string]work{}
	}
	w := q.groups[group]
	q.groups[group] = work{w.jobs + max(lag, 0), w.deadLetters + deadLettersOwed, w.unknown || lag < 0}
}

// lost says what the groups lose with the topic.
func (q Queues) lost() []string { return q.sentences("Share group %s will lose %s.") }

// atRisk says what the groups lose if the topic deletes records early.
func (q Queues) atRisk() []string { return q.sentences("Share group %s may lose some of its %s.") }

func (q Queues) sentences(format string) (all []string) {
	if q.Incomplete {
		all = append(all, "Some share groups could not be checked for unfinished jobs.")
	}
	for i, group := range slices.Sorted(maps.Keys(q.groups)) {
		if i == named {
			return append(all, fmt.Sprintf("The same applies to %s.", english.Plural(len(q.groups)-named, "more share group", "")))
		}
		var parts []string
		w := q.groups[group]
		switch jobs := english.Plural(int(w.jobs), "unfinished job", ""); {
		case w.unknown && w.jobs > 0:
			parts = append(parts, jobs+" (or more: the number is unknown for some partitions)")
		case w.unknown:
			parts = append(parts, "unfinished jobs (their number is unknown)")
		case w.jobs > 0:
			parts = append(parts, jobs)
		}
		if n := w.deadLetters; n > 0 {
			parts = append(parts, english.Plural(int(n), "unwritten dead letter", ""))
		}
		all = append(all, fmt.Sprintf(format, group, strings.Join(parts, " and ")))
	}
	return all
}

// queuesWait says what happens to the share groups whose dead letter topic takes no records.
func queuesWait(ctx context.Context, r kmsg.Requestor, topic string) string {
	groups := "A share group that uses it"
	if names := groupsWritingTo(ctx, r, topic); len(names) > 0 {
		groups += " (" + strings.Join(names, ", ") + ")"
	}
	return groups + " will hold its failed jobs until it has a dead letter topic again, and cannot be reset or deleted meanwhile."
}

// groupsWritingTo names the first few groups with a dead letter topic, among those that the user may see.
func groupsWritingTo(ctx context.Context, r kmsg.Requestor, topic string) (names []string) {
	list := &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}}
	listed, err := list.RequestWith(ctx, r)
	if err != nil || len(listed.ConfigResources) == 0 {
		return nil
	}
	req := &kmsg.DescribeConfigsRequest{}
	for _, group := range listed.ConfigResources {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group.Name, ConfigNames: []string{config.DeadLetterTopic},
		})
	}
	described, err := req.RequestWith(ctx, r)
	if err != nil {
		return nil
	}
	for _, group := range described.Resources {
		if len(names) < named && len(group.Configs) == 1 && group.Configs[0].Value != nil && *group.Configs[0].Value == topic {
			names = append(names, group.ResourceName)
		}
	}
	return names
}
