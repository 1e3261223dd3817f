package drills

import (
	"context"
	"crypto/x509/pkix"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

// site is three nodes, their Prometheus, and an operator's shell, whose commands go to node 1.
type site struct {
	*fleet.Fleet
	t          *testing.T
	dir        string
	prometheus prometheus
	client     *kgo.Client
	victim     *fleet.Node       // node 3, which gets the faults
	source     *fleet.Node       // another cluster, once mirror has started it
	vars       map[string]string // of the shell
}

const year = 365 * 24 * time.Hour

// startSite gives the victim a disk of the given size, unless that is 0. Such a site has the default intervals of retention.
func startSite(t *testing.T, broker string, diskBytes int64) *site {
	s := &site{t: t, dir: t.TempDir(), vars: map[string]string{}}
	s.certificate("CERT", "KEY", year)
	settings := []string{"group.initial.rebalance.delay.ms=0"}
	if diskBytes == 0 {
		settings = append(settings, fmt.Sprint("log.retention.check.interval.ms=", 300_000/faster), fmt.Sprint("log.segment.delete.delay.ms=", 60_000/faster))
	}
	must(t, os.Mkdir(s.targets(), 0o700))
	var err error
	s.Fleet, err = fleet.New(fleet.Options{
		Binary: broker, Dir: s.dir,
		Flags:    []string{"--tls-cert", s.vars["CERT"], "--tls-key", s.vars["KEY"], "--object-store", s.store(), "--mirror-sources", s.dir, "--notify-targets", s.targets()},
		Settings: settings,
	})
	must(t, err)
	s.victim = s.Node(3)
	if diskBytes > 0 {
		must(t, fleet.MountSmall(s.victim.DataDir, diskBytes))
		t.Cleanup(func() { must(t, fleet.Unmount(s.victim.DataDir)) })
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(s.victim.LogTail(15))
		}
		must(t, s.Close())
	})
	s.prometheus = startPrometheus(t, s.Fleet)
	must(t, s.Start(s.bounded()))
	s.vars["CHRONIK_BOOTSTRAP_SERVER"], s.vars["CHRONIK_HTTP"] = s.Node(1).Kafka, "http://"+s.Node(1).HTTP
	s.vars["ID"], s.vars["DATA"], s.vars["TOPIC"] = "3", s.victim.DataDir, topic
	s.awaitWell()
	s.client, err = kgo.NewClient(kgo.SeedBrokers(s.Bootstrap()...), kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableIdempotentWrite())
	must(t, err)
	t.Cleanup(s.client.Close)
	return s
}

func (s *site) targets() string { return filepath.Join(s.dir, "targets") }

func (s *site) store() string { return filepath.Join(s.dir, "objects") }

func (s *site) bounded() context.Context {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	s.t.Cleanup(cancel)
	return ctx
}

func (s *site) awaitWell() {
	s.t.Helper()
	await(s.t, "a healthy cluster", func() error { return s.Node(1).Check(s.t.Context()) })
}

// certificate writes a certificate and its key to the files that two variables name.
func (s *site) certificate(cert, key string, lasts time.Duration) {
	s.vars[cert], s.vars[key] = filepath.Join(s.dir, cert), filepath.Join(s.dir, key)
	testca.Authority(s.t, "drills").Issue(s.t, pkix.Name{CommonName: "node"}, time.Now().Add(lasts)).Write(s.t, s.vars[cert], s.vars[key])
}

// try runs a line in the shell.
func (s *site) try(line string) (string, error) {
	jars, err := filepath.Abs(cache + "/jars/*")
	if err != nil {
		return "", err
	}
	programs := fmt.Sprintf(`chronik() { %q "$@"; }
kafka-configs.sh() { java -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=error -cp %q org.apache.kafka.tools.ConfigCommand "$@"; }
`, binary, jars)
	cmd := exec.CommandContext(s.bounded(), "bash", "-euo", "pipefail", "-c", programs+line)
	cmd.Dir, cmd.Env, cmd.WaitDelay = s.dir, []string{"PATH=" + os.Getenv("PATH")}, time.Second
	for name, value := range s.vars {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// run executes lines and returns their output. Each must succeed, or fail if its comment says so. The nodes are not
// systemd units, so it emulates systemctl.
func (s *site) run(lines ...string) (printed string) {
	s.t.Helper()
	for _, line := range lines {
		command, comment, _ := strings.Cut(line, " # ")
		command = strings.TrimSpace(command)
		switch {
		case command == "systemctl restart chronik":
			s.restart()
		case command == "systemctl start chronik": // on each node that is down
			must(s.t, s.Start(s.bounded()))
		case strings.Contains(command, "systemctl"):
			s.t.Fatalf("no drill can do this: %s", line)
		default:
			out, err := s.try(line)
			if (err != nil) != strings.HasPrefix(comment, "fails") {
				s.t.Fatalf("%s: %v\n%s", line, err, out)
			}
			printed += out
		}
	}
	return printed
}

func (s *site) restart() {
	if s.victim.Running() {
		if err := s.victim.Stop(s.bounded()); err != nil { // as after a failed write; systemd also continues
			s.t.Log(strings.SplitN(err.Error(), "\n", 2)[0])
		}
	}
	must(s.t, s.victim.Start(s.bounded()))
}

// topic is the name of a site's topic.
const topic = "orders"

// create creates the topic with one partition on the given nodes, such as "3,1".
func (s *site) create(replicas, flags string) {
	s.run("chronik topic create $TOPIC --partitions 1 --replication-factor 3 "+flags, "chronik cluster reassign $TOPIC --wait --replicas "+replicas)
}

// mirror starts another cluster, and mirrors its topic events.
func (s *site) mirror() {
	other, err := fleet.New(fleet.Options{Binary: binary, Dir: filepath.Join(s.dir, "source"), Nodes: 1, Direct: true})
	must(s.t, err)
	s.t.Cleanup(func() { must(s.t, other.Close()) })
	must(s.t, other.Start(s.bounded()))
	s.source = other.Node(1)
	s.run("echo 'bootstrap-server: "+s.source.Kafka+"' > old.yaml",
		"chronik topic create events -b "+s.source.Kafka+" --http "+s.source.HTTP, "chronik mirror add old events")
}

// records returns n records of 1,000 bytes, with words that the index has not seen.
func records(n int) (list []*kgo.Record) {
	for range n {
		var value []byte
		for range 100 {
			value = fmt.Appendf(value, "w%08x ", rand.Uint32())
		}
		list = append(list, &kgo.Record{Value: value})
	}
	return list
}

func (s *site) produce(n int) {
	s.t.Helper()
	for some := range slices.Chunk(records(n), 500) {
		must(s.t, s.client.ProduceSync(s.bounded(), some...).FirstErr())
	}
}

// load produces at a given rate until the test ends, and ignores rejections.
func (s *site) load(perSecond int) {
	s.repeat(100*time.Millisecond, func(ctx context.Context) { s.client.ProduceSync(ctx, records(perSecond/10)...) })
}

// repeat does something until the test ends.
func (s *site) repeat(every time.Duration, do func(context.Context)) {
	var doing sync.WaitGroup
	s.t.Cleanup(doing.Wait)
	doing.Go(func() {
		for ctx, tick := s.t.Context(), time.Tick(every); ctx.Err() == nil; <-tick {
			do(ctx)
		}
	})
}
