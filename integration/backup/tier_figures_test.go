package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	benchload "github.com/chronik-stream/chronik/bench/load"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// slowBucket adds 30 ms to each request to an S3 server, and counts them.
type slowBucket struct {
	puts, gets            atomic.Int64
	chunkGets, chunkBytes atomic.Int64
	hung                  atomic.Bool
	paced                 atomic.Bool // each download gets 100 MB/s, about what one connection to a cloud's store does
}

type pacedWriter struct {
	http.ResponseWriter
	due time.Time
}

func (w *pacedWriter) Write(p []byte) (int, error) {
	w.due = w.due.Add(time.Duration(len(p)) * 10 * time.Nanosecond)
	time.Sleep(time.Until(w.due))
	return w.ResponseWriter.Write(p)
}

// proxyBuffers are large, because the proxy only simulates a network, and takes its CPU time from the node.
type proxyBuffers struct{ pool sync.Pool }

func (p *proxyBuffers) Put(b []byte) { p.pool.Put(&b) }

func (p *proxyBuffers) Get() []byte {
	if b, ok := p.pool.Get().(*[]byte); ok {
		return *b
	}
	return make([]byte, 512<<10)
}

func (b *slowBucket) serve(t *testing.T, address string) (location string) {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy.Transport, proxy.ErrorHandler = &http.Transport{MaxIdleConnsPerHost: 64}, func(http.ResponseWriter, *http.Request, error) {}
	proxy.BufferPool = new(proxyBuffers)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for time.Sleep(30 * time.Millisecond); b.hung.Load(); {
			time.Sleep(10 * time.Millisecond)
		}
		if r.Method == http.MethodPut {
			b.puts.Add(1)
		} else if r.Method == http.MethodGet && r.URL.RawQuery == "" {
			b.gets.Add(1)
			var first, last int64
			if n, _ := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-%d", &first, &last); n == 2 && strings.HasSuffix(r.URL.Path, ".chunk") {
				b.chunkGets.Add(1)
				b.chunkBytes.Add(last - first + 1)
			}
		}
		if b.paced.Load() {
			w = &pacedWriter{w, time.Now()}
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(func() { b.hung.Store(false); server.Close() })
	return "s3://backups/figures?endpoint=" + server.URL
}

// TestTieredFigures prints what docs/operate/tiered-storage.md reports. It fails only if a result is wrong.
func TestTieredFigures(t *testing.T) {
	testutil.SkipUnlessFull(t, "test-full")
	t.Setenv("AWS_ACCESS_KEY_ID", accessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", secretKey)
	for name, measure := range map[string]func(*site, *kgo.Client, *slowBucket){
		"produce": (*site).measureProduce, "replay": (*site).measureReplay, "search": (*site).measureSearch,
	} {
		t.Run(name, func(t *testing.T) {
			start := startSeaweedFS
			if name == "produce" {
				start = startDistantSeaweedFS
			}
			address := start(t)
			createBucket(t, address)
			bucket := new(slowBucket)
			store := bucket.serve(t, address)
			s := newSite(t, store, 1, "--object-store", store, "--set", "search.cpu.percent=200",
				"--set", "log.retention.check.interval.ms=1000")
			s.run("chronik serve ")
			measure(s, s.client(kgo.ProducerBatchCompression(kgo.NoCompression())), bucket)
		})
	}
}

// measureProduce lets the three cases take turns, and compares within a round, because a virtual machine's speed drifts.
// The order rotates, and no case deletes segments: a deletion delays syncs by more than an upload does.
func (s *site) measureProduce(client *kgo.Client, bucket *slowBucket) {
	const rounds, tiered = 15, " -c remote.storage.enable=true"
	var plain, uploading, hung []time.Duration
	cases := []struct {
		topic, configs string
		p99s           *[]time.Duration
	}{{"plain", "", &plain}, {"uploading", tiered, &uploading}, {"hung", tiered, &hung}}
	for i := range rounds * len(cases) {
		c := cases[(i+i/len(cases))%len(cases)]
		topic := fmt.Sprint(c.topic, i)
		s.run("chronik topic create " + topic + " -c segment.bytes=33554432 -c file.delete.delay.ms=0" + c.configs)
		bucket.hung.Store(c.topic == "hung")
		puts := bucket.puts.Load()
		*c.p99s = append(*c.p99s, s.p99(client, topic))
		if c.topic == "uploading" && bucket.puts.Load() == puts {
			s.t.Errorf("nothing of %s was uploaded while it was measured", topic)
		}
		s.run("chronik topic delete " + topic)
		bucket.hung.Store(false)
		s.run("sleep 0.5", "sync")
	}
	ratio := func(to []time.Duration) float64 {
		ratios := make([]float64, rounds)
		for i := range ratios {
			ratios[i] = float64(to[i]) / float64(plain[i])
		}
		return median(ratios)
	}
	s.t.Logf("produce p99 at 20 MB/s: %v untiered; %.2f times that uploading, %.2f with the bucket hung\n%v\n%v\n%v",
		median(plain), ratio(uploading), ratio(hung), plain, uploading, hung)
}

func median[T cmp.Ordered](of []T) T { return slices.Sorted(slices.Values(of))[len(of)/2] }

func (s *site) p99(client *kgo.Client, topic string) time.Duration {
	var mu sync.Mutex
	var took []time.Duration
	value, tick := make([]byte, 40_000), time.NewTicker(2*time.Millisecond)
	defer tick.Stop()
	for range 2500 {
		<-tick.C
		sent := time.Now()
		client.Produce(context.Background(), &kgo.Record{Topic: topic, Value: value}, func(_ *kgo.Record, err error) {
			mu.Lock()
			defer mu.Unlock()
			took = append(took, time.Since(sent))
			if err != nil {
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
	s.run("chronik topic create bulk -c segment.bytes=134217728"+tiering, "chronik topic alter bulk --set local.retention.bytes=-2 --set remote.log.copy.disable=true")
	value := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value) // so that a replay downloads as much as it delivers
	for range records / 100 {
		var round []*kgo.Record
		for range 100 {
			round = append(round, &kgo.Record{Topic: "bulk", Value: value})
		}
		testutil.Must(s.t, client.ProduceSync(s.bounded(), round...).FirstErr())
	}
	puts := bucket.puts.Load()
	s.run("chronik topic alter bulk --set local.retention.bytes=0 --set remote.log.copy.disable=false")
	s.awaitTiered(client, "bulk", records)
	s.t.Logf("%.0f PUTs per GiB", float64(bucket.puts.Load()-puts)/gib)
	// The raw consumer drops the bytes, as the download does. franz-go keeps and decodes them, on the same cores.
	raw := func() { s.consumeRaw("bulk", records) }
	decoding := func() { s.consume("bulk", records, func(*kgo.Record) {}, kgo.FetchMaxPartitionBytes(8<<20)) }
	rate := func(replay func()) float64 {
		began := time.Now()
		replay()
		return gib * 1024 / time.Since(began).Seconds()
	}
	s.downloadRate() // the store's first read is slower than later ones
	for _, c := range []struct {
		name   string
		replay func()
		paced  bool
	}{{"raw consumer", raw, false}, {"franz-go", decoding, false}, {"franz-go, 100 MB/s per connection", decoding, true}} {
		bucket.paced.Store(c.paced)
		var replays, downloads []float64
		var gets int64
		for range 5 {
			testutil.Must(s.t, s.Node(1).Stop(s.bounded())) // empties the cache
			s.run("chronik serve ")
			s.awaitTiered(client, "bulk", records)
			before := bucket.gets.Load()
			replays = append(replays, rate(c.replay))
			gets = bucket.gets.Load() - before
			downloads = append(downloads, s.downloadRate())
		}
		s.t.Logf("%s: %.0f GETs per GiB; replay %.0f MiB/s, plain download %.0f MiB/s\n%.0f\n%.0f", c.name,
			float64(gets)/gib, median(replays), median(downloads), replays, downloads)
	}
}

// consumeRaw reads the first n records with the consumer of the benchmarks beside Kafka, which checks each batch's offsets.
func (s *site) consumeRaw(topic string, n int64) {
	ctx := s.bounded()
	consumer, err := benchload.StartConsumer(ctx, benchload.ConsumeOptions{
		Addr: s.Node(1).Kafka, Topic: topic, Partitions: 1, Consumers: 1, PartitionMaxBytes: 8 << 20, Sent: new(benchload.Batch), Limit: time.Minute,
	})
	testutil.Must(s.t, err)
	read, err := consumer.StopAt([]int64{n})
	testutil.Must(s.t, err)
	if read.Total.Records != n {
		s.t.Fatalf("read %d records, want %d", read.Total.Records, n)
	}
}

// downloadRate reads the large objects one after the other, and returns the MiB per second.
func (s *site) downloadRate() float64 {
	store, err := objstore.Open(s.store)
	testutil.Must(s.t, err)
	bytes, began := int64(0), time.Now()
	for o, err := range store.List(s.bounded(), "tier/") {
		testutil.Must(s.t, err)
		if o.Size > 100<<20 {
			content, err := store.Get(s.bounded(), o.Key)
			testutil.Must(s.t, err)
			n, err := io.Copy(io.Discard, content)
			testutil.Must(s.t, errors.Join(err, content.Close()))
			bytes += n
		}
	}
	return float64(bytes>>20) / time.Since(began).Seconds()
}

func (s *site) measureSearch(client *kgo.Client, bucket *slowBucket) {
	const records, cache = 1_300_000, 26_000_000 // which makes a chunk of about 65,000 records
	s.run(fmt.Sprint("chronik cluster config set remote.cache.bytes=", cache), "chronik topic create logs -c search.enable=true"+tiering,
		"chronik topic create twin -c search.enable=true -c segment.bytes=1048576")
	s.produce(client, "logs", 0, 1)
	s.awaitTiered(client, "logs", 1)
	time.Sleep(time.Second)
	s.produce(client, "twin", 0, 1)
	for from := 1; from < records; from += 50_000 {
		s.produce(client, "logs", from, min(from+50_000, records))
		s.produce(client, "twin", from, min(from+50_000, records))
	}
	s.awaitCount(1, "twin", records)
	s.awaitCount(1, "logs", records)
	s.awaitTiered(client, "logs", records)
	for before := int64(-1); before != bucket.puts.Load(); time.Sleep(3 * time.Second) {
		before = bucket.puts.Load()
	}
	s.run("chronik cluster config set remote.cache.bytes=1000000000")
	for name, query := range map[string]string{
		"top 10 for a rare term":   `{"timeout":"10s","query":{"match":{"text":"u42"}}}`,
		"phrase, 1,000 candidates": `{"timeout":"10s","track_total_hits":true,"query":{"bool":{"must":{"match_phrase":{"_value":"has paid"}},"filter":{"match":{"text":"u1 u2 u3 u4 u5 u6 u7 u8 u9 u10 u11 u12"}}}}}`,
	} {
		run := func(topic string) (hits int, took time.Duration) {
			began := time.Now()
			r, err := s.search(1, topic, query)
			testutil.Must(s.t, err)
			return r.Hits.Total.Value, time.Since(began)
		}
		var hits int
		var gets, chunkGets, chunkBytes int64
		cold := make([]time.Duration, 5)
		for i := range cold {
			testutil.Must(s.t, s.Node(1).Stop(s.bounded())) // empties the cache
			s.run("chronik serve ")
			s.eventually(func() error {
				_, err := s.search(1, "logs", `{"size":0,"query":{"range":{"_timestamp":{"gt":"now+1h"}}}}`)
				return err
			})
			gets, chunkGets, chunkBytes = bucket.gets.Load(), bucket.chunkGets.Load(), bucket.chunkBytes.Load()
			hits, cold[i] = run("logs")
		}
		chunkGets, chunkBytes = bucket.chunkGets.Load()-chunkGets, bucket.chunkBytes.Load()-chunkBytes
		s.t.Logf("%s, cold: %d hits in %v; %d GETs for %d KiB of chunks, %d GETs for records\n%v", name, hits, median(cold),
			chunkGets, chunkBytes>>10, bucket.gets.Load()-gets-chunkGets, cold)
		var again, local []time.Duration
		gets = bucket.gets.Load()
		for range 21 {
			_, tiered := run("logs")
			want, twin := run("twin")
			again, local = append(again, tiered), append(local, twin)
			if hits != want {
				s.t.Errorf("%d hits, and the untiered topic has %d", hits, want)
			}
		}
		s.t.Logf("%s, repeated: %v, untiered %v, %d GETs", name, median(again), median(local), bucket.gets.Load()-gets)
	}
	store, err := objstore.Open(s.store)
	testutil.Must(s.t, err)
	chunks, bytes := 0, int64(0)
	for o, err := range store.List(s.bounded(), "tier/") {
		testutil.Must(s.t, err)
		if strings.HasSuffix(o.Key, ".chunk") {
			chunks, bytes = chunks+1, bytes+o.Size
		}
	}
	s.t.Logf("%d chunks of %d KiB in the store, %.0f sealed ones on the disk", chunks, bytes>>10,
		s.metric(1, `chronik_search_chunks{state="sealed"}`))
}
