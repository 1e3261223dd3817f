package drills

import (
	"cmp"
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/webhook"
)

const (
	smallDisk    = 256 << 20
	alterBrokers = "kafka-configs.sh --bootstrap-server $CHRONIK_BOOTSTRAP_SERVER --entity-type brokers --alter "
)

var drills = map[string]drill{
	"ChronikNodeNotReady":         {fault: killWith("1,2,3"), shows: `(?s)connection refused.*\n3 .*fenced`},
	"ChronikPartitionsOffline":    {fault: killWith("3"), shows: `(?s)1 without a leader.*"orders"`},
	"ChronikBelowMinISR":          {fault: killWith("1,3"), shows: `(?s)1 under min.insync.replicas.*"orders"`},
	"ChronikNoController":         {fault: loseMajority, shows: `"controller":-1`},
	"ChronikUnderReplicated":      {fault: cutOff, shows: `(?s)1 under-replicated.*"orders"`, byHand: func(s *site) { s.Links().Heal() }},
	"ChronikLinkBroken":           {fault: cutLink, shows: `the link between nodes \d and \d is broken`, byHand: func(s *site) { s.Links().Heal() }},
	"ChronikDirectoryFailed":      {fault: turnReadOnly, shows: `read-only file system`, byHand: func(s *site) { must(s.t, fleet.Unmount(s.replica())) }},
	"ChronikDiskFull":             {diskBytes: smallDisk, fault: fillDisk, shows: `(?s) (9\d|100)%.*orders-0`},
	"ChronikDiskFillsUp":          {diskBytes: smallDisk, warns: true, fault: fillSlowly, shows: `(?s) [6-9]\d%.*orders-0`},
	"ChronikPartitionDamaged":     {fault: damageSegment, shows: `a segment is corrupt.*orders-0`, byHand: readNextOffset},
	"ChronikRecordsMissing":       {fault: loseReplica, shows: `"topic": "orders"`},
	"ChronikNodeNotSettled":       {fault: forgetThrottle, shows: `(?s)not in sync yet: 1.*throttled.rate=1000 `},
	"ChronikSearchBehind":         {fault: starveIndex, shows: `search.cpu.percent=1 `},
	"ChronikGroupFallsBehind":     {fault: stopConsumer, shows: `(?s)Members: +0.*orders +0 +10 +100 +90`},
	"ChronikDeadLettersOwed":      {fault: rejectWithoutTopic, shows: `(?s)topic.name=dlq.orders.*orders +0 +0 +3 +3 +3 `},
	"ChronikJobsLost":             {fault: rejectWithoutConfig, shows: `cause="discarded",group="workers",tenant=""\} 3`},
	"ChronikBackupStale":          {fault: blockStore, shows: `not a directory`, byHand: func(s *site) { must(s.t, os.Remove(s.store())) }},
	"ChronikTieringStalled":       {fault: blockTiering, shows: `operation="upload"\} [1-9]`, byHand: func(s *site) { must(s.t, os.Remove(s.store())) }},
	"ChronikTieredObjectsMissing": {fault: expireObject, shows: `missing_objects [1-9]`, byHand: putObjectBack},
	"ChronikBackupDamaged":        {fault: damageBackup, shows: `the newest backup is damaged`, byHand: putObjectBack},
	"ChronikStoreNotOwned":        {fault: emptyStore, shows: `not the object store that the cluster has used`, byHand: mountStore},
	"ChronikCompactionOverdue":    {fault: holdCompaction, shows: `(?s)forgotten.*overdue_seconds [1-9]`, byHand: func(s *site) { s.run("chronik txn abort forgotten --yes") }},
	"ChronikMirrorUnhealthy":      {fault: killSource, shows: `events, all partitions: unreachable`, byHand: func(s *site) { must(s.t, s.source.Start(s.bounded())) }},
	"ChronikNotificationsFail":    {fault: mistypeTarget, shows: `oncall.yaml: it needs the line`, byHand: correctTarget},
	"ChronikCertificateEnds":      {fault: shortCertificate, shows: `will expire`},
	"ChronikHandlerBug":           {buggy: true, fault: meetBug, shows: `panics_total\{listener="PLAINTEXT"\} [1-9]`, byHand: (*site).restart},
}

// replica is the victim's directory of the topic.
func (s *site) replica() string { return s.victim.PartitionDir(topic, 0) }

// killWith kills the victim while the topic has these replicas.
func killWith(replicas string) func(*site) {
	return func(s *site) {
		s.create(replicas, "")
		s.produce(10)
		must(s.t, s.victim.Kill())
	}
}

func loseMajority(s *site) {
	for _, n := range s.Others(1) {
		must(s.t, n.Kill())
	}
}

// cutOff partitions the victim, which stays ready and sees a healthy cluster in its own metadata.
func cutOff(s *site) {
	s.create("1,2,3", "")
	for _, n := range s.Others(s.victim.ID) {
		s.Links().SetBoth(n.ID, s.victim.ID, fleet.Condition{Cut: true})
	}
}

func cutLink(s *site) { s.Links().SetBoth(2, s.victim.ID, fleet.Condition{Cut: true}) }

// turnReadOnly makes one directory read-only, as Linux does to a file system with errors. The next segment cannot be
// created.
func turnReadOnly(s *site) {
	s.create("3,1,2", "-c segment.bytes=100000")
	must(s.t, syscall.Mount(s.replica(), s.replica(), "", syscall.MS_BIND, ""))
	s.t.Cleanup(func() { _ = fleet.Unmount(s.replica()) }) // unless the drill has come that far
	must(s.t, syscall.Mount("", s.replica(), "", syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY, ""))
	s.load(100)
}

// fillTo produces until only a given part of the victim's disk is free, and then continues at a rate.
func (s *site) fillTo(free float64, perSecond int) {
	s.create("3", "")
	s.vars["SIZE"] = "20MB"
	for {
		var disk syscall.Statfs_t
		must(s.t, syscall.Statfs(s.victim.DataDir, &disk))
		if float64(disk.Bavail) <= free*float64(disk.Blocks) {
			break
		}
		s.produce(1000)
	}
	s.load(perSecond)
}

func fillDisk(s *site)   { s.fillTo(0.08, 1000) }
func fillSlowly(s *site) { s.fillTo(0.40, 300) }

// damageSegment overwrites the first batch of the only replica, and makes a consumer read it.
func damageSegment(s *site) {
	s.create("3", "-c segment.bytes=1MB")
	s.produce(3000)
	segment, err := os.OpenFile(filepath.Join(s.replica(), "00000000000000000000.log"), os.O_WRONLY, 0)
	must(s.t, err)
	defer segment.Close()
	_, err = segment.Write(make([]byte, 512))
	must(s.t, err)
	s.vars["LOG"], s.vars["GROUP"] = s.victim.Process().Log(), "billing"
	s.client.AddConsumeTopics(topic)
	s.repeat(time.Second, func(ctx context.Context) { s.client.PollFetches(ctx) })
}

func readNextOffset(s *site) {
	s.vars["OFFSET"] = regexp.MustCompile(`next_offset=(\d+)`).FindStringSubmatch(s.run(`grep next_offset "$LOG"`))[1]
}

func loseReplica(s *site) {
	s.create("3", "")
	s.produce(100)
	must(s.t, s.victim.Stop(s.bounded()))
	must(s.t, os.RemoveAll(s.replica()))
	must(s.t, s.victim.Start(s.bounded()))
}

// forgetThrottle restarts the victim under a throttle that a reassignment has left behind.
func forgetThrottle(s *site) {
	s.create("1,2,3", "")
	s.run(alterBrokers + "--entity-name $ID --add-config follower.replication.throttled.rate=1000")
	must(s.t, s.victim.Stop(s.bounded()))
	s.produce(30_000)
	must(s.t, s.victim.Start(s.bounded()))
}

// starveIndex gives indexing the smallest CPU share, and disables its yielding, which would lower it further on a busy
// machine.
func starveIndex(s *site) {
	s.create("3", "")
	s.run(alterBrokers + "--entity-default --add-config search.cpu.percent=1,search.yield.ms=10000")
	s.prometheus.await(s.t, "sum(changes(chronik_search_share[4s])) == 0")
	s.produce(7500 * runtime.NumCPU()) // the share grows with the cores
	s.run("chronik topic alter $TOPIC --set search.enable=true")
}

// blockStore puts a file where the object store should be.
func blockStore(s *site) {
	s.create("1,2,3", "")
	s.produce(10)
	must(s.t, os.WriteFile(s.store(), nil, 0o600))
	s.run(alterBrokers + "--entity-default --add-config backup.interval.ms=1000")
}

func blockTiering(s *site) {
	s.create("1,2,3", "")
	must(s.t, os.WriteFile(s.store(), nil, 0o600))
	s.run("chronik topic alter $TOPIC --set remote.storage.enable=true")
}

// offload leaves records of the topic only in the store, and returns their object.
func offload(s *site) (object string) {
	s.create("1,2,3", "")
	s.run("chronik cluster config set remote.sweep.interval.ms=500")
	s.run("chronik topic alter $TOPIC --set remote.storage.enable=true --set segment.ms=100 --set local.retention.bytes=0")
	await(s.t, "an upload", func() error {
		s.produce(1)
		objects, err := filepath.Glob(filepath.Join(s.store(), "tier/*/*/0/log/*.log"))
		if _, localErr := os.Stat(filepath.Join(s.Node(1).PartitionDir(topic, 0), strings.Repeat("0", 20)+".log")); len(objects) < 2 || localErr == nil {
			return fmt.Errorf("the store has %v: %v", objects, err)
		}
		object = slices.MinFunc(objects, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
		return nil
	})
	return object
}

func expireObject(s *site) { loseObject(s, offload(s)) }

func loseObject(s *site, object string) {
	s.vars["LOST"] = object
	must(s.t, os.Rename(object, filepath.Join(s.dir, "lost")))
}

func putObjectBack(s *site) { must(s.t, os.Rename(filepath.Join(s.dir, "lost"), s.vars["LOST"])) }

func damageBackup(s *site) {
	object := offload(s)
	s.run("chronik backup now")
	loseObject(s, object)
}

func emptyStore(s *site) {
	offload(s)
	must(s.t, os.Rename(s.store(), s.store()+".away"))
}

func mountStore(s *site) {
	must(s.t, os.RemoveAll(s.store()))
	must(s.t, os.Rename(s.store()+".away", s.store()))
}

// holdCompaction leaves a transaction open.
func holdCompaction(s *site) {
	s.create("1,2,3", "-c cleanup.policy=compact -c max.compaction.lag.ms=1000")
	s.run("chronik cluster config set log.cleaner.backoff.ms=200")
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Bootstrap()...), kgo.TransactionalID("forgotten"), kgo.TransactionTimeout(10*time.Minute))
	must(s.t, err)
	s.t.Cleanup(client.Close)
	must(s.t, client.BeginTransaction())
	must(s.t, client.ProduceSync(s.bounded(), &kgo.Record{Topic: topic, Key: []byte("k")}).FirstErr())
}

func killSource(s *site) {
	s.mirror()
	must(s.t, s.source.Kill())
}

func mistypeTarget(s *site) {
	s.vars["TARGET"] = "oncall"
	must(s.t, os.WriteFile(filepath.Join(s.targets(), "oncall.yaml"), []byte("url: hooks"), 0o600))
}

func correctTarget(s *site) {
	receiver := httptest.NewServer(new(webhook.Receiver))
	s.t.Cleanup(receiver.Close)
	must(s.t, os.WriteFile(filepath.Join(s.targets(), "oncall.yaml"), []byte("url: "+receiver.URL+"/oncall"), 0o600))
}

func stopConsumer(s *site) {
	s.create("1,2,3", "")
	s.produce(100)
	s.run("chronik consume $TOPIC --group billing -n 10")
}

func rejectWithoutTopic(s *site) {
	s.create("1,2,3", "")
	s.produce(3)
	s.oweDeadLetters()
}

// oweDeadLetters rejects records of the topic in a share group whose dead letter topic does not exist.
func (s *site) oweDeadLetters() {
	s.run("chronik group alter workers --set errors.deadletterqueue.topic.name=dlq.$TOPIC")
	s.rejectRecords("workers")
}

func rejectWithoutConfig(s *site) {
	s.create("1,2,3", "")
	s.produce(3)
	s.rejectRecords("workers")
}

func (s *site) rejectRecords(group string) {
	s.vars["DEAD_LETTER_TOPIC"] = "dlq." + topic
	s.run("chronik group reset " + group + " --share --topic $TOPIC --to earliest --yes")
	worker, err := kgo.NewClient(kgo.SeedBrokers(s.Bootstrap()...), kgo.ShareGroup(group), kgo.ConsumeTopics(topic))
	must(s.t, err)
	defer worker.Close()
	fetches := worker.PollFetches(s.bounded())
	must(s.t, fetches.Err())
	fetches.EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckReject) })
	must(s.t, worker.FlushAcks(s.bounded()))
}

func shortCertificate(s *site) {
	s.certificate("CERT", "KEY", 13*24*time.Hour)
	s.certificate("NEW_CERT", "NEW_KEY", year)
}
