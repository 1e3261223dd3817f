package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// The lookups of one request run concurrently, and each must return the result for its own partition.
func TestTieredOffsetsOfManyPartitions(t *testing.T) {
	const partitions, each = 20, 30
	store := t.TempDir()
	s := newSite(t, store, 1, quickly(store)...)
	s.run("chronik serve ", fmt.Sprint("chronik topic create wide --partitions ", partitions, tiering))
	client := s.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	var records []*kgo.Record
	for i := range partitions * each { // partition p reaches firstTime at offset p
		p, offset := i/each, i%each
		records = append(records, &kgo.Record{Topic: "wide", Partition: int32(p), Timestamp: firstTime.Add(time.Duration(offset-p) * time.Second)})
	}
	testutil.Must(t, client.ProduceSync(s.bounded(), records...).FirstErr())
	adm := kadm.NewClient(client)
	expect := func(listed kadm.ListedOffsets, err error, want func(partition int32) int64) error {
		for p := range int32(partitions) {
			if got := listed["wide"][p]; err != nil || got.Err != nil || got.Offset != want(p) {
				return fmt.Errorf("partition %d: %+v, %v; want offset %d", p, got, err, want(p))
			}
		}
		return nil
	}
	s.eventually(func() error { // nothing is local
		starts, err := adm.ListLocalLogStartOffsets(s.bounded(), "wide")
		return expect(starts, err, func(int32) int64 { return each })
	})
	listed, err := adm.ListOffsetsAfterMilli(s.bounded(), firstTime.UnixMilli(), "wide")
	testutil.Must(t, expect(listed, err, func(p int32) int64 { return int64(p) }))
}

func TestTieredDocumentCountAfterDeleteRecords(t *testing.T) {
	const records, deleted = 8000, 1000
	store := t.TempDir()
	s := newSite(t, store, 1, quickly(store, "--set", "remote.cache.bytes=1048576")...)
	s.run("chronik serve ", "chronik topic create logs -c search.enable=true -c segment.bytes=100000"+tiering)
	client := s.client(kgo.ProducerBatchMaxBytes(8000))
	s.produce(client, "logs", 0, records)
	s.awaitTiered(client, "logs", records)
	s.eventually(func() error {
		if !s.hasDropped(1) {
			return fmt.Errorf("the first chunk is still local")
		}
		return nil
	})
	s.run(fmt.Sprint("chronik topic delete-records logs --before ", deleted))
	const repeats, commands = 200, `chronik_raftmeta_proposals_total{outcome="committed"}`
	before := s.metric(1, commands)
	for range repeats {
		again, err := kadm.NewClient(client).DeleteRecords(s.bounded(), kadm.Offsets{"logs": {0: {Topic: "logs", At: deleted}}})
		testutil.Must(t, errors.Join(err, again.Error()))
	}
	if added := s.metric(1, commands) - before; added >= repeats {
		t.Errorf("repeating the deletion added %.0f commands to the metadata log", added)
	}
	s.eventually(func() error {
		resp, err := http.Get("http://" + s.Node(1).HTTP + "/_cat/indices/logs?format=json")
		testutil.Must(t, err)
		defer resp.Body.Close()
		var indices []map[string]any
		testutil.Must(t, json.NewDecoder(resp.Body).Decode(&indices))
		if len(indices) != 1 || indices[0]["docs.count"] != fmt.Sprint(records-deleted) {
			return fmt.Errorf("%v, want %d documents", indices, records-deleted)
		}
		return nil
	})
}
