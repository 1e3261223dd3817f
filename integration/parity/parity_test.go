package parity

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// TestParity sends every request to both brokers, first in the oldest common version of each API, then in the newest.
func TestParity(t *testing.T) {
	if filepath.Base(os.Getenv("CHRONIK_BIN")) == "reference.sh" {
		t.Skip("Kafka has no differences to itself")
	}
	s := startBoth(t, []string{"--set", "transaction.abort.timed.out.transaction.cleanup.interval.ms=100"}, nil)
	compareVersions(s)
	for _, s.age = range []string{"oldest", "newest"} {
		askAboutTopics(s)
		askAboutPartitions(s)
		askAboutConfigs(s)
		askAboutRecords(s)
		askAboutGroups(s)
		askAboutCluster(s)
		askAboutQuotas(s)
	}
	for _, s.age = range []string{"oldest", "newest"} { // after the others: Kafka has another topic from here on
		askAboutTransactions(s)
	}
	askAboutOddBatches(s)
	askEveryConfig(s) // only in the newest version
	for i, row := range known {
		if !s.needed[i] {
			t.Errorf("known, but nothing differs there any more: %s: %s", row.where, row.why)
		}
	}
	t.Logf("%d questions", s.kafka.asked)
}

// TestParityOfSequences compares the results of random request sequences. CHRONIK_SEED changes the sequences.
func TestParityOfSequences(t *testing.T) {
	if filepath.Base(os.Getenv("CHRONIK_BIN")) == "reference.sh" {
		t.Skip("Kafka has no differences to itself")
	}
	retention := []string{"--set", "log.retention.check.interval.ms=200"}
	s := startBoth(t, append(retention, "--set", "log.initial.task.delay.ms=0"), retention)
	s.age = "newest"
	s.awaitCoordinator()
	askSequences(s)
	askAboutRetention(s)
	compareThrottleTimes(s)
}

// session is the conversation with both brokers.
type session struct {
	t              *testing.T
	kafka, chronik *peer
	age            string           // the common version to use: "oldest" or "newest"
	known          []*regexp.Regexp // by row of the table
	needed         []bool           // by row: whether the difference occurred
	waited         time.Duration    // for changes to arrive
}

// startBoth starts Apache Kafka and Chronik, each with flags of its own.
func startBoth(t *testing.T, toKafka, toChronik []string) *session {
	t.Helper()
	s := &session{t: t, needed: make([]bool, len(known)+len(knownOfRights)+len(knownOfQueues))}
	for _, row := range slices.Concat(known, knownOfRights, knownOfQueues) {
		s.known = append(s.known, regexp.MustCompile(row.where))
	}
	root, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	binary, err := fleet.Build(ctx, root, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	s.kafka = startPeer(t, "Kafka", filepath.Join(root, "integration", "reference.sh"), toKafka)
	s.chronik = startPeer(t, "Chronik", binary, toChronik)
	return s
}

// name returns a name that is unique to this part of the test.
func (s *session) name(n string) string { return n + "-" + s.age }

// version returns the version to use for an API.
func (s *session) version(key int16) int16 {
	k, c := s.kafka.ranges[key], s.chronik.ranges[key]
	if key == int16(kmsg.Produce) && s.age == "oldest" {
		return 3 // Kafka advertises older versions for librdkafka, but closes the connection if they are used
	}
	if s.age == "oldest" {
		return max(k.min, c.min)
	}
	return min(k.max, c.max, kmsg.RequestForKey(key).MaxVersion())
}

// ask sends one request to both and reports what differs.
func (s *session) ask(what string, req kmsg.Request) (kafka, chronik kmsg.Response) {
	s.t.Helper()
	return s.askEach(what, func(*peer) kmsg.Request { return req })
}

// A Kafka broker applies a change a moment after it acknowledges it. So read-only requests are retried, and this bounds
// the total wait.
const (
	changeTimeout = 10 * time.Second
	retryPause    = 20 * time.Millisecond
)

var reads = map[int16]bool{
	int16(kmsg.Metadata): true, int16(kmsg.DescribeConfigs): true, int16(kmsg.DescribeTopicPartitions): true, int16(kmsg.ListConfigResources): true,
	int16(kmsg.DescribeLogDirs): true, int16(kmsg.ListGroups): true, int16(kmsg.ListOffsets): true, int16(kmsg.ApiVersions): true,
	int16(kmsg.Fetch): true, int16(kmsg.OffsetFetch): true, int16(kmsg.DescribeGroups): true, int16(kmsg.DescribeProducers): true,
	int16(kmsg.OffsetForLeaderEpoch): true, int16(kmsg.ListPartitionReassignments): true, int16(kmsg.FindCoordinator): true,
	int16(kmsg.DescribeClientQuotas): true,
}

// askEach is like ask, for a request that contains an id that each broker generated itself.
func (s *session) askEach(what string, build func(*peer) kmsg.Request) (kafka, chronik kmsg.Response) {
	s.t.Helper()
	for ; ; time.Sleep(retryPause) {
		began := time.Now()
		found, answers := s.exchange(what, build)
		if len(found) > 0 && reads[build(s.kafka).Key()] && s.waited < changeTimeout {
			s.waited += time.Since(began) + retryPause
			continue
		}
		for _, d := range found {
			s.t.Error(d)
		}
		return answers[0], answers[1]
	}
}

// exchange returns the differences that are not in the list of known ones.
func (s *session) exchange(what string, build func(*peer) kmsg.Request) (found []difference, answers [2]kmsg.Response) {
	var errs [2]error
	var where string
	var both errgroup.Group
	for i, p := range []*peer{s.kafka, s.chronik} {
		req := build(p)
		req.SetVersion(s.version(req.Key()))
		where = fmt.Sprintf("%s v%d: %s: ", kmsg.NameForKey(req.Key()), req.GetVersion(), what)
		frame := p.frame(req) // copy now, because both brokers may get the same request
		both.Go(func() error {
			answers[i], errs[i] = p.exchange(req, frame)
			return nil
		})
	}
	_ = both.Wait() // an error is compared like a response
	var all []difference
	if fmt.Sprint(errs[0]) != fmt.Sprint(errs[1]) {
		all = append(all, difference{"connection", outcome(errs[0]), outcome(errs[1])})
	} else if errs[0] == nil {
		all = compare(answers[0], answers[1])
	}
	for _, d := range all {
		d.where = where + d.where
		if !s.isKnown(d) {
			found = append(found, d)
		}
	}
	return found, answers
}

func outcome(err error) string {
	if err == nil {
		return "answers"
	}
	return err.Error()
}

// isKnown looks up a difference and marks its row as used.
func (s *session) isKnown(d difference) bool {
	for i, row := range s.known {
		if row.MatchString(d.String()) {
			s.needed[i] = true
			return true
		}
	}
	return false
}

// TestMain installs Kafka if it is missing.
func TestMain(m *testing.M) {
	if jars, _ := filepath.Glob(filepath.Join("..", "..", ".cache", "integration", "jars", "kafka-clients-*")); len(jars) == 0 {
		fmt.Fprintln(os.Stderr, "there is no Kafka to compare with: run integration/setup.sh")
		os.Exit(1)
	}
	os.Exit(m.Run())
}
