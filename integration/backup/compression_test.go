package backup

import (
	"bytes"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/wire/record"
)

// fetchBatches returns the batches of a topic's first partition below an offset, as the node sends them.
func (s *site) fetchBatches(client *kgo.Client, topic string, end int64) (batches []byte) {
	s.t.Helper()
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	described, err := metadata.RequestWith(s.bounded(), client)
	testutil.Must(s.t, err)
	for next := int64(0); next < end; {
		req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = next, 300_000
		req.MaxWaitMillis, req.MinBytes = 1000, 1
		req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: described.Topics[0].TopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		resp, err := req.RequestWith(s.bounded(), client.Broker(1))
		testutil.Must(s.t, err)
		got := resp.Topics[0].Partitions[0]
		if got.ErrorCode != 0 {
			s.t.Fatalf("fetch of offset %d: error code %d", next, got.ErrorCode)
		}
		for b, rest, err := record.Next(got.RecordBatches); err == nil; b, rest, err = record.Next(rest) {
			batches, next = append(batches, b...), b.NextOffset()
		}
	}
	return batches
}

// TestObjectsAreCompressed has producers with and without compression, and batches below and above the size of a block.
func TestObjectsAreCompressed(t *testing.T) {
	store := t.TempDir()
	s := newSite(t, store, 1, quickly(store)...)
	s.run("chronik serve ", "chronik topic create logs -c segment.bytes=4000000")
	written := 0
	for _, batchBytes := range []int32{2000, 16 << 10, 1_000_000} {
		for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.ZstdCompression(), kgo.Lz4Compression()} {
			const each = 10_000
			s.produce(s.client(kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(batchBytes)), "logs", written, written+each)
			written += each
		}
	}
	client := s.client()
	original := s.fetchBatches(client, "logs", int64(written))
	s.run("chronik backup now", "chronik backup verify")
	point := s.points()[0]
	s.run("chronik topic alter logs" + tiering)
	s.awaitTiered(client, "logs", int64(written))
	for _, folder := range []string{"data", "tier"} {
		if _, stored := files(filepath.Join(store, folder), ".log"); stored == 0 || stored > int64(len(original))*3/4 {
			t.Errorf("%d bytes of batches take %d bytes in %s", len(original), stored, folder)
		}
	}
	if !bytes.Equal(s.fetchBatches(client, "logs", int64(written)), original) {
		t.Error("tiered storage returns other batches than the log did")
	}
	testutil.Must(t, s.Stop(s.bounded()))
	own := t.TempDir()
	restored := newSite(t, own, 1, quickly(own, "--restore", store, "--restore-point", point)...)
	restored.run("chronik serve ")
	if !bytes.Equal(restored.fetchBatches(restored.client(), "logs", int64(written)), original) {
		t.Error("the restored log has other batches")
	}
}
