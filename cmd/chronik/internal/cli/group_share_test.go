package cli

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/topics"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

func TestLagHasEveryPartitionOfATopic(t *testing.T) {
	_, flags := node(t)
	ok(t, "", append(strings.Fields("topic create t -p 2"), flags...)...)
	client, err := kgo.NewClient(kgo.SeedBrokers(flags[1]))
	testutil.Must(t, err)
	defer client.Close()
	lags := kadm.DescribedGroupLags{"g": {Lag: kadm.GroupLag{"t": {1: {}}}}}
	testutil.Must(t, topics.AddUnlisted(t.Context(), kadm.NewClient(client), lags))
	if got := lags["g"].Lag["t"]; topics.LagOf(got[0]) != -1 || topics.LagOf(got[1]) != 0 {
		t.Errorf("%+v", got)
	}
}

func TestGroupCommandsCoverShareGroups(t *testing.T) {
	flags, _ := nodeOn(t, t.TempDir())
	with := func(line string) []string { return append(strings.Fields(line), flags...) }
	prints := func(want, line string) {
		t.Helper()
		if got := ok(t, "", with(line)...); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s prints %q, want %s", line, got, want)
		}
	}
	ok(t, "", with("topic create jobs -p 2")...)
	ok(t, "a\nb\nc\nd\n", with("produce jobs -p 0")...)
	prints(`jobs +0 +1 +-\n$`, "group reset q --share --topic jobs -p 0 --to 1")
	testutil.Eventually(t, time.Minute, "the other partition gets no start offset", func() bool {
		return !strings.Contains(ok(t, "", with("group describe q")...), " - ")
	})
	prints(`\nq +Empty +share +share +3\n`, "group list")
	prints(`Type: +share\nConfigs: +none set\n\n.*START OFFSET.*\njobs +0 +1 +4 +3 +0 +0\njobs +1 +0 +0 +0 +0 +0\n`, "group describe q")
	prints(`jobs +0 +3 +1\n$`, "group reset q --topic jobs -p 0 --shift-by 2")
	prints(`jobs +0 +4 +3\njobs +1 +0 +0\n`, "group reset q --all-topics --to latest --dry-run")
	prints(`(?s)"offset": 0,\s+"end_offset": 4,\s+"lag": 4,\s+"old_offset": 3`, "group reset q --all-topics --to -1h --json")

	prints("Altered group q", "group alter q --set share.delivery.count.limit=3 -c share.record.lock.duration.ms=20s")
	prints("Altered group q", "group alter q --delete share.delivery.count.limit")
	prints(`Configs: +share.record.lock.duration.ms=20000\n`, "group describe q")
	fails(t, 1, "unknown config", with("group alter q --set nonsense=1")...)

	prints(`NEW OFFSET`, "group reset c --topic jobs --to 0")
	prints(`Type: +classic\n\nTOPIC +PARTITION +OFFSET `, "group describe c")
	prints(`\nc +Empty +\S* *classic +4\nq +Empty +share +share +4\n`, "group list")
	fails(t, 1, "not a share group", with("group reset c --share --topic jobs --to 0")...)

	client, err := kgo.NewClient(kgo.SeedBrokers(flags[1]))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	beat := func(epoch int32) {
		req := kmsg.ShareGroupHeartbeatRequest{GroupID: "q", MemberID: "m", MemberEpoch: epoch, SubscribedTopicNames: []string{"jobs"}}
		if resp, err := req.RequestWith(t.Context(), client); err != nil || resp.ErrorCode != 0 {
			t.Fatal(resp, err)
		}
	}
	beat(0)
	prints(`(?s)"members": 1,.*"dead_letters_owed": 0,\s+"members": \[\s+"m"\s+\].*"state": "Stable"`, "group describe q --json")
	fails(t, 1, "only while the group has no members", with("group reset q --all-topics --to 0")...)
	beat(-1)

	ok(t, "", with("topic create dlq.plain")...)
	ok(t, "", with("topic create dlq.good -c errors.deadletterqueue.group.enable=true")...)
	for _, c := range [][2]string{{"dlq.good", "^$"}, {"dlq.plain", "needs the config"}, {"dlq.missing", "does not exist"}} {
		r := command(t, "", with("group alter q --set errors.deadletterqueue.topic.name="+c[0])...)
		if r.code != 0 || !strings.Contains(r.stdout, "Altered") || !regexp.MustCompile(c[1]).MatchString(r.stderr) {
			t.Errorf("%s: %+v, want a warning that matches %s", c[0], r, c[1])
		}
	}
	worker, err := kgo.NewClient(kgo.SeedBrokers(flags[1]), kgo.ShareGroup("q"), kgo.ConsumeTopics("jobs"))
	if err != nil {
		t.Fatal(err)
	}
	worker.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckReject) })
	if err := worker.FlushAcks(t.Context()); err != nil {
		t.Error(err)
	}
	worker.Close()
	prints(`\njobs +0 +0 +4 +4 +4 +0\n`, "group describe q")
	prints(`Warning: +dead letters .*\nRunbook: .*ChronikDeadLettersOwed`, "status")
	fails(t, 1, "dead letters that are not written yet", with("group reset q --all-topics --to 0")...)
	fails(t, 1, "dead letters that are not written yet", with("group delete q")...)
	fails(t, 1, "is a share group", with("consume jobs --group q --timeout 1s")...)
	prints("Altered", "group alter q --delete errors.deadletterqueue.topic.name")
	for end := time.Now().Add(time.Minute); strings.Contains(ok(t, "", with("status")...), "dead letters"); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the dead letters are not discarded")
		}
	}
	if r := command(t, "", with("group describe q")...); !strings.Contains(r.stderr, "lost 4 records of jobs:0: 4 discarded") {
		t.Errorf("describe does not show the loss: %+v", r)
	}
	prints("Deleted group q", "group delete q")
	fails(t, 1, "does not exist", with("group describe q")...)

	prints("Altered", "group alter prepared --set share.auto.offset.reset=earliest")
	fails(t, 1, "its configs are share.auto.offset.reset=earliest", with("group describe prepared")...)
	prints("NEW OFFSET", "group reset prepared --topic jobs --to 0")
	prints(`\nprepared +Empty +share `, "group list")
}
