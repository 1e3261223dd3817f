package topics

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/internal/base/config"
)

// mirrorOffsetWarnings returns, by topic, the warnings to print when mirror topics have been deleted. A mirror is often deleted in
// order to be copied again, and nothing else would then remember how far the groups that have moved had read.
func mirrorOffsetWarnings(ctx context.Context, cl *kgo.Client, topics []string) map[string][]string {
	warnings := map[string][]string{}
	described, _ := kadm.NewClient(cl).DescribeTopicConfigs(ctx, topics...) // a user may delete without DescribeConfigs
	mirrors := slices.DeleteFunc(described, func(t kadm.ResourceConfig) bool {
		return !slices.ContainsFunc(t.Configs, func(c kadm.Config) bool { return c.Key == config.MirrorSource })
	})
	if len(mirrors) == 0 {
		return warnings
	}
	groups, err := offsetsOfAllGroups(ctx, cl)
	for _, t := range mirrors {
		for _, group := range slices.Sorted(maps.Keys(groups)) {
			var offsets []string
			for _, o := range groups[group].Sorted() {
				if o.Topic == t.Name && o.At >= 0 {
					offsets = append(offsets, fmt.Sprintf("%d in partition %d", o.At, o.Partition))
				}
			}
			if len(offsets) > 0 {
				warnings[t.Name] = append(warnings[t.Name], fmt.Sprintf("this has deleted the offsets of group %s in mirror topic %s: %s. "+
					"If you add the topic again, restore them with `chronik group reset` before its consumers start, or they repeat or skip records",
					client.Escape(group, ""), t.Name, strings.Join(offsets, ", ")))
			}
		}
		if err != nil {
			warnings[t.Name] = append(warnings[t.Name], fmt.Sprintf("groups may have lost offsets in mirror topic %s that could not be read: %v", t.Name, err))
		}
	}
	return warnings
}

// offsetsOfAllGroups returns the committed offsets, or the start offsets of a share group, as far as it can read them.
func offsetsOfAllGroups(ctx context.Context, cl *kgo.Client) (map[string]kadm.Offsets, error) {
	adm, found := kadm.NewClient(cl), map[string]kadm.Offsets{}
	listed, err := adm.ListGroups(ctx)
	isShare := func(name string) bool { return listed[name].ProtocolType == shareType }
	for name, r := range adm.FetchManyOffsets(ctx, slices.DeleteFunc(listed.Groups(), isShare)...) {
		found[name] = r.Fetched.Offsets()
		err = cmp.Or(err, r.Err)
	}
	shares := slices.DeleteFunc(listed.Groups(), func(name string) bool { return !isShare(name) })
	if len(shares) == 0 {
		return found, err
	}
	positions, shareError := sharePositions(ctx, cl, shares...)
	for name, list := range positions {
		offsets := kadm.Offsets{}
		for _, p := range list {
			offsets.AddOffset(p.Topic, p.Partition, p.Offset, -1)
		}
		found[name] = offsets
	}
	return found, cmp.Or(err, shareError)
}
