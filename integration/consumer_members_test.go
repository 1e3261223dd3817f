package integration

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// groupMember starts a stock consumer that reads the topic of a watchedGroup with automatic commits. protocol is
// "consumer" or a classic assignor. It reports its events: "assigned", "revoked" or "lost" with a partition, and "read"
// with a partition and an offset. stop closes it gracefully.
type groupMember func(g *watchedGroup, protocol string, say func(what string, partition int32, offset int64)) (stop func())

func javaMember(g *watchedGroup, protocol string, say func(string, int32, int64)) func() {
	cp, err := classpath()
	if err != nil {
		g.t.Fatal(err)
	}
	return memberProcess(g, protocol, say, "java", append(javaFlags(cp), "-Xlog:disable", "GroupMember")...)
}

func librdkafkaMember(g *watchedGroup, protocol string, say func(string, int32, int64)) func() {
	return memberProcess(g, protocol, say, filepath.Join(cacheDir, "venv", "bin", "python"), filepath.Join("clients", "python", "group_member.py"))
}

// memberProcess runs a member that prints its events, until it is sent a line.
func memberProcess(g *watchedGroup, protocol string, say func(string, int32, int64), program string, args ...string) func() {
	cmd := exec.Command(program, append(args, strings.Join(g.seeds, ","), g.name, protocol)...)
	var stderr bytes.Buffer
	cmd.Stderr, cmd.SysProcAttr = &stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	in, _ := cmd.StdinPipe() // these fail only after Start
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		g.t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			what, partition, offset := "", int32(0), int64(0)
			if _, err := fmt.Sscan(lines.Text(), &what, &partition, &offset); err != nil {
				what = lines.Text()
			}
			say(what, partition, offset)
		}
		if err := cmd.Wait(); err != nil {
			g.t.Errorf("%s with %s: %v\n%s", program, protocol, err, tail(stderr.String()))
		}
	})
	return func() {
		defer time.AfterFunc(2*stopDeadline, func() { _ = cmd.Process.Kill() }).Stop()
		fmt.Fprintln(in)
		running.Wait()
	}
}

func franzGoMember(g *watchedGroup, protocol string, say func(string, int32, int64)) func() {
	tell := func(what string) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(ctx context.Context, cl *kgo.Client, partitions map[string][]int32) {
			if what == "revoked" {
				_ = cl.CommitUncommittedOffsets(ctx) // a failure shows as records that are read twice
			}
			for _, p := range partitions[g.name] {
				say(what, p, 0)
			}
		}
	}
	speaks := map[string]kgo.Opt{
		"consumer": kgo.ServerSideBalancer(), "range": kgo.Balancers(kgo.RangeBalancer()), "cooperative-sticky": kgo.Balancers(kgo.CooperativeStickyBalancer()),
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(g.seeds...), kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(g.name), speaks[protocol],
		kgo.HeartbeatInterval(200*time.Millisecond), kgo.AutoCommitInterval(300*time.Millisecond), kgo.MetadataMinAge(200*time.Millisecond),
		kgo.FetchMaxWait(500*time.Millisecond), kgo.BlockRebalanceOnPoll(), kgo.WithHooks(groupErrorLog{g.t}),
		kgo.OnPartitionsAssigned(tell("assigned")), kgo.OnPartitionsRevoked(tell("revoked")), kgo.OnPartitionsLost(tell("lost")))
	if err != nil {
		g.t.Fatal(err)
	}
	return repeatUntilStopped(g.t, cl.CloseAllowingRebalance, func(ctx context.Context) {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { say("read", r.Partition, r.Offset) })
		cl.AllowRebalance()
	})
}

// groupErrorLog is a kgo.HookGroupManageError. It shows why a member has lost its partitions.
type groupErrorLog struct{ t *testing.T }

func (l groupErrorLog) OnGroupManageError(err error) {
	l.t.Logf("franz-go has left its group session: %v", err)
}

// repeatUntilStopped calls step repeatedly, and then end. The end of the test also stops it.
func repeatUntilStopped(t *testing.T, end func(), step func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer end()
		for ctx.Err() == nil {
			step(ctx)
		}
	})
	t.Cleanup(running.Wait)
	return func() { cancel(); running.Wait() }
}
