package broker

import (
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// startSmallNode runs a node with a memory limit of 32 MiB, so that tests reach its limits quickly.
func startSmallNode(t *testing.T, config map[string]string) *testNode {
	process := budget.OfProcess()
	process.MemoryBytes = 32 << 20
	n := &testNode{
		t: t, dir: t.TempDir(), loose: true, logTo: slog.New(slog.DiscardHandler),
		options: Options{process: process, Config: config},
	}
	n.start()
	return n
}

// fillState creates a lot of state under the names that plausible uses, so that responses are large.
func (n *testNode) fillState() {
	n.createTopic("there", 100, "leader.replication.throttled.replicas", strings.Repeat("0:1,", 5000)+"0:1")
	c, text := n.raw(), strings.Repeat("x", 4000)
	succeed := func(req kmsg.Request, version int16) {
		if codes := errorsIn(c.ask(req, version)); len(codes) > 0 {
			n.t.Fatalf("%T: codes %v", req, codes)
		}
	}
	commit := plausible(n, int16(kmsg.OffsetCommit), 9).(*kmsg.OffsetCommitRequest)
	acls := kmsg.NewPtrCreateACLsRequest()
	commit.Topics[0].Partitions = nil
	for i := range int32(100) {
		commit.Topics[0].Partitions = append(commit.Topics[0].Partitions,
			kmsg.OffsetCommitRequestTopicPartition{Partition: i, LeaderEpoch: -1, Metadata: &text})
		acl := plausible(n, int16(kmsg.CreateACLs), 3).(*kmsg.CreateACLsRequest).Creations[0]
		acl.ResourceName, acl.Principal = fmt.Sprint(i, text), "User:filled"
		acls.Creations = append(acls.Creations, acl)
		c.produce(9, 1, "there", 0, testBatch(n.t, &producer{id: int64(1000 + i)}, text))
	}
	succeed(commit, 9)
	succeed(acls, 3)
	join := plausible(n, int16(kmsg.ConsumerGroupHeartbeat), 1).(*kmsg.ConsumerGroupHeartbeatRequest)
	for i := range 20 {
		join.Group, join.MemberID, join.SubscribedTopicNames = "members", fmt.Sprint(i), []string{"there", text}
		succeed(join, 1)
		succeed(&kmsg.ShareGroupHeartbeatRequest{GroupID: "sharers", MemberID: join.MemberID, SubscribedTopicNames: join.SubscribedTopicNames}, 1)
	}
}

// costly is like plausible, but requests as much state as a request of its size can.
func costly(n *testNode, key, version int16) kmsg.Request {
	req := plausible(n, key, version)
	req.SetVersion(version)
	switch req := req.(type) {
	case *kmsg.FetchRequest:
		req.SessionEpoch, req.MaxBytes = 0, 1<<30
	case *kmsg.OffsetFetchRequest:
		req.Groups = slices.Insert(req.Groups, 0, kmsg.OffsetFetchRequestGroup{Group: "simple", MemberEpoch: -1})
	case *kmsg.DescribeGroupsRequest:
		req.Groups = []string{"members"}
	case *kmsg.ConsumerGroupDescribeRequest:
		req.Groups = []string{"members"}
	case *kmsg.ShareGroupDescribeRequest:
		req.GroupIDs = []string{"sharers"}
	case *kmsg.DescribeShareGroupOffsetsRequest:
		req.Groups = slices.Insert(req.Groups, 0, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: "queue"})
	case *kmsg.DeleteACLsRequest:
		req.Filters[0].Principal = new("User:filled")
	case *kmsg.CreateTopicsRequest:
		req.ValidateOnly, req.Topics[0].NumPartitions = true, 100
	}
	if timeout := reflect.ValueOf(req).Elem().FieldByName("TimeoutMillis"); timeout.IsValid() {
		timeout.SetInt(200)
	}
	return req
}

// eachList calls visit with the name and the value of every list in v, nested ones in first elements included. It
// gives empty lists an element.
func eachList(v reflect.Value, path string, visit func(path string, list reflect.Value)) {
	for field, value := range v.Fields() {
		if value.Kind() != reflect.Slice || value.Type().Elem().Kind() == reflect.Uint8 {
			continue
		}
		if value.Len() == 0 {
			value.Set(reflect.MakeSlice(value.Type(), 1, 1))
			defer value.SetZero()
		}
		visit(path+field.Name, value)
		if first := value.Index(0); first.Kind() == reflect.Struct {
			eachList(first, path+field.Name+".", visit)
		}
	}
}

// rename changes the strings and the partition number of an element, but not of its nested lists.
func rename(v reflect.Value, change func(string) string, partition int) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(change(v.String()))
	case reflect.Pointer:
		if name, ok := v.Interface().(*string); ok && name != nil {
			v.Set(reflect.ValueOf(new(change(*name))))
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.Name == "Partition" {
				value.SetInt(int64(partition))
			} else if field.IsExported() && value.Kind() != reflect.Struct {
				rename(value, change, partition)
			}
		}
	}
}

// longName takes four bytes for each of its own when it is quoted.
var longName = strings.Repeat("\x01", 32_000)

// worstShapes define how the i-th element of a list is derived from its first, and the initial number of elements.
var worstShapes = []struct {
	name   string
	most   int
	change func(element reflect.Value, i int)
}{
	{"repeated", 1 << 15, func(reflect.Value, int) {}},
	{"distinct", 1 << 15, func(v reflect.Value, i int) { rename(v, func(s string) string { return fmt.Sprint(s, "?", i) }, i) }},
	{"longest", 1 << 5, func(v reflect.Value, i int) { rename(v, func(string) string { return fmt.Sprint(i, longName) }, i) }},
}

func frameOf(req kmsg.Request) []byte { return new(kmsg.RequestFormatter).AppendRequest(nil, req, 1) }

// frameWith returns the frame of req while one of its lists has n elements.
func frameWith(req kmsg.Request, list reflect.Value, n int, change func(reflect.Value, int)) []byte {
	was, long := list.Slice(0, list.Len()), reflect.MakeSlice(list.Type(), n, n)
	for i := range n {
		long.Index(i).Set(was.Index(0))
		change(long.Index(i), i)
	}
	list.Set(long)
	defer list.Set(was)
	return frameOf(req)
}

func liveHeap() int64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

// peakOf sends a frame and drops the response. It returns the most heap that a collection found alive meanwhile,
// beyond what was there before, and whether the node had memory for the request.
func (n *testNode) peakOf(frame []byte) (peak int64, served bool) {
	c, rejections := n.raw(), n.rejections("memory")
	defer c.conn.Close()
	runtime.GC()
	before := liveHeap()
	defer debug.SetGCPercent(debug.SetGCPercent(int(max(100*(2<<20)/before, 1)))) // a collection every 2 MiB
	done := make(chan error, 1)
	go func() {
		var size [4]byte
		_ = c.conn.SetDeadline(time.Now().Add(time.Minute))
		_, err := c.conn.Write(frame)
		if err == nil {
			_, err = io.ReadFull(c.conn, size[:])
		}
		if err == nil {
			_, err = io.CopyN(io.Discard, c.conn, int64(binary.BigEndian.Uint32(size[:])))
		}
		done <- err
	}()
	for {
		select {
		case err := <-done:
			peak = max(peak, liveHeap()) - before
			runtime.KeepAlive(frame)
			return peak, err == nil && n.rejections("memory") == rejections
		case <-time.After(time.Millisecond):
			peak = max(peak, liveHeap())
		}
	}
}

// rejections reads the counter of one budget.
func (n *testNode) rejections(resource string) float64 {
	families, err := n.b.options.Registry.Gather()
	if err != nil {
		n.t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "chronik_budget_rejections_total" && m.GetLabel()[0].GetValue() == resource {
				return m.GetCounter().GetValue()
			}
		}
	}
	n.t.Fatalf("no budget %s", resource)
	return 0
}

// TestWorstRequestsStayWithinTheBudget stretches every list of every API, and halves it until the node serves the
// request. No request, served or not, may take more than the tenant's share of memory and its buffer. The share counts
// twice, because a collection treats memory that was allocated while it ran as live.
func TestWorstRequestsStayWithinTheBudget(t *testing.T) {
	n := startSmallNode(t, map[string]string{
		"group.initial.rebalance.delay.ms": "0", "auto.create.topics.enable": "false", "log.flush.mode": "os",
		"group.consumer.session.timeout.ms": "600000", "group.consumer.max.session.timeout.ms": "600000",
	})
	n.fillState()
	check := func(what string, frame []byte) (served bool) {
		peak, served := n.peakOf(frame)
		if limit := 2*n.b.budget.Memory.Largest() + 3*int64(len(frame)); peak > limit {
			t.Errorf("%s: a request of %d bytes took %d, the limit is %d", what, len(frame), peak, limit)
		}
		return served
	}
	for _, api := range n.ranges() {
		versions := []int16{api.Max}
		if key := kmsg.Key(api.Key); key == kmsg.Fetch || key == kmsg.Produce || key == kmsg.OffsetFetch {
			versions = append(versions, 2) // which takes another path
		}
		for _, version := range versions {
			name, req := fmt.Sprintf("%s v%d", kmsg.NameForKey(api.Key), version), costly(n, api.Key, version)
			if !check(name, frameOf(req)) {
				t.Errorf("%s: an ordinary request is not served", name)
			}
			eachList(reflect.ValueOf(req).Elem(), "", func(path string, list reflect.Value) {
				if len(frameWith(req, list, 2, worstShapes[0].change)) == len(frameWith(req, list, 3, worstShapes[0].change)) {
					return // this version does not have the list
				}
				for _, shape := range worstShapes {
					size := shape.most
					for size > 0 && !check(fmt.Sprint(name, ", ", size, " ", shape.name, " ", path), frameWith(req, list, size, shape.change)) {
						size /= 2
					}
				}
			})
			rename(reflect.ValueOf(req).Elem(), func(string) string { return longName }, 0)
			check(name+", longest strings", frameOf(req))
		}
	}
	until(t, "requests still hold memory", func() bool { return n.b.budget.Memory.Used() == 0 })
}

func TestARepeatedNameIsServedUntilItCannotFit(t *testing.T) {
	n := startSmallNode(t, nil)
	n.fillState()
	for repeats, want := range map[int]int16{2: 0, 2000: kerr.PolicyViolation.Code} {
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Groups = slices.Repeat([]kmsg.OffsetFetchRequestGroup{{Group: "simple", MemberEpoch: -1}}, repeats)
		groups := n.raw().ask(req, 9).(*kmsg.OffsetFetchResponse).Groups
		if last := groups[len(groups)-1]; len(groups) != repeats || last.ErrorCode != want || want == 0 && len(last.Topics) != 1 {
			t.Errorf("%d times: %d groups, the last with code %d and %d topics", repeats, len(groups), last.ErrorCode, len(last.Topics))
		}
	}
}
