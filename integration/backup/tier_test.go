package backup

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

var queries = []string{
	`{"query":{"match":{"text":"u42"}}`,
	`{"query":{"match_phrase":{"text":"u1306 has lost"}}`,
	`{"query":{"bool":{"filter":[{"term":{"level":"error"}},{"range":{"n":{"gte":900,"lt":5000}}}],"must_not":{"match":{"text":"paid"}}}}`,
	`{"query":{"prefix":{"text":"u12"}}`,
	`{"query":{"wildcard":{"text":"u1?7"}}`,
	`{"query":{"fuzzy":{"text":"cancelld"}}`,
	`{"query":{"term":{"_key":"k7"}},"from":30`,
	`{"query":{"query_string":{"query":"level:warn AND lost"}}`,
	`{"aggs":{"levels":{"terms":{"field":"level"},"aggs":{"n":{"stats":{"field":"n"}}}},"t":{"date_histogram":{"field":"_timestamp","fixed_interval":"1s"}}}`,
}

// TestTieredEqualsTwin writes the same transactions to a tiered and a plain topic, and compares all that clients can ask.
func TestTieredEqualsTwin(t *testing.T) {
	eachStore(t, func(t *testing.T, store string) {
		s := newSite(t, store, 1, quickly(store, "--set", "remote.cache.bytes=1048576")...)
		const configs = " -c search.enable=true -c segment.bytes=100000 "
		s.run("chronik serve ", "chronik topic create tiered"+configs+tiering, "chronik topic create twin"+configs)
		client, committed := s.client(kgo.TransactionalID("both"), kgo.ProducerBatchMaxBytes(8000)), 0
		const transactions, each = 20, 400
		for i := range transactions {
			testutil.Must(t, client.BeginTransaction())
			s.produce(client, "tiered", i*each, (i+1)*each)
			s.produce(client, "twin", i*each, (i+1)*each)
			testutil.Must(t, client.EndTransaction(s.bounded(), i%3 != 2))
			if i%3 != 2 {
				committed += each
			}
		}
		const end = transactions * (each + 1)
		s.awaitTiered(client, "tiered", end)
		s.eventually(func() error { // the first chunk has left the disk
			_, bytes := files(filepath.Join(s.Node(1).DataDir, "index"), "")
			if r, err := s.search(1, "tiered", `{"size":0,"track_total_hits":true}`); err != nil || r.Hits.Total.Value != committed ||
				s.metric(1, "chronik_tier_downloaded_bytes_total") == 0 || !s.hasDropped(1) {
				return fmt.Errorf("%d hits, %d bytes of indexes: %v", r.Hits.Total.Value, bytes, err)
			}
			return nil
		})
		s.awaitCount(1, "twin", committed)
		s.compareTwins(client, transactions*each, committed)
		if last, pending := listOffset(s, client, "tiered", -5), listOffset(s, client, "twin", -5); last.Offset != end-1 || pending.Offset != -1 {
			t.Errorf("the latest tiered offsets are %d and %d, want %d and -1", last.Offset, pending.Offset, end-1)
		}

		const deleted = 1000 // two transactions, their markers, and a part of an aborted one
		s.run("chronik topic delete-records tiered --before 1000", "chronik topic delete-records twin --before 1000")
		s.compareTwins(client, transactions*each-deleted+2, committed-2*each)
		s.fails("chronik topic alter tiered --set remote.storage.enable=false", "remote.log.delete.on.disable")
		s.fails("chronik topic alter tiered --set cleanup.policy=compact", "compacted")
		s.run("chronik topic alter tiered --set remote.storage.enable=false --set remote.log.delete.on.disable=true")
		s.eventually(func() error {
			if start := listOffset(s, client, "tiered", -2).Offset; start != end {
				return fmt.Errorf("without tiered storage the topic begins at %d", start)
			}
			return nil
		})
	})
}

// hasDropped reports whether some index of a node has no chunk that begins at offset 0.
func (s *site) hasDropped(node int32) bool {
	indexes, _ := filepath.Glob(filepath.Join(s.Node(node).DataDir, "index", "*"))
	return slices.ContainsFunc(indexes, func(dir string) bool {
		first, _ := filepath.Glob(filepath.Join(dir, strings.Repeat("0", 20)+"-*"))
		return len(first) == 0
	})
}

func (s *site) compareTwins(client *kgo.Client, all, committed int) {
	s.t.Helper()
	same := func(what string, ask func(topic string) any) {
		s.t.Helper()
		if got, want := ask("tiered"), ask("twin"); !reflect.DeepEqual(got, want) {
			s.t.Errorf("%s:\n%.500v\nwant\n%.500v", what, fmt.Sprint(got), fmt.Sprint(want))
		}
	}
	for name, c := range map[string]struct {
		n   int
		opt kgo.Opt
	}{
		"read_uncommitted": {all, kgo.FetchMaxPartitionBytes(20_000)},
		"read_committed":   {committed, kgo.FetchIsolationLevel(kgo.ReadCommitted())},
		"Kafka 0.10":       {committed, kgo.MaxVersions(kversion.V0_10_2())},
	} {
		same(name, func(topic string) any {
			var lines []string
			s.consume(topic, c.n, func(r *kgo.Record) { lines = append(lines, fmt.Sprint(r.Offset, r.Timestamp, string(r.Value))) }, c.opt)
			return lines
		})
	}
	for _, ts := range []int64{-1, -2, 0, firstTime.UnixMilli() + 700, firstTime.UnixMilli() + 1300, time.Now().Add(time.Hour).UnixMilli()} {
		same(fmt.Sprint("ListOffsets ", ts), func(topic string) any {
			p := listOffset(s, client, topic, ts)
			return [...]int64{int64(p.ErrorCode), p.Offset, int64(p.LeaderEpoch)} // markers differ in their timestamps
		})
	}
	for _, query := range queries {
		same(query, func(topic string) any {
			r, err := s.search(1, topic, query+`,"track_total_hits":true,"sort":[{"_offset":"asc"}]}`)
			if err != nil || len(r.Hits.Hits) == 0 {
				s.t.Errorf("%s in %s: %d hits: %v", query, topic, len(r.Hits.Hits), err)
			}
			return r
		})
	}
}

func fetchCode(s *site, client *kgo.Client, topic string) error {
	metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(s.bounded(), client)
	testutil.Must(s.t, err)
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes, req.MinBytes, req.MaxWaitMillis = 1<<20, 1, 10_000
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: metadata.Topics[0].TopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := req.RequestWith(s.bounded(), client.SeedBrokers()[0])
	testutil.Must(s.t, err)
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// TestTieredStoreFails makes the store unavailable, and then corrupt. Nothing is lost, and no wrong record is returned.
func TestTieredStoreFails(t *testing.T) {
	store := filepath.Join(t.TempDir(), "store")
	s := newSite(t, store, 1, quickly(store, "--set", "remote.cache.bytes=1048576")...)
	testutil.Must(t, os.WriteFile(store, nil, 0o600))
	s.run("chronik serve ", "chronik topic create logs -c search.enable=true -c segment.bytes=100000"+tiering)
	client := s.client(kgo.ProducerBatchMaxBytes(8000))
	const records = 4000
	s.produce(client, "logs", 0, records)
	s.eventually(func() error {
		if s.metric(1, `chronik_tier_failures_total{operation="upload"}`) == 0 {
			return errors.New("no upload has failed")
		}
		return nil
	})
	s.expectLines("logs", records)
	if listOffset(s, client, "logs", -4).Offset != 0 {
		t.Fatal("records were deleted locally without an upload")
	}
	testutil.Must(t, os.Remove(store))
	s.awaitTiered(client, "logs", records)
	s.eventually(func() error {
		if !s.hasDropped(1) {
			return errors.New("the first chunk is still on the disk")
		}
		return nil
	})

	testutil.Must(t, s.Node(1).Kill())
	objects, _ := files(filepath.Join(store, "tier"), ".log")
	chunks, _ := files(filepath.Join(store, "tier"), ".chunk")
	flip := func(paths []string) {
		for _, path := range paths {
			data, err := os.ReadFile(path)
			testutil.Must(t, err)
			if strings.HasSuffix(path, ".chunk") {
				data[40] ^= 1 // of the head
			} else {
				data[7] ^= 1 // of the first batch's offset, which its own CRC does not cover
			}
			testutil.Must(t, os.WriteFile(path, data, 0o600))
		}
	}
	flip(append(objects, chunks...))
	s.run("chronik serve ")
	if err := fetchCode(s, client, "logs"); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("a fetch of a corrupt object: %v", err)
	}
	s.eventually(func() error {
		r, err := s.search(1, "logs", `{"size":0,"track_total_hits":true,"query":{"match":{"text":"order"}}}`)
		if err == nil {
			t.Fatalf("a search of corrupt chunks claims %d hits and no failure", r.Hits.Total.Value)
		}
		if strings.Contains(err.Error(), "corrupt") {
			return nil
		}
		return err
	})
	flip(objects)
	s.expectLines("logs", records)
	resp, err := http.Post("http://"+s.Node(1).HTTP+"/logs/_chronik/rebuild", "", nil)
	testutil.Must(t, err)
	testutil.Must(t, resp.Body.Close())
	s.awaitCount(1, "logs", records)
}

// An empty mount point takes uploads, too. The records must stay local until the store is back.
func TestTieredStoreIsUnmounted(t *testing.T) {
	store := filepath.Join(t.TempDir(), "store")
	s := newSite(t, store, 1, quickly(store)...)
	s.run("chronik serve ", "chronik topic create old -c segment.bytes=100000"+tiering,
		"chronik topic create new -c segment.bytes=100000"+tiering)
	client := s.client(kgo.ProducerBatchMaxBytes(8000))
	const records = 2000
	s.produce(client, "old", 0, records)
	s.awaitTiered(client, "old", records)

	testutil.Must(t, os.Rename(store, store+".away"))
	s.produce(client, "old", records, 2*records)
	s.produce(client, "new", 0, records)
	s.eventually(func() error {
		if s.metric(1, `chronik_tier_failures_total{operation="upload"}`) < 2 {
			return errors.New("the uploads have not failed")
		}
		return nil
	})
	if objects, _ := files(store, ".log"); len(objects) > 0 {
		t.Fatalf("uploaded to the empty mount point: %v", objects)
	}
	testutil.Must(t, errors.Join(os.RemoveAll(store), os.Rename(store+".away", store)))
	s.awaitTiered(client, "old", 2*records)
	s.awaitTiered(client, "new", records)
	s.expectLines("old", 2*records)
	s.expectLines("new", records)
}

// TestTieredCluster follows the manual on three nodes, adds a replica, and restores a backup beside the cluster.
func TestTieredCluster(t *testing.T) {
	testutil.SkipUnlessFull(t, "bucket-test")
	eachStore(t, func(t *testing.T, store string) {
		s := newSite(t, store, 3, quickly(store, "--set", "remote.cache.bytes=2097152")...)
		s.run("chronik serve ")
		s.run(commandsOf(t, "operate/tiered-storage.md", "Turn it on")[1:]...)
		s.run("chronik cluster reassign logs --replicas 1,2 --wait",
			"chronik topic alter logs --set segment.bytes=100000 --set local.retention.bytes=0")
		client := s.client(kgo.ProducerBatchMaxBytes(8000))
		const records = 6000
		s.produce(client, "logs", 0, records)
		s.awaitTiered(client, "logs", records)
		s.run("chronik cluster reassign logs --replicas 3 --wait")
		if _, bytes := files(s.Node(3).PartitionDir("logs", 0), ".log"); bytes > 0 {
			t.Errorf("the new replica has copied %d bytes that are only needed in the store", bytes)
		}
		if out := s.run("chronik topic describe logs"); !strings.Contains(out, "TIERED-END") {
			t.Errorf("topic describe does not say what is tiered:\n%s", out)
		}
		if producers := s.producersOf(client, "logs"); producers != 1 {
			t.Errorf("the new leader knows %d producers, want 1", producers)
		}
		s.expectLines("logs", records)
		s.awaitCount(1, "logs", records)

		s.run("chronik topic alter logs --set local.retention.bytes=10000000")
		s.produce(client, "logs", records, records+100)
		s.run("chronik backup now", "chronik topic delete logs", `chronik backup verify --object-store "$STORE"`)
		own := filepath.Join(t.TempDir(), "store")
		restored := newSite(t, own, 1, quickly(own, "--restore", store)...)
		restored.run("chronik serve ", `chronik backup verify --object-store '`+store+`'`)
		testutil.Must(t, s.Stop(s.bounded()))
		restored.expectLines("logs", records+100)
		restored.awaitCount(1, "logs", records+100)
		restored.run("chronik topic delete logs")
		restored.eventually(func() error {
			if left, _ := files(filepath.Join(own, "tier"), ""); len(left) > 0 {
				return fmt.Errorf("a deleted topic has left %v", left)
			}
			return nil
		})
	})
}

func (s *site) producersOf(client *kgo.Client, topic string) (n int) {
	req := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{0}}}}
	s.eventually(func() error {
		resp, err := req.RequestWith(s.bounded(), client)
		if err != nil {
			return err
		}
		n = len(resp.Topics[0].Partitions[0].ActiveProducers)
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
	return n
}
