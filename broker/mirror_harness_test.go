package broker

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/service/mirror"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// mirrorSite is a source called old, and a cluster that can mirror it.
type mirrorSite struct {
	t       *testing.T
	sources string
	source  *testNode
	nodes   []*testNode
	*testNode
}

func newMirrorSite(t *testing.T, nodes int, change ...func(*Options)) *mirrorSite {
	t.Helper()
	return newMirrorSiteOf(t, startNode(t, map[string]string{"log.retention.ms": "-1"}), nodes, change...)
}

func newMirrorSiteOf(t *testing.T, source *testNode, nodes int, change ...func(*Options)) *mirrorSite {
	t.Helper()
	s := &mirrorSite{t: t, sources: t.TempDir(), source: source}
	s.point(s.source.addr)
	s.nodes = startCluster(t, nodes, map[string]string{
		"mirror.sync.interval.ms": "200", "mirror.promote.quiet.ms": "200", "log.retention.check.interval.ms": "200",
	}, append(change, func(o *Options) { o.MirrorSources = s.sources })...)
	s.testNode = s.nodes[0]
	return s
}

func (s *mirrorSite) writeFile(name, text string) {
	s.t.Helper()
	if err := vfs.WriteFileAtomic(vfs.OS{}, filepath.Join(s.sources, name), []byte(text)); err != nil {
		s.t.Fatal(err)
	}
}

// point makes the source's file name an address.
func (s *mirrorSite) point(address string, lines ...string) {
	s.writeFile("old.yaml", "bootstrap-server: "+address+"\n"+strings.Join(lines, "\n"))
}

func (s *mirrorSite) limitRate(bytesPerSecond string) {
	s.propose(&raftmeta.SetConfig{Type: raftmeta.BrokerResource, Change: raftmeta.ConfigChange{
		Ops: []raftmeta.ConfigOp{{Key: "mirror.max.bytes.per.second", Value: bytesPerSecond}},
	}})
	s.b.host.CatchUp()
}

func (s *mirrorSite) setState(topic, key, value string) {
	s.propose(&raftmeta.SetTopicConfig{ID: s.topicID(topic), Change: raftmeta.ConfigChange{Ops: []raftmeta.ConfigOp{{Key: key, Value: value}}}})
}

// outage runs change while the mirror of a topic has no connection to its source.
func (s *mirrorSite) outage(topic string, change func()) {
	s.t.Helper()
	s.writeFile("old.yaml", "")
	s.awaitState(topic, mirror.SourceFile)
	change()
	s.point(s.source.addr)
}

// command posts to a route under /v1/mirrors, and checks its status and a part of its response.
func (s *mirrorSite) command(path, fields string, status int, part string) {
	s.t.Helper()
	w := s.askWeb(http.MethodPost, "/v1/mirrors"+path, `{"source":"old",`+fields+`}`)
	var compact bytes.Buffer
	testutil.Must(s.t, json.Compact(&compact, w.Body.Bytes()))
	if w.Code != status || !strings.Contains(w.Body.String()+compact.String(), part) {
		s.t.Fatalf("%s %s: %d %s, want %d with %s", path, fields, w.Code, w.Body, status, part)
	}
}

func (s *mirrorSite) add(fields string) {
	s.t.Helper()
	s.command("", fields, http.StatusOK, `"added"`)
}

// status describes a topic, whose name may begin with a tenant and a slash.
func (s *mirrorSite) status(topic string) mirror.Topic {
	s.t.Helper()
	tenant, name := filepath.Split(topic)
	var status mirror.Status
	w := s.askWeb(http.MethodGet, "/v1/mirrors?tenant="+strings.TrimSuffix(tenant, "/")+"&topics="+name, "")
	if err := json.Unmarshal(w.Body.Bytes(), &status); err != nil || len(status.Topics) != 1 {
		s.t.Fatalf("status of %s: %d %s", topic, w.Code, w.Body)
	}
	return status.Topics[0]
}

func (s *mirrorSite) awaitState(topic string, want mirror.State) {
	s.t.Helper()
	until(s.t, fmt.Sprintf("%s is not in state %s", topic, want), func() bool { return s.status(topic).State == want })
}

// awaitCopy waits until partition 0 has the source's high watermark.
func (s *mirrorSite) awaitCopy(topic string) {
	s.t.Helper()
	want := s.source.replicaOf(filepath.Base(topic)).Offsets().HighWatermark
	until(s.t, topic+" does not catch up", func() bool {
		p := s.status(topic).Partitions[0]
		return p.State == mirror.Copying && p.HighWatermark == want
	})
}

func (n *testNode) replicaOf(topic string) *partition.Replica {
	n.t.Helper()
	n.b.host.CatchUp()
	return n.b.host.Get(manager.Key{Topic: n.topicID(topic)}).Replica
}

func (n *testNode) write(topic string, values ...string) {
	n.t.Helper()
	if r := n.raw().produce(9, -1, topic, 0, testBatch(n.t, nil, values...)); r.ErrorCode != 0 {
		n.t.Fatalf("produce to %s: %+v", topic, r)
	}
}

func (n *testNode) deleteBefore(topic string, offset int64) int16 {
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}}}
	return n.raw().ask(req, 2).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].ErrorCode
}

// expectCommitted waits until a read_committed consumer of partition 0 gets these records, as OFFSET:VALUE.
func (n *testNode) expectCommitted(topic string, want ...string) {
	n.t.Helper()
	var got []string
	defer func() {
		if !slices.Equal(got, want) {
			n.t.Logf("%s has %v", topic, got)
		}
	}()
	until(n.t, fmt.Sprint(topic, " lacks ", want), func() bool {
		got = committedRecords(n.replicaOf(topic))
		return slices.Equal(got, want)
	})
}

func committedRecords(r *partition.Replica) (records []string) {
	for offsets, from := r.Offsets(), r.Offsets().Start; from < offsets.LastStable; {
		view, err := r.Log().ReadCommitted(from, offsets.LastStable, 1)
		if err != nil {
			return nil
		}
		data, _ := view.Bytes(nil)
		view.Release()
		if len(data) == 0 {
			break
		}
		if b := record.Batch(data); !b.IsControl() && !log.SetOf(view.Aborted()).Has(b) {
			_ = b.Each(record.Limits{}, func(r *record.Record) error { // a batch that fails is missing in the result
				if r.Offset >= from {
					records = append(records, fmt.Sprint(r.Offset, ":", string(r.Value)))
				}
				return nil
			})
		}
		from = record.Batch(data).NextOffset()
	}
	return records
}

// faultyDisk can look full, and can block the syncs of segments.
type faultyDisk struct {
	vfs.OS
	full    atomic.Bool
	stalled sync.RWMutex
}

func (d *faultyDisk) Usage(name string) (vfs.Usage, error) {
	usage, err := d.OS.Usage(name)
	if d.full.Load() {
		usage.Free = 1 << 20
	}
	return usage, err
}

func (d *faultyDisk) OpenFile(name string, flag int) (vfs.File, error) {
	f, err := d.OS.OpenFile(name, flag)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return stallingFile{f, d}, nil
}

type stallingFile struct {
	vfs.File
	disk *faultyDisk
}

func (f stallingFile) Sync() error {
	f.disk.stalled.RLock()
	defer f.disk.stalled.RUnlock()
	return f.File.Sync()
}

// textOfFiles concatenates the regular files below directories.
func textOfFiles(t *testing.T, dirs ...string) string {
	var all strings.Builder
	for _, dir := range dirs {
		err := filepath.WalkDir(dir, func(path string, entry os.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() {
				return err
			}
			f, err := os.Open(path)
			if err != nil {
				return err
			}
			defer f.Close()
			_, err = io.Copy(&all, f)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all.String()
}
