package broker

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// releaseCommits are those of 0.1, 0.2 and so on. The fixture of each has all that the one before has.
var releaseCommits = []string{"bf47705", "a2363dc", "eacab0f", "87bed4a2", "48af009f", "959efd17"}

// TestADirectoryOfEachReleaseOpensWhole opens a data directory that the release's own binary wrote (testdata/release.sh),
// with open and sealed index chunks. The second start reads what this release made of it.
func TestADirectoryOfEachReleaseOpensWhole(t *testing.T) {
	t.Parallel()
	for i, release := range releaseCommits {
		format := i + 1
		t.Run(release, func(t *testing.T) {
			n := &testNode{t: t, dir: t.TempDir()}
			if err := unpack(filepath.Join("testdata", release+".tar.gz"), n.dir); err != nil {
				t.Fatal(err)
			}
			sealed := sealedSegments(t, n.dir)
			wantLevel := max(raftmeta.MinLevel, uint16(format+1)) // from 0.4 on, the release's own level is format+1
			for start := range 2 {
				n.start()
				if level := n.b.meta.Image().FeatureLevel(); start == 0 && level != wantLevel {
					t.Errorf("the feature level is %d, want %d", level, wantLevel)
				}
				n.holdsTheRelease()
				if start == 0 { // only then are the chunks in tiered storage replaced
					if _, err := n.b.meta.Propose(t.Context(), &raftmeta.RaiseFeatureLevel{Level: raftmeta.SupportedLevels.Max}); err != nil {
						t.Fatal(err)
					}
				}
				n.holdsFormats(format)
				n.stop()
			}
			for _, segment := range sealed {
				if _, err := os.Stat(segment); !errors.Is(err, fs.ErrNotExist) {
					t.Errorf("the sealed segment %s has an earlier layout, and must be replaced: %v", segment, err)
				}
			}
		})
	}
}

// TestABackupOfEachReleaseRestores restores the backup in the fixture's object store into a new node.
func TestABackupOfEachReleaseRestores(t *testing.T) {
	const first = 3 // the first format with backups
	for i, release := range releaseCommits[first-1:] {
		t.Run(release, func(t *testing.T) {
			old := t.TempDir()
			if err := unpack(filepath.Join("testdata", release+".tar.gz"), old); err != nil {
				t.Fatal(err)
			}
			n := &testNode{t: t, dir: t.TempDir(), options: Options{Restore: Restore{From: filepath.Join(old, "objects")}}}
			n.start()
			if got := n.partitionValues("plain", 2); len(got) != 200 || got[199] != "plain-2-5-40" {
				t.Errorf("plain-2 has %d records %.200v", len(got), got)
			}
			n.holdsFormats(first + i)
			if level := n.b.meta.Image().FeatureLevel(); level != raftmeta.SupportedLevels.Max { // a restore founds a new cluster
				t.Errorf("the feature level is %d", level)
			}
		})
	}
}

// holdsFormats checks what the fixtures have gained from the second format up to the last.
func (n *testNode) holdsFormats(last int) {
	n.t.Helper()
	holdsFormat5 := func() { n.holdsFormat5(last) }
	for _, holds := range []func(){n.holdsFormat2, n.holdsFormat3, n.holdsFormat4, holdsFormat5, n.holdsFormat6}[:last-1] {
		holds()
	}
}

// holdsFormat6 checks versions of documents, an alias, a parsing rule, a tiered index chunk and a firing alert.
func (n *testNode) holdsFormat6() {
	n.t.Helper()
	n.finds("docs", "*", "kept", "replaced")
	n.finds("current", "state:open", "kept")
	n.expectWeb("", "GET /docs/_count?q=state:open&history=true", "", http.StatusOK, `"count":3,`)
	n.finds("lines", "level:error AND ms:>100", "0-2")
	n.finds("archived", `"failed for order 7"`, "0-1006", "0-2006")
	n.expectWeb("", "GET /archived/_count?q=fail*", "", http.StatusOK, `"count":2000,`)
	until(n.t, "the alert does not fire since the time when the fixture was made", func() bool {
		return strings.Contains(n.askAs("GET", "/v1/searches/silent", "", "").Body.String(), `"since":"2027-01-09T03:24:12.003Z"`)
	})
}

// holdsFormat5 checks a topic with a large mapping, whose lifecycle policy was extended after its creation.
func (n *testNode) holdsFormat5(format int) {
	n.t.Helper()
	first, second := "a", "b"
	if format == 5 { // documents had no ids of their own, and topics did not follow their policy
		first, second = "0-0", "0-1"
		n.expectDays("wide", 36500)
		n.expectRetentionRemedy("chronik topic alter wide --set retention.ms=6307200000000")
	} else {
		n.expectDays("wide", 73000)
	}
	n.finds("wide", "label600:Two", second)
	n.finds("wide", "message:two", first)
	n.finds("wide", `client:"10.0.0.0/8"`, first)
}

func (n *testNode) holdsFormat4() {
	t, img := n.t, n.b.meta.Image()
	t.Helper()
	n.expectWeb("", "GET /v1/searches/errors", "", http.StatusOK, `"topics":["found"],"query":"level:error"`)

	if got := n.partitionValues("copied", 0); len(got) != 30 || got[29] != "copied-30" {
		t.Errorf("the mirror topic has %v", got)
	}
	if topic, _ := img.Topic(defaultTenant, "copied"); topic.Config["mirror.source"] != "old" {
		t.Errorf("the mirror topic has the config %v", topic.Config)
	}
	if n.raw().produce(9, 1, "copied", 0, testBatch(t, nil, "own")).ErrorCode == 0 {
		t.Error("the mirror topic accepts a record")
	}

	if got := img.ConfigOf(raftmeta.ConfigKey{Type: raftmeta.GroupResource, Name: "q"}); got["share.delivery.count.limit"] != "7" {
		t.Errorf("the share group has the config %v", got)
	}
	until(t, "the share group does not begin at offset 4 with 5 jobs left", func() bool {
		req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "q"}}}
		topics := n.raw().ask(req, 1).(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics
		return len(topics) == 1 && topics[0].Partitions[0].StartOffset == 4 && topics[0].Partitions[0].Lag == 5
	})
}

func (n *testNode) holdsFormat3() {
	n.t.Helper()
	n.expectRegistry("", "GET /subjects/orders-value/versions/1", "", `\"name\":\"item\"`)
	n.finds("orders", "item:coffee", "0-1")
	values := n.valuesAfter("cold", 0, 0) // the first ones are only in the object store
	for i, value := range values {
		if !strings.Contains(value, fmt.Sprintf("request %d of", i+1)) {
			n.t.Fatalf("offset %d of the tiered topic has %s", i, value)
		}
	}
	if len(values) != 60 {
		n.t.Errorf("the tiered topic has %d records, want 60", len(values))
	}
	n.finds("cold", "ms:(20 OR 590)", "0-1", "0-58")
}

// sealedSegments lists the segment files of the sealed index chunks. There must be some.
func sealedSegments(t *testing.T, dir string) (segments []string) {
	t.Helper()
	manifests, _ := filepath.Glob(filepath.Join(dir, "index", "*", "*", "chunk.json"))
	for _, manifest := range manifests {
		if text, err := os.ReadFile(manifest); err == nil && strings.Contains(string(text), `"sealed"`) {
			files, _ := filepath.Glob(filepath.Join(filepath.Dir(manifest), "index", "*.zap"))
			segments = append(segments, files...)
		}
	}
	if len(segments) == 0 {
		t.Fatal("no index chunk is sealed")
	}
	return segments
}

func (n *testNode) holdsFormat2() {
	t, img := n.t, n.b.meta.Image()
	t.Helper()
	if user, ok := img.User(defaultTenant, "alice"); !ok || len(user.Credentials) == 0 {
		t.Errorf("the user is %+v", user)
	}
	if acls := slices.Collect(img.ACLs().About(defaultTenant, "User:alice")); len(acls) != 1 {
		t.Errorf("the ACLs are %v", acls)
	}
	if quotas := slices.Collect(img.Quotas().In(defaultTenant)); len(quotas) != 1 {
		t.Errorf("the quotas are %v", quotas)
	}
	if img.Transaction(defaultTenant, "writer") == nil {
		t.Error("the transactional id is gone")
	}
	for _, c := range []struct {
		tenant, topic string
		stable        int64
	}{{defaultTenant, "committed", 4}, {"shop", "plain", 2}} {
		topic, ok := img.Topic(c.tenant, c.topic)
		if !ok {
			t.Fatalf("%+v is gone", c)
		}
		until(t, fmt.Sprintf("%+v has another last stable offset", c), func() bool {
			return n.b.host.Get(manager.Key{Topic: topic.ID}).Replica.Offsets().LastStable == c.stable
		})
	}
}

func (n *testNode) holdsTheRelease() {
	t := n.t
	t.Helper()
	for p := range int32(3) {
		var want []string
		for i := 1; i <= 5; i++ {
			for j := 1; j <= 40; j++ {
				want = append(want, fmt.Sprintf("plain-%d-%d-%d", p, i, j))
			}
		}
		if got := n.partitionValues("plain", p); !slices.Equal(got, want) {
			t.Errorf("plain-%d has %d records %.200v", p, len(got), got)
		}
		h := n.b.host.Get(manager.Key{Topic: n.topicID("plain"), Number: p})
		if producers := h.Replica.Log().Producers(); len(producers) != 5 {
			t.Errorf("plain-%d knows %d producers, want 5", p, len(producers))
		}
		if epoch := n.partitionOn("plain", int(p)).UncleanEpoch; epoch != -1 {
			t.Errorf("plain-%d had an unclean election in epoch %d", p, epoch)
		}
	}
	latest := map[string]string{}
	for _, value := range n.partitionValues("latest", 0) {
		latest[value[strings.LastIndex(value, "-"):]] = value
	}
	for key := 1; key <= 20; key++ {
		if got, want := latest[fmt.Sprint("-", key)], fmt.Sprint("value-12-", key); got != want {
			t.Errorf("key %d has the value %q, want %q", key, got, want)
		}
	}
	topic, _ := n.b.meta.Image().Topic(defaultTenant, "latest")
	if got := fmt.Sprint(topic.Config); got != "map[cleanup.policy:compact min.cleanable.dirty.ratio:0.01 segment.bytes:1000]" {
		t.Errorf("latest has the config %s", got)
	}
	offsets := kmsg.NewPtrOffsetFetchRequest()
	offsets.Group, offsets.Topics = "readers", []kmsg.OffsetFetchRequestTopic{{Topic: "plain", Partitions: []int32{0, 1, 2}}}
	for _, p := range n.raw().ask(offsets, 5).(*kmsg.OffsetFetchResponse).Topics[0].Partitions {
		if p.Offset != 80 {
			t.Errorf("the group has committed offset %d of plain-%d, want 80", p.Offset, p.Partition)
		}
	}
	n.finds("found", "level:error AND ms:[90 TO 200]", "0-11", "0-14", "0-8", "1-2") // 0-8 and 1-2 are in sealed chunks
	if _, err := os.Stat(filepath.Join(n.dir, manager.LossesFile)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("false alarm: %v", err)
	}
}

// partitionValues returns the values that a consumer reads from the start of a partition on this node.
func (n *testNode) partitionValues(topic string, partition int32) []string {
	n.t.Helper()
	return n.valuesAfter(topic, partition, n.b.host.Get(manager.Key{Topic: n.topicID(topic), Number: partition}).Replica.Offsets().Start)
}

// valuesAfter returns the values from an offset up to the high watermark.
func (n *testNode) valuesAfter(topic string, partition int32, from int64) (values []string) {
	n.t.Helper()
	c, id := n.raw(), n.topicID(topic)
	for {
		got := c.ask(fetchRequest(topic, id, partition, from), 12).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if got.ErrorCode != 0 {
			n.t.Fatalf("fetch %s-%d at %d: code %d", topic, partition, from, got.ErrorCode)
		}
		if len(got.RecordBatches) == 0 {
			return values
		}
		values = append(values, valuesFrom(n.t, 12, got.RecordBatches, from)...)
		from = endOf(n.t, got.RecordBatches)
	}
}

func unpack(archive, dir string) error {
	f, err := os.Open(archive)
	if err != nil {
		return err
	}
	defer f.Close()
	zipped, err := gzip.NewReader(f)
	if err != nil {
		return err
	}
	for files := tar.NewReader(zipped); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		path := filepath.Join(dir, h.Name)
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o750)
		} else {
			var data []byte
			data, err = io.ReadAll(files)
			if err == nil {
				err = os.WriteFile(path, data, 0o640)
			}
		}
		if err != nil {
			return err
		}
	}
}

// endOf returns the offset after the last of some batches.
func endOf(t *testing.T, batches []byte) (next int64) {
	t.Helper()
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil {
			t.Fatal(err)
		}
		next, batches = b.NextOffset(), rest
	}
	return next
}
