package broker

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// logDir is the directory of the logs on the node's disk.
func (n *virtualNode) logDir() string { return filepath.Join(n.dir, "log") }

// lose permanently deletes the file or directory at path.
func (n *virtualNode) lose(path string) {
	n.c.t.Helper()
	if err := errors.Join(n.disk.RemoveAll(path), n.disk.SyncDir(filepath.Dir(path))); err != nil {
		n.c.t.Fatal(err)
	}
}

// segments are the files of the closed and the active segments of partition 0 of a topic.
func (n *virtualNode) segments(topic string) (names []string) {
	n.c.t.Helper()
	dir := filepath.Join(n.logDir(), topic+"-0")
	entries, err := n.disk.ReadDir(dir)
	if err != nil {
		n.c.t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".log") {
			names = append(names, filepath.Join(dir, e.Name()))
		}
	}
	return names
}

// restore puts a tree of files back as it was on an earlier disk.
func (n *virtualNode) restore(from *memfs.FS, path string) {
	n.c.t.Helper()
	n.lose(path)
	if err := copyTree(from, n.disk, path); err != nil {
		n.c.t.Fatal(err)
	}
}

func copyTree(from, to *memfs.FS, path string) error {
	entries, err := from.ReadDir(path)
	if err != nil {
		return err
	}
	if err := errors.Join(to.MkdirAll(path), to.SyncDir(filepath.Dir(path))); err != nil {
		return err
	}
	for _, e := range entries {
		name := filepath.Join(path, e.Name())
		if e.IsDir() {
			err = copyTree(from, to, name)
		} else if data, readErr := vfs.ReadFile(from, name, 64<<20); readErr != nil {
			err = readErr
		} else {
			err = vfs.WriteFileAtomic(to, name, data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// values reads a node's log of partition 0, segment by segment.
func (n *virtualNode) values(topic string) (values []string) {
	n.c.t.Helper()
	l := n.hosted(topic).Replica.Log()
	for from := l.StartOffset(); from < l.EndOffset(); {
		view, err := l.Read(from, l.EndOffset(), 1<<20, true)
		if err != nil {
			n.c.t.Fatal(err)
		}
		data, err := view.Bytes(nil)
		view.Release()
		for err == nil && len(data) > 0 {
			var b record.Batch
			b, data, err = record.Next(data)
			if err == nil {
				from = b.NextOffset()
				err = errors.Join(b.Check(), b.Each(record.Limits{}, func(r *record.Record) error {
					values = append(values, string(r.Value))
					return nil
				}))
			}
		}
		if err != nil {
			n.c.t.Fatal(err)
		}
	}
	return values
}

// partLost is a way to lose a part of a node's data directory while all nodes are down.
type partLost struct {
	name string
	lose func(n *virtualNode, earlier *memfs.FS)
}

var partsLost = []partLost{
	{"the logs", func(n *virtualNode, _ *memfs.FS) { n.lose(n.logDir()) }},
	{"a partition", func(n *virtualNode, _ *memfs.FS) { n.lose(filepath.Join(n.logDir(), "t-0")) }},
	{"the first segment", func(n *virtualNode, _ *memfs.FS) { n.lose(n.segments("t")[0]) }},
	{"a segment between", func(n *virtualNode, _ *memfs.FS) { n.lose(n.segments("t")[1]) }},
	{"the last segment", func(n *virtualNode, _ *memfs.FS) { n.lose(slices.Max(n.segments("t"))) }},
	{"an older copy of the logs", func(n *virtualNode, earlier *memfs.FS) { n.restore(earlier, n.logDir()) }},
	{"an older copy of a partition", func(n *virtualNode, earlier *memfs.FS) { n.restore(earlier, filepath.Join(n.logDir(), "t-0")) }},
	{"an older copy of all but the metadata log", func(n *virtualNode, earlier *memfs.FS) { n.disk = earlier.CrashKeepAll() }},
}

// TestVirtualPartLost kills a leader and deletes part of its data directory. However soon it is back, it must not be
// treated as complete, and must get the missing records from the others (I16). That holds if all nodes died at once and
// it is still in the ISR, and if the others continued without it. A node that is killed in its first seconds has no
// checkpoint yet.
func TestVirtualPartLost(t *testing.T) {
	for _, lost := range partsLost {
		for _, all := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, all nodes died %v", lost.name, all), func(t *testing.T) { testPartLost(t, lost, all) })
		}
	}
}

func testPartLost(t *testing.T, lost partLost, all bool) {
	virtually(t, func(t *testing.T, c *virtualCluster) {
		victim, written := c.node(1), 0
		write := func(n int) {
			for range n {
				c.mustProduce("t", nil, 10*time.Second, fmt.Sprint(written))
				written++
			}
		}
		write(30)
		time.Sleep(6 * time.Second) // for a checkpoint
		earlier := victim.disk.CrashKeepAll()
		victim.crash()
		victim.start()
		c.settled("t", time.Minute)
		write(30)
		time.Sleep(6 * time.Second)
		dead := c.nodes
		if !all {
			dead = []*virtualNode{victim}
		}
		for _, n := range dead {
			n.crash()
		}
		if !all {
			write(30)
		}
		lost.lose(victim, earlier)
		for _, n := range dead {
			n.launch()
		}
		for _, n := range dead {
			n.await()
		}
		c.settled("t", time.Minute)
		for _, n := range c.nodes {
			if got := n.values("t"); !slices.Equal(got, numbers(written)) {
				t.Errorf("node %d holds %d records %.300v, want %d", n.id, len(got), got, written)
			}
			if list := n.b.host.Lost(); len(list) > 0 {
				t.Errorf("node %d says that records are lost: %+v", n.id, list)
			}
		}
		write(1)
	}, "segment.bytes", "1000")
}

// TestVirtualLostTailIsReportedIfItWasCommitted cuts the last record off the longest log while all nodes are down.
func TestVirtualLostTailIsReportedIfItWasCommitted(t *testing.T) {
	for committed, minISR := range map[bool]string{false: "2", true: "1"} {
		t.Run(fmt.Sprint("committed ", committed), func(t *testing.T) {
			virtually(t, func(t *testing.T, c *virtualCluster) {
				leader := c.node(1)
				write := func(value string) {
					resp, err := c.ask(1, produceRequest(1, "t", 0, testBatch(t, nil, value)), 9, 5*time.Second)
					if err != nil || resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode != 0 {
						t.Fatalf("produce %s: %+v, %v", value, resp, err)
					}
					synctest.Wait()
				}
				write("0")
				c.settled("t", time.Minute)
				if committed {
					c.setReplicas("t", 1, 2)
				}
				c.node(2).crash()
				if committed {
					time.Sleep(10 * time.Second) // until the leader is alone in the ISR
				}
				c.node(3).crash()
				write("1")
				earlier := leader.disk.CrashKeepAll()
				write("2")
				time.Sleep(6 * time.Second) // for a checkpoint
				leader.crash()
				leader.restore(earlier, leader.logDir())
				startAll(leader, c.node(2))
				c.node(3).start()
				time.Sleep(10 * time.Second) // for the election
				if got, lost := leader.values("t"), leader.b.host.Lost(); !slices.Equal(got, numbers(2)) || len(lost) > 0 != committed {
					t.Errorf("the log has %v, and the node reports the losses %+v", got, lost)
				}
			}, "min.insync.replicas", minISR)
		})
	}
}
