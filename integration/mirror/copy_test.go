package mirror

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// checkWithKcat compares what librdkafka reads of the test's topic. It must also notice the end of each partition.
func (l *lab) checkWithKcat() {
	l.Helper()
	lines := func(c *cluster) []string {
		out, err := exec.CommandContext(l.ctx, "kcat", "-C", "-b", c.addresses[0], "-t", l.name, "-e", "-q", "-Z", "-f", `%p %o %T %k %s %h\n`).Output()
		l.must(err)
		return slices.Sorted(strings.Lines(string(out)))
	}
	l.must(differs("kcat", lines(l.kafka.cluster), lines(l.chronik.cluster)))
}

// checkNextOffset promotes the test's topic, and checks that partition 0 continues at an offset.
func (l *lab) checkNextOffset(want int64) {
	l.Helper()
	l.succeeds("promote", l.name, "--yes")
	next := records("local", 1, 1)
	l.write(l.chronik.cluster, l.name, next)
	l.must(differs("the first offset after the promotion", want, next[0].Offset))
}

func (l *lab) awaitHits(query string, want int) {
	l.Helper()
	l.eventually(func() error {
		var got struct{ Count int }
		err := l.chronik.Node(1).Get(l.ctx, "/"+l.name+"/_count?q="+query, &got)
		return errors.Join(err, differs("hits for "+query, want, got.Count))
	})
}

// seed creates the test's topic with one partition, whose log begins with a given segment.
func (l *lab) seed(baseOffset int64, segment []byte) {
	l.Helper()
	for _, b := range l.kafka.brokers {
		dir := filepath.Join(b.DataDir, "log", l.name+"-0")
		l.must(errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, fmt.Sprintf("%020d.log", baseOffset)), segment, 0o600)))
	}
	l.create(l.name, 1)
}

func TestCodecs(t *testing.T) {
	eachKafka(t, func(l *lab) {
		l.create(l.name, 3)
		codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}
		writeAll := func() {
			for _, codec := range codecs {
				l.write(l.kafka.cluster, l.name, append(records("plain", 3, 50),
					&kgo.Record{Key: []byte("tombstone"), Timestamp: time.UnixMilli(1_000_000_000_000)},
					&kgo.Record{Key: []byte{}, Value: []byte{}, Headers: []kgo.RecordHeader{{Key: "a", Value: []byte{0, 255}}, {Key: "a"}, {Key: ""}}},
				), kgo.ProducerBatchCompression(codec))
			}
		}
		writeAll()
		l.add()
		writeAll()
		large := []*kgo.Record{{Value: bytes.Repeat([]byte("x"), 2<<20)}} // larger than a fetch, and than Chronik's default limit
		l.write(l.kafka.cluster, l.name, large, kgo.ProducerBatchMaxBytes(3_000_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
		l.awaitCopy(l.name)
		l.checkWithKcat()
		seen := map[uint8]bool{}
		for _, r := range l.read(l.chronik.cluster, l.name, committed)[0].Records {
			seen[r.Codec] = true
		}
		l.must(differs("codecs in the copy", len(codecs), len(seen)))
	})
}

func TestInterleavedTransactions(t *testing.T) {
	eachKafka(t, func(l *lab) {
		l.create(l.name, 3)
		interleave := func() {
			first, second := l.begin("a", records("committed", 3, 5)), l.begin("b", records("aborted", 3, 5))
			l.write(l.kafka.cluster, l.name, records("plain", 3, 5))
			first(kgo.TryCommit)
			third := l.begin("a", records("aborted", 3, 5))
			second(kgo.TryAbort)
			l.begin("b", records("committed", 3, 5))(kgo.TryCommit)
			third(kgo.TryAbort)
		}
		interleave()
		open := l.begin("c", records("open", 3, 5))
		l.add("-c", "search.enable=true")
		interleave()
		l.awaitCopy(l.name)
		l.awaitHits("kind:committed", 30) // the others are behind the open transaction
		l.awaitHits("kind:open", 0)
		open(kgo.TryCommit)
		l.awaitHits("kind:open", 15)
		l.awaitHits("kind:committed", 60)
		l.awaitHits("kind:aborted", 0)
		l.awaitCopy(l.name)
		l.checkWithKcat()
	})
}

// compacted has Kafka compact all but the last batch at once.
var compacted = []string{"cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0"}

func TestCompactedTopic(t *testing.T) {
	eachKafka(t, func(l *lab) {
		l.create(l.name, 1, compacted...)
		l.write(l.kafka.cluster, l.name, records("key", 1, 30), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
		l.begin("a", records("key", 1, 10))(kgo.TryCommit) // leaves an empty batch
		l.begin("b", records("aborted", 1, 10))(kgo.TryAbort)
		l.write(l.kafka.cluster, l.name, append(records("key", 1, 12), &kgo.Record{Key: []byte("key20")}, &kgo.Record{Key: []byte("key29")}))
		time.Sleep(10 * time.Millisecond) // for segment.ms
		l.write(l.kafka.cluster, l.name, records("last", 1, 1))
		l.eventually(func() error {
			return differs("records after Kafka's compaction", 31, len(values(l.read(l.kafka.cluster, l.name, uncommitted))))
		})
		l.add("-c", "search.enable=true")
		l.checkWithKcat()
		l.awaitHits("kind:key", 28)
		if testutil.Full() { // the Java consumer must also pass the gaps
			var read journal
			defer groupMember(java("GroupMember"), "range")(l, l.chronik.cluster, &read)()
			want := positions(l.read(l.kafka.cluster, l.name, uncommitted))
			l.eventually(func() error { return differs("records read by Java", want, read.sorted()) })
		}
		l.disconnect() // the mirror then compares its last batch
		l.login("mirror", password, "")
		l.checkNextOffset(l.read(l.kafka.cluster, l.name, uncommitted)[0].End)
	})
}

func TestDeletedRecords(t *testing.T) {
	eachKafka(t, func(l *lab) {
		l.create(l.name, 3)
		deleteBefore := func(partition int32, offset int64) {
			offsets := kadm.Offsets{}
			offsets.AddOffset(l.name, partition, offset, -1)
			deleted, err := l.kafka.admin.DeleteRecords(l.ctx, offsets)
			l.must(errors.Join(err, deleted.Error()))
		}
		l.write(l.kafka.cluster, l.name, records("plain", 3, 20))
		deleteBefore(0, 20) // empty
		deleteBefore(1, 7)  // inside the batch
		l.add()
		deleteBefore(2, 13)
		l.awaitCopy(l.name)
		l.checkWithKcat()
		l.must(differs("records left", 13+7, len(values(l.read(l.chronik.cluster, l.name, uncommitted)))))
		l.succeeds("status", "--check")
		l.checkNextOffset(20)
	})
}

func TestOffsetsAbove32Bits(t *testing.T) {
	eachKafka(t, func(l *lab) {
		const base = 5_000_000_000
		l.seed(base, nil)
		l.write(l.kafka.cluster, l.name, records("plain", 1, 10))
		l.begin("a", records("aborted", 1, 10))(kgo.TryAbort)
		l.add("-c", "search.enable=true")
		l.checkWithKcat()
		l.awaitHits("kind:plain", 10)
		l.checkNextOffset(base + 21)
	})
}

func TestLogAppendTime(t *testing.T) {
	eachKafka(t, func(l *lab) {
		l.create(l.name, 1, "message.timestamp.type=LogAppendTime")
		l.write(l.kafka.cluster, l.name, records("plain", 1, 10))
		l.add()
		l.checkWithKcat()
		l.must(differs("timestamp type", 1, l.read(l.chronik.cluster, l.name, committed)[0].Records[0].TimestampType))
	})
}

func TestConfigsAndPartitionsFollow(t *testing.T) {
	eachKafka(t, func(l *lab) {
		await := func(key, want string) {
			l.Helper()
			l.eventually(func() error {
				described, err := l.chronik.admin.DescribeTopicConfigs(l.ctx, l.name)
				if err != nil {
					return err
				}
				got := "missing"
				for _, c := range described[0].Configs {
					if c.Key == key {
						got = c.MaybeValue()
					}
				}
				return differs(key, want, got)
			})
		}
		l.create(l.name, 1, "min.compaction.lag.ms=1234")
		l.add()
		await("min.compaction.lag.ms", "1234")
		await("retention.ms", "-1") // these two are broker-wide at the source
		await("max.message.bytes", "3000000")

		_, brokerError := l.kafka.admin.AlterBrokerConfigs(l.ctx, []kadm.AlterConfig{{Name: "log.retention.bytes", Value: new("1000000000000")}})
		_, topicError := l.kafka.admin.AlterTopicConfigs(l.ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: new("86400000")}}, l.name)
		_, err := l.kafka.admin.UpdatePartitions(l.ctx, 4, l.name)
		l.must(errors.Join(brokerError, topicError, err))
		l.eventually(func() error { return differs("partitions", 4, len(l.read(l.kafka.cluster, l.name, uncommitted))) })
		l.write(l.kafka.cluster, l.name, records("plain", 4, 10))
		await("retention.bytes", "1000000000000")
		await("retention.ms", "86400000")
		l.awaitCopy(l.name)
	})
}

func TestSchemaIDsOfTheSource(t *testing.T) {
	t.Parallel()
	l := newLab(t, newest)
	registry, err := sr.NewClient(sr.URLs(l.chronik.registry))
	l.must(err)
	schema, err := registry.CreateSchema(l.ctx, l.name+"-value", sr.Schema{Schema: `{"type":"record","name":"Order","fields":[{"name":"city","type":"string"}]}`})
	l.must(err)
	l.create(l.name, 1)
	for _, city := range []string{"Oslo", "Lima", "Oslo"} {
		value := binary.AppendVarint(binary.BigEndian.AppendUint32([]byte{0}, uint32(schema.ID)), int64(len(city)))
		l.write(l.kafka.cluster, l.name, []*kgo.Record{{Value: append(value, city...)}})
	}
	l.add("-c", "search.enable=true")
	l.awaitHits("city:Oslo", 2)
}

func TestMissingPermissionsAndWrongPasswords(t *testing.T) {
	eachKafka(t, func(l *lab) {
		l.must(l.kafka.addUser(l.ctx, "scram", kadm.ScramSha256))
		l.create(l.name, 2)
		l.commit(l.name, 0, l.name)
		recovers := func() {
			l.Helper()
			l.write(l.kafka.cluster, l.name, records("plain", 2, 1))
			l.awaitCopy(l.name)
			l.succeeds("status", "--check")
		}
		// Without a mechanism, the mirror tries SCRAM-SHA-512 first, for which the user has no credential.
		for user, mechanism := range map[string]string{"scram": "", "plain": "PLAIN"} {
			l.must(l.kafka.grant(l.ctx, allow(user, kadm.OpRead, kadm.OpDescribe, kadm.OpDescribeConfigs).Topics(l.name)))
			l.login(user, password, mechanism)
			l.add()
			l.login(user, "wrong", mechanism)
			l.awaitStatus("all partitions: authentication")
			l.login(user, password, mechanism)
			recovers()
		}
		l.login("scram", password, "SCRAM-SHA-256")
		for reason, operations := range map[string][]kadm.ACLOperation{
			"permission Read on":            {kadm.OpRead},
			"permission Describe on":        {kadm.OpRead, kadm.OpDescribe}, // Read implies Describe
			"permission DescribeConfigs on": {kadm.OpDescribeConfigs},
		} {
			acl := allow("scram", operations...).Topics(l.name)
			_, err := l.kafka.admin.DeleteACLs(l.ctx, acl)
			l.must(err)
			l.awaitStatus(reason)
			l.rejects("", "promote", l.name, "--yes")
			l.must(l.kafka.grant(l.ctx, acl))
			recovers()
		}
		l.rejects("permission Describe", "move-group", l.name)
		l.must(l.kafka.grant(l.ctx, allow("scram", kadm.OpDescribe).Groups(l.name)))
		l.succeeds("move-group", l.name)
		l.rejects("Describe on the cluster", "promote", l.name, "--yes")
		l.login("mirror", password, "")
		l.checkNextOffset(5)
	})
}
