package cli

import (
	"context"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestOffsetsAreNotSetUnderRunningMembers has a member of each protocol. The tests of mirror topics cover promote,
// move-group and the console.
func TestOffsetsAreNotSetUnderRunningMembers(t *testing.T) {
	_, flags := node(t)
	t.Setenv("CHRONIK_BOOTSTRAP_SERVER", flags[1])
	for group, options := range map[string][]kgo.Opt{
		"classic":  {kgo.ConsumerGroup("classic"), kgo.DisableAutoCommit()},
		"consumer": {kgo.ConsumerGroup("consumer"), kgo.DisableAutoCommit(), kgo.ServerSideBalancer()},
		"share":    {kgo.ShareGroup("share")},
	} {
		t.Run(group, func(t *testing.T) {
			topic, reset := "for-"+group, []string{"group", "reset", group, "--topic", "for-" + group, "--to", "1"}
			ok(t, "a\nb\n", "produce", topic)
			if group == "share" {
				reset = append(reset, "--share")
			}
			ok(t, "", reset...)
			ok(t, "", "backup", "now")
			member, err := kgo.NewClient(append(options, kgo.SeedBrokers(flags[1]), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond))...)
			testutil.Must(t, err)
			defer member.Close()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			testutil.Must(t, member.PollFetches(ctx).Err())

			fails(t, 1, "no members", reset...)
			if group == "share" {
				fails(t, 1, "is a share group", "backup", "restore", topic, "--as", "copy", "--group", group)
				r := command(t, "", "backup", "restore", topic, "--as", "copy", "--all-groups")
				if r.code != 0 || !strings.Contains(r.stderr, "the records that were waiting: share.") {
					t.Errorf("a restore of all groups: %+v", r)
				}
				return
			}
			r := command(t, "", "backup", "restore", topic, "--as", "copy-"+group, "--group", group, "--json")
			if r.code != 0 || !strings.Contains(r.stderr, "groups with members: "+group) {
				t.Errorf("a restore under another name: %+v", r)
			}
			ok(t, "", "topic", "delete", topic)
			fails(t, 1, "groups with members: "+group, "backup", "restore", topic, "--all-groups")
			fails(t, 1, "groups with members: "+group, "backup", "restore", topic, "--group", group)
			body := strings.NewReader(`{"topic":"` + topic + `","all_groups":true}`)
			resp, err := http.Post(os.Getenv("CHRONIK_HTTP")+"/v1/backups/restores", "application/json", body)
			testutil.Must(t, err)
			if err := resp.Body.Close(); err != nil || resp.StatusCode != http.StatusConflict {
				t.Errorf("the route returns %s, %v", resp.Status, err)
			}

			member.Close()
			if got := ok(t, "", "backup", "restore", topic, "--all-groups"); !strings.Contains(got, "restored offsets: "+group) {
				t.Errorf("without members, the restore prints %q", got)
			}
			if got := ok(t, "", "consume", topic, "--group", group, "-n", "1"); got != "b\n" {
				t.Errorf("the group resumes with %q", got)
			}
		})
	}
}
