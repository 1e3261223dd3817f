package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/objstore"
	"github.com/chronik-stream/chronik/internal/testutil"
)

// TestTieredBeyondTheDisk produces, reads and searches a topic that is ten times the size of the node's file system.
func TestTieredBeyondTheDisk(t *testing.T) {
	skipUnless(t, os.Getenv("CHRONIK_S3") != "", "bucket-test")
	const disk = 32 << 20
	store, small := filepath.Join(t.TempDir(), "store"), filepath.Join(t.TempDir(), "small")
	testutil.Must(t, fleet.MountSmall(small, disk))
	t.Cleanup(func() { testutil.Must(t, fleet.Unmount(small)) })
	s := newSiteIn(t, store, 1, func(int32) string { return filepath.Join(small, "data") }, quickly(store, "--set", "log.journal.bytes=0")...)
	s.run("chronik serve ", "chronik topic create logs -c search.enable=true -c segment.bytes=2000000"+tiering)
	client, began := s.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10)), time.Now()
	padded := func(i int) *kgo.Record {
		r := logLine("logs", i)
		r.Value = append(r.Value, strings.Repeat(" ", 2000)...)
		return r
	}
	records := 0
	for bytes := 0; bytes < 10*disk; {
		var round []*kgo.Record
		for ; len(round) < 3000; records++ {
			round = append(round, padded(records))
			bytes += len(round[len(round)-1].Value)
		}
		testutil.Must(t, client.ProduceSync(s.bounded(), round...).FirstErr())
		s.awaitTiered(client, "logs", int64(records-4000))
	}
	produced, next := time.Since(began), 0
	s.consume("logs", records, func(r *kgo.Record) {
		if r.Offset != int64(next) || string(r.Value) != string(padded(next).Value) {
			t.Fatalf("offset %d has %.100s, want record %d", r.Offset, r.Value, next)
		}
		next++
	})
	read := time.Since(began) - produced
	for lag := float64(records); lag > 0; { // no deadline for the whole, as long as it goes on
		s.eventually(func() error {
			before := lag
			if lag = s.metric(1, `chronik_search_lag_records{topic="logs"}`); lag >= before {
				return fmt.Errorf("%.0f records are not indexed", lag)
			}
			return nil
		})
		time.Sleep(time.Second)
	}
	s.awaitCount(1, "logs", records)
	searched := time.Now()
	r, err := s.search(1, "logs", `{"track_total_hits":true,"query":{"match":{"text":"u42"}}}`)
	if want := (records + 4957) / 5000; err != nil || r.Hits.Total.Value != want {
		t.Errorf("%d hits, want %d: %v", r.Hits.Total.Value, want, err)
	}
	_, logBytes := files(store, ".log")
	chunks, indexBytes := files(store, ".chunk")
	t.Logf("%d MiB of records and %d chunks of %d MiB on a disk of %d MiB: produced in %v, read in %v, searched in %v", logBytes>>20,
		len(chunks), indexBytes>>20, disk>>20, produced, read, time.Since(searched))
}

// slowBucket adds 30 ms to each request to an S3 server, and counts them.
type slowBucket struct {
	puts, gets atomic.Int64
	hung       atomic.Bool
}

func (b *slowBucket) serve(t *testing.T, address string) (location string) {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy.Transport, proxy.ErrorHandler = &http.Transport{MaxIdleConnsPerHost: 64}, func(http.ResponseWriter, *http.Request, error) {}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for time.Sleep(30 * time.Millisecond); b.hung.Load(); {
			time.Sleep(10 * time.Millisecond)
		}
		if r.Method == http.MethodPut {
			b.puts.Add(1)
		} else if r.Method == http.MethodGet && r.URL.RawQuery == "" {
			b.gets.Add(1)
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(func() { b.hung.Store(false); server.Close() })
	return "s3://backups/figures?endpoint=" + server.URL
}

// TestTieredFigures prints what docs/tiered-storage.md reports. It fails only if a result is wrong.
func TestTieredFigures(t *testing.T) {
	skipUnless(t, os.Getenv("CHRONIK_TIER_BENCH") != "", "bench-tier")
	t.Setenv("AWS_ACCESS_KEY_ID", accessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", secretKey)
	address, bucket := startSeaweedFS(t), new(slowBucket)
	createBucket(t, address)
	store := bucket.serve(t, address)
	s := newSite(t, store, 1, "--object-store", store, "--set", "search.cpu.percent=100")
	const segments = " -c segment.bytes=33554432 "
	s.run("chronik serve ", "chronik topic create plain"+segments, "chronik topic create paced"+segments+strings.Replace(tiering, "bytes=0", "bytes=1", 1),
		"chronik topic create bulk -c segment.bytes=134217728"+tiering)
	client := s.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	plain, uploading := s.p99(client, "plain"), s.p99(client, "paced")
	bucket.hung.Store(true)
	hung := s.p99(client, "paced")
	bucket.hung.Store(false)
	t.Logf("produce p99 at 20 MB/s: %v untiered, %v uploading, %v with the bucket hung", plain, uploading, hung)
	s.run("chronik topic delete plain", "chronik topic delete paced")
	s.measureReplay(client, bucket)
	s.measureSearch(client, bucket)
}

func (s *site) p99(client *kgo.Client, topic string) time.Duration {
	var mu sync.Mutex
	var took []time.Duration
	value, tick := make([]byte, 40_000), time.NewTicker(2*time.Millisecond)
	defer tick.Stop()
	for range 3500 {
		<-tick.C
		sent := time.Now()
		client.Produce(context.Background(), &kgo.Record{Topic: topic, Value: value}, func(_ *kgo.Record, err error) {
			mu.Lock()
			defer mu.Unlock()
			if took = append(took, time.Since(sent)); err != nil {
				s.t.Error(err)
			}
		})
	}
	testutil.Must(s.t, client.Flush(s.bounded()))
	mu.Lock()
	defer mu.Unlock()
	took = took[200:] // the client looks for the topic first
	slices.Sort(took)
	return took[len(took)*99/100]
}

func (s *site) measureReplay(client *kgo.Client, bucket *slowBucket) {
	const size, each = 100 << 10, 1300 // a little less than a segment
	const records, gib = 4 * each, 4 * each * size / float64(1<<30)
	s.run("chronik topic alter bulk --set local.retention.bytes=-2 --set remote.log.copy.disable=true")
	for range records / 100 {
		var round []*kgo.Record
		for range 100 {
			round = append(round, &kgo.Record{Topic: "bulk", Value: make([]byte, size)})
		}
		testutil.Must(s.t, client.ProduceSync(s.bounded(), round...).FirstErr())
	}
	puts := bucket.puts.Load()
	s.run("chronik topic alter bulk --set local.retention.bytes=0 --set remote.log.copy.disable=false")
	s.awaitTiered(client, "bulk", records)
	puts, gets, began := bucket.puts.Load()-puts, bucket.gets.Load(), time.Now()
	s.consume("bulk", records, func(*kgo.Record) {}, kgo.FetchMaxPartitionBytes(8<<20))
	replay, gets := gib*1024/time.Since(began).Seconds(), bucket.gets.Load()-gets

	store, err := objstore.Open(s.store)
	testutil.Must(s.t, err)
	bytes, began := int64(0), time.Now()
	for o, err := range store.List(s.bounded(), "tier/") {
		if testutil.Must(s.t, err); o.Size > 100<<20 {
			content, err := store.Get(s.bounded(), o.Key)
			testutil.Must(s.t, err)
			n, err := io.Copy(io.Discard, content)
			testutil.Must(s.t, errors.Join(err, content.Close()))
			bytes += n
		}
	}
	s.t.Logf("per GiB: %.0f PUTs, %.0f GETs; replay %.0f MiB/s, plain download %.0f MiB/s", float64(puts)/gib, float64(gets)/gib,
		replay, float64(bytes>>20)/time.Since(began).Seconds())
}

func (s *site) measureSearch(client *kgo.Client, bucket *slowBucket) {
	const records, cache = 200_000, 4_000_000 // which makes a chunk of 10,000 records
	s.run(fmt.Sprint("chronik cluster config set remote.cache.bytes=", cache), "chronik topic create logs -c search.enable=true"+tiering,
		"chronik topic create twin -c search.enable=true")
	s.produce(client, "logs", 0, 1)
	s.awaitTiered(client, "logs", 1)
	time.Sleep(time.Second)
	s.produce(client, "logs", 1, records)
	s.produce(client, "twin", 0, records)
	s.awaitCount(1, "twin", records)
	s.awaitCount(1, "logs", records)
	s.awaitTiered(client, "logs", records)
	for before := int64(-1); before != bucket.puts.Load(); time.Sleep(3 * time.Second) {
		before = bucket.puts.Load()
	}
	s.run("chronik cluster config set remote.cache.bytes=1000000000")
	for name, query := range map[string]string{
		"top 10 for a rare term":   `{"timeout":"10s","query":{"match":{"text":"u42"}}}`,
		"phrase, 1,333 candidates": `{"timeout":"10s","track_total_hits":true,"query":{"bool":{"must":{"match_phrase":{"_value":"has paid"}},"filter":{"term":{"_key":"k7"}}}}}`,
	} {
		testutil.Must(s.t, s.Node(1).Stop(s.bounded())) // empties the cache
		s.run("chronik serve ")
		s.eventually(func() error {
			_, err := s.search(1, "logs", `{"size":0,"query":{"range":{"_timestamp":{"gt":"now+1h"}}}}`)
			return err
		})
		for _, round := range []string{"logs cold", "logs again", "twin first", "twin again"} {
			gets, bytes, began := bucket.gets.Load(), s.metric(1, "chronik_tier_downloaded_bytes_total"), time.Now()
			r, err := s.search(1, strings.Fields(round)[0], query)
			took := time.Since(began)
			testutil.Must(s.t, err)
			s.t.Logf("%s, %s: %d hits in %v, %d GETs, %.1f MiB", name, round, r.Hits.Total.Value, took, bucket.gets.Load()-gets,
				(s.metric(1, "chronik_tier_downloaded_bytes_total")-bytes)/(1<<20))
		}
	}
	store, err := objstore.Open(s.store)
	testutil.Must(s.t, err)
	chunks := 0
	for o, err := range store.List(s.bounded(), "tier/") {
		if testutil.Must(s.t, err); strings.HasSuffix(o.Key, ".chunk") {
			chunks++
		}
	}
	s.t.Logf("%d chunks in the store", chunks)
}
