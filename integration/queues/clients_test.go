package queues

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testca"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

const (
	cacheDir = "../../.cache/integration"
	password = "a long enough secret"
	backlog  = 3000

	consoleShareConsumer = "org.apache.kafka.tools.consumer.ConsoleShareConsumer"
	shareGroups          = "org.apache.kafka.tools.consumer.group.ShareGroupCommand"
	sharePerformance     = "org.apache.kafka.tools.ShareConsumerPerformance"
)

// startSecured starts nodes that require TLS and SCRAM. The tenant acme has a tiered topic "jobs", whose backlog is partly
// only in the store. Its user "worker" may read that topic and the groups "work-…", and nothing else.
func startSecured(t *testing.T) *site {
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	ca := testca.Authority(t, "queues")
	ca.Write(t, file("ca.pem"), "")
	ca.Issue(t, pkix.Name{CommonName: "node"}, time.Now().Add(time.Hour), "127.0.0.1", "127.0.0.2", "127.0.0.3").Write(t, file("node.pem"), file("node.key"))
	testutil.Must(t, errors.Join(os.WriteFile(file("password"), []byte(password), 0o600), os.Mkdir(file("store"), 0o700)))
	s := startSite(t, dir, "--tls-cert", file("node.pem"), "--tls-key", file("node.key"), "--kafka-tls", "required", "--kafka-auth", "required",
		"--object-store", file("store"))
	s.administer("tenant create acme")
	s.tenant, s.tls = "--tenant acme", &tls.Config{RootCAs: ca.Pool()}
	s.administer("user create admin --super --new-password-file " + file("password"))
	s.administer("user create worker --new-password-file " + file("password"))
	s.administer("acl create worker read --topic jobs")
	s.administer("acl create worker read --group work-*")
	s.administer("topic create jobs --partitions 3 -c remote.storage.enable=true -c segment.bytes=8192 -c local.retention.bytes=0")
	s.administer("topic create dlq.jobs -c errors.deadletterqueue.group.enable=true")
	s.produce("jobs", jobs("old", backlog)...)
	admin := kadm.NewClient(s.client())
	s.eventually(func() error {
		starts, err := admin.ListLocalLogStartOffsets(s.bounded(), "jobs")
		for p := range int32(3) {
			if at, _ := starts.Lookup("jobs", p); at.Offset <= 0 {
				err = errors.Join(err, fmt.Errorf("partition %d is still wholly local", p))
			}
		}
		return err
	})
	return s
}

func (s *site) configure(group string) {
	s.t.Helper()
	testutil.Must(s.t, fleet.AlterGroup(s.bounded(), s.client(), group, "share.auto.offset.reset=earliest",
		"errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true"))
}

// java returns the command of one of Kafka's tools.
func (s *site) java(user, class string, args ...string) *exec.Cmd {
	config := filepath.Join(s.t.TempDir(), "client.properties")
	testutil.Must(s.t, os.WriteFile(config, fmt.Appendf(nil, `security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=%s
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="acme/%s" password=%q;
`, filepath.Join(s.dir, "ca.pem"), user, password), 0o600))
	return exec.CommandContext(s.bounded(), "java", append([]string{
		"-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", cacheDir + "/jars/*",
		class, "--bootstrap-server", strings.Join(s.Bootstrap(), ","), "--command-config", config,
	}, args...)...)
}

func (s *site) python(group string) *exec.Cmd {
	config, err := json.Marshal(map[string]string{
		"bootstrap.servers": strings.Join(s.Bootstrap(), ","), "group.id": group, "security.protocol": "SASL_SSL", "ssl.ca.location": filepath.Join(s.dir, "ca.pem"),
		"sasl.mechanisms": "SCRAM-SHA-512", "sasl.username": "acme/worker", "sasl.password": password,
	})
	testutil.Must(s.t, err)
	return exec.CommandContext(s.bounded(), cacheDir+"/venv/bin/python", "worker.py", "jobs", string(config))
}

// worker is a running share consumer.
type worker struct {
	accepted func() []string // the jobs so far, and whatever else it has printed to standard output
	stop     func()
}

// launch runs a consumer that prints its jobs. Its log goes elsewhere, because another thread writes that, and can do so
// between a job and its line break.
func (s *site) launch(cmd *exec.Cmd) worker {
	out, err := os.CreateTemp(s.dir, "worker")
	testutil.Must(s.t, err)
	defer out.Close() // the process has its own descriptor
	cmd.Stdout, cmd.Stderr = out, s.t.Output()
	testutil.Must(s.t, cmd.Start())
	stop := sync.OnceFunc(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have ended
		_ = cmd.Wait()                          // Java reports the signal as a failure
	})
	s.t.Cleanup(stop)
	return worker{stop: stop, accepted: func() []string {
		text, _ := os.ReadFile(out.Name()) // without it, the jobs are missing
		return strings.Fields(string(text))
	}}
}

// franz runs a consumer that behaves as worker.py does.
func (s *site) franz(group string) worker {
	client := s.clientOf("worker", kgo.ShareGroup(group), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(500*time.Millisecond))
	var mu sync.Mutex // guards accepted
	var accepted []string
	var running sync.WaitGroup
	running.Go(func() {
		for fetches := client.PollFetches(s.t.Context()); !fetches.IsClientClosed() && s.t.Context().Err() == nil; fetches = client.PollFetches(s.t.Context()) {
			mu.Lock()
			for _, r := range fetches.Records() {
				switch {
				case string(r.Value) == "broken":
					r.Ack(kgo.AckReject)
				case r.Offset%10 == 0 && r.DeliveryCount() == 1:
					r.Ack(kgo.AckRelease)
				default:
					r.Ack(kgo.AckAccept)
					accepted = append(accepted, string(r.Value))
				}
			}
			mu.Unlock()
		}
	})
	s.t.Cleanup(running.Wait)
	return worker{stop: client.Close, accepted: func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(accepted)
	}}
}

// TestClientsSurviveAKilledNode gives each client a group of its own, so that each must get every job.
func TestClientsSurviveAKilledNode(t *testing.T) {
	s := startSecured(t)
	for _, group := range []string{"work-java", "work-python", "work-go"} {
		s.configure(group)
	}
	workers := map[string]worker{
		"work-java":   s.launch(s.java("worker", consoleShareConsumer, "--topic", "jobs", "--group", "work-java")),
		"work-python": s.launch(s.python("work-python")),
		"work-go":     s.franz("work-go"),
	}
	awaitJobs := func(want []string) {
		t.Helper()
		for group, w := range workers {
			s.eventually(func() error { return lacking(group, w.accepted(), want) })
		}
	}
	awaitJobs(jobs("old", backlog))
	for group, w := range workers {
		s.awaitLag(group, 0)
		if n := len(slices.DeleteFunc(w.accepted(), func(word string) bool { return !strings.HasPrefix(word, "old-") })); n != backlog {
			t.Errorf("without any fault, %s has run %d jobs of %d", group, n, backlog)
		}
	}

	beat := kmsg.ShareGroupHeartbeatRequest{GroupID: "foreign", MemberID: "a", SubscribedTopicNames: []string{"jobs"}}
	resp, err := beat.RequestWith(s.bounded(), s.clientOf("worker"))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if !errors.Is(err, kerr.GroupAuthorizationFailed) {
		t.Errorf("the worker joins a group without an ACL: %v", err)
	}

	admin := kadm.NewClient(s.client())
	coordinator := admin.FindGroupCoordinators(s.bounded(), "work-java")["work-java"]
	testutil.Must(t, coordinator.Err)
	s.produce("jobs", jobs("during", backlog)...)
	testutil.Must(t, s.Node(coordinator.NodeID).Kill())
	s.produce("jobs", append(jobs("after", 300), "broken")...)
	awaitJobs(append(jobs("during", backlog), jobs("after", 300)...))
	for group := range workers {
		s.awaitLag(group, 0)
	}

	// Leadership returns from a node that is still up, and whose responses do not name its successor.
	testutil.Must(t, s.Node(coordinator.NodeID).Start(s.bounded()))
	s.eventually(func() error {
		topics, err := admin.ListTopics(s.bounded(), "jobs")
		if !slices.ContainsFunc(topics["jobs"].Partitions.Sorted(), func(p kadm.PartitionDetail) bool { return p.Leader == coordinator.NodeID }) {
			return errors.Join(err, errors.New("the restarted node leads nothing"))
		}
		return nil
	})
	s.produce("jobs", jobs("back", 300)...)
	awaitJobs(jobs("back", 300))

	reader, rejecters := s.client(kgo.ConsumeTopics("dlq.jobs")), map[string]bool{}
	for ctx := s.bounded(); !rejecters["work-go"] || !rejecters["work-python"]; {
		fetches := reader.PollFetches(ctx)
		testutil.Must(t, fetches.Err())
		for _, r := range fetches.Records() {
			group := slices.IndexFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == "__dlq.errors.group" })
			if string(r.Value) != "broken" || group < 0 {
				t.Fatalf("a dead letter has the value %q and the headers %q", r.Value, r.Headers)
			}
			rejecters[string(r.Headers[group].Value)] = true
		}
	}
}

// TestKafkaTools runs each command of kafka-share-groups.sh, and the performance tool.
func TestKafkaTools(t *testing.T) {
	testutil.SkipUnlessFull(t, "test-full")
	s := startSecured(t)
	s.configure("work-tools")
	expect := func(user, class, args, pattern string) {
		t.Helper()
		out, err := s.java(user, class, strings.Fields(args)...).CombinedOutput()
		if err != nil || !regexp.MustCompile(pattern).Match(out) {
			t.Errorf("%s: %v, want %s in\n%s", args, err, pattern, out)
		}
	}
	groups := func(args, pattern string) {
		t.Helper()
		expect("admin", shareGroups, args, pattern)
	}
	w := s.franz("work-tools")
	s.eventually(func() error { return lacking("franz-go", w.accepted(), jobs("old", backlog)) })
	s.awaitLag("work-tools", 0)
	groups("--list --state", `work-tools +Stable`)
	groups("--describe --group work-tools --state", `work-tools +127\.0\.0\.\d:\d+ +\(\d\) +Stable +1`)
	groups("--describe --group work-tools --members", `work-tools .* kgo +3 +jobs:0,1,2`)
	groups("--describe --group work-tools --offsets", `work-tools +jobs +2 +1000 +0`)
	w.stop()

	groups("--reset-offsets --group work-tools --topic jobs --to-earliest --execute", `work-tools +jobs +2 +0`)
	groups("--describe --group work-tools", `work-tools +jobs +2 +0 +1000`)
	expect("worker", sharePerformance, fmt.Sprint("--topic jobs --group work-tools --timeout 60000 --num-records ", backlog), fmt.Sprintf(`, %d, `, backlog))
	s.awaitLag("work-tools", 0)

	groups("--delete-offsets --group work-tools --topic jobs", `jobs +Successful`)
	groups("--delete --group work-tools", `was successful`)
	groups("--list", `^\s*$`)
}
