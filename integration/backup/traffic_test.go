package backup

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// fillTiered writes to each partition of a topic, and waits until all of it is only in the store.
func (s *site) fillTiered(topic string, partitions, each, recordBytes int) {
	client, value := s.client(kgo.ProducerBatchMaxBytes(int32(recordBytes+1000)), kgo.ProducerBatchCompression(kgo.NoCompression())), make([]byte, recordBytes)
	_, _ = rand.Read(value) // it cannot fail
	for range each {
		var records []*kgo.Record
		for p := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: value})
		}
		testutil.Must(s.t, client.ProduceSync(s.bounded(), records...).FirstErr())
	}
	s.run("chronik topic alter " + topic + " --set remote.storage.enable=true --set local.retention.bytes=0 --set file.delete.delay.ms=0")
	testutil.Eventually(s.t, 10*time.Minute, "not everything is tiered", func() bool {
		time.Sleep(time.Second)
		starts, err := kadm.NewClient(client).ListLocalLogStartOffsets(s.bounded(), topic)
		left := partitions
		starts.Each(func(o kadm.ListedOffset) {
			if o.Offset == int64(each) {
				left--
			}
		})
		return err == nil && left == 0
	})
}

// TestReplayDownloadsOnce has a cache for a small part of the partitions, and fetches that take a part of a download.
func TestReplayDownloadsOnce(t *testing.T) {
	partitions, cache := 100, 2<<20
	if testutil.Full() {
		partitions, cache = 2000, 32<<20
	}
	const each, recordBytes = 8, 30_000
	store := t.TempDir()
	s := newSite(t, store, 1, "--object-store", store, "--set", "log.retention.check.interval.ms=1000", "--set", fmt.Sprint("remote.cache.bytes=", cache))
	s.run("chronik serve ", fmt.Sprint("chronik topic create wide --partitions ", partitions))
	s.fillTiered("wide", partitions, each, recordBytes)
	began := time.Now()
	s.consume("wide", partitions*each, func(*kgo.Record) {}, kgo.FetchMaxPartitionBytes(40_000), kgo.FetchMaxBytes(1<<20))
	stored, downloaded := s.metric(1, "chronik_tier_stored_bytes"), s.metric(1, "chronik_tier_downloaded_bytes_total")
	t.Logf("%d partitions, %.0f MiB, a cache of %d MiB: downloaded %.3f times in %v", partitions, stored/(1<<20), cache>>20,
		downloaded/stored, time.Since(began).Round(time.Millisecond))
	if downloaded > 1.3*stored {
		t.Error("want at most 1.3 times")
	}
}

// TestRestoreMovesTieredBytesOnce counts the requests of three nodes for objects with records.
func TestRestoreMovesTieredBytesOnce(t *testing.T) {
	testutil.SkipUnlessFull(t, "bucket-test")
	t.Setenv("AWS_ACCESS_KEY_ID", accessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", secretKey)
	address := startRclone(t)
	createBucket(t, address)
	var gets, puts atomic.Int64
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/tier/") && strings.HasSuffix(r.URL.Path, ".log") {
			switch r.Method {
			case http.MethodGet:
				if r.Header.Get("Range") == "" {
					gets.Add(1)
				}
			case http.MethodPut:
				puts.Add(1)
			}
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	store := "s3://backups/p?endpoint=" + proxy.URL
	s := newSite(t, store, 3, "--object-store", store, "--set", "log.retention.check.interval.ms=1000")
	s.run("chronik serve ", "chronik status --check", "chronik topic create wide --partitions 12")
	s.fillTiered("wide", 12, 4, 500_000)
	s.run("chronik backup now")
	objects := puts.Swap(0)
	expectOnce := func(what string) {
		got, put := gets.Swap(0), puts.Swap(0)
		t.Logf("%s of %d objects on three replicas: %d downloads, %d uploads", what, objects, got, put)
		if got != objects || put != objects {
			t.Error("want one of each for each object")
		}
	}
	s.run("chronik backup restore wide --as copy")
	expectOnce("a restore of a topic")
	testutil.Must(t, s.Stop(s.bounded()))
	restored := newSite(t, store, 3, "--object-store", store, "--restore", store)
	restored.run("chronik serve ", "chronik status --check")
	expectOnce("a restore of the cluster")
	restored.consume("wide", 12*4, func(*kgo.Record) {})
}
