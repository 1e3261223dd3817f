package queues

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// timeout bounds each wait. It allows for a JVM that starts on a busy machine.
const timeout = 2 * time.Minute

// site is three nodes.
type site struct {
	*fleet.Fleet
	t      *testing.T
	binary string
	dir    string
	tls    *tls.Config // nil if the nodes need no login
	tenant string      // the flag that selects it, or ""
}

func startSite(t *testing.T, dir string, flags ...string) *site {
	t.Helper()
	binary, err := fleet.Build(t.Context(), "../..", dir)
	testutil.Must(t, err)
	s := &site{t: t, binary: binary, dir: dir}
	s.Fleet, err = fleet.New(fleet.Options{Binary: binary, Dir: dir, Direct: true, Flags: flags, Settings: []string{
		"log.retention.check.interval.ms=200", "group.share.min.heartbeat.interval.ms=500", "group.share.heartbeat.interval.ms=500",
	}})
	testutil.Must(t, err)
	t.Cleanup(func() {
		for _, n := range s.Nodes() {
			if t.Failed() {
				t.Log(n.LogTail(10))
			}
		}
		testutil.Must(t, s.Close())
	})
	testutil.Must(t, s.Start(s.bounded()))
	return s
}

func (s *site) bounded() context.Context {
	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	s.t.Cleanup(cancel)
	return ctx
}

func (s *site) eventually(check func() error) {
	s.t.Helper()
	testutil.Must(s.t, fleet.Eventually(s.bounded(), check))
}

// chronik runs a command of the CLI.
func (s *site) chronik(command string) error {
	out, err := exec.CommandContext(s.bounded(), s.binary, strings.Fields(command)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("chronik %s: %w: %s", command, err, out)
	}
	return nil
}

// administer runs a command of the CLI through the socket of node 1.
func (s *site) administer(command string) {
	s.t.Helper()
	testutil.Must(s.t, s.chronik(command+" "+s.tenant+" -b "+filepath.Join(s.Node(1).DataDir, "admin.sock")))
}

func (s *site) client(options ...kgo.Opt) *kgo.Client { return s.clientOf("admin", options...) }

func (s *site) clientOf(user string, options ...kgo.Opt) *kgo.Client {
	s.t.Helper()
	if s.tls != nil {
		options = append(options, kgo.DialTLSConfig(s.tls), kgo.SASL(scram.Auth{User: "acme/" + user, Pass: password}.AsSha512Mechanism()))
	}
	client, err := kgo.NewClient(slices.Concat([]kgo.Opt{
		kgo.SeedBrokers(s.Bootstrap()...), kgo.MetadataMinAge(100 * time.Millisecond), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(2 << 10), kgo.UnknownTopicRetries(-1),
	}, options)...)
	testutil.Must(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

// jobs returns the values PREFIX-0 to PREFIX-(n-1).
func jobs(prefix string, n int) (values []string) {
	for i := range n {
		values = append(values, fmt.Sprint(prefix, "-", i))
	}
	return values
}

func (s *site) produce(topic string, values ...string) {
	s.t.Helper()
	var records []*kgo.Record
	for _, v := range values {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(v)})
	}
	client := s.client()
	defer client.Close()
	testutil.Must(s.t, client.ProduceSync(s.bounded(), records...).FirstErr())
}

// awaitLag waits until a group has a lag in the sum of its partitions.
func (s *site) awaitLag(group string, want int64) {
	s.t.Helper()
	client, ctx := s.client(), s.bounded()
	defer client.Close()
	s.eventually(func() error {
		groups, err := kadm.NewClient(client).DescribeShareGroupOffsets(ctx, group)
		offsets, lag := groups[group].Offsets.Sorted(), int64(0)
		for _, o := range offsets {
			lag += o.Lag
		}
		if len(offsets) == 0 || lag != want || slices.ContainsFunc(offsets, func(o kadm.ShareOffset) bool { return o.Lag < 0 }) {
			return errors.Join(err, fmt.Errorf("group %s has the offsets %+v, want a lag of %d", group, offsets, want))
		}
		return nil
	})
}

// lacking returns an error unless got has all the wanted values.
func lacking(who string, got, want []string) error {
	has := map[string]bool{}
	for _, v := range got {
		has[v] = true
	}
	missing := slices.DeleteFunc(slices.Clone(want), func(v string) bool { return has[v] })
	if len(missing) > 0 {
		return fmt.Errorf("%s lacks %d jobs, such as %s; its output ends with %q", who, len(missing), missing[0], got[max(len(got)-60, 0):])
	}
	return nil
}
