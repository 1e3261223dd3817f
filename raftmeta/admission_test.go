package raftmeta

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

func TestEveryCommandHasABound(t *testing.T) {
	for k := range math.MaxUint8 {
		if cmd := newCommand(kind(k)); cmd != nil {
			if _, err := NewImage().growthOf(cmd); err != nil { // it panics at a command without a case
				t.Errorf("%T: %v", cmd, err)
			}
		}
	}
}

// exempt is what a command may add without admission; growthOf gives the reasons.
func exempt(cmd Command) (u usage) {
	switch x := cmd.(type) {
	case *Reassign:
		u[partitionReplicas] = int64(len(x.Replicas))
	case *SetConfig:
		if x.Type == BrokerResource {
			u[configBytes] = math.MaxInt32
		}
	case *AlterConsumerGroup:
		for i := range x.Put {
			u[memberBytes] += x.Put[i].weight(StatePart)
		}
	}
	return u
}

func TestGrowthBoundsWhatACommandAdds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		im := drawLog(t, NewImage(), func(index uint64, cmd Command, im *Image) *Image {
			g, _ := im.growthOf(cmd)
			next, _, _ := Apply(im, index, 7, cmd)
			for r, added := range next.usage.minus(im.usage).minus(exempt(cmd)) {
				if resource(r) != heapOnly && added > max(g.usage[r], 0) {
					t.Fatalf("%T added %d %s, growthOf says %d", cmd, added, resourceInfo[r].unit, g.usage[r])
				}
			}
			return next
		})
		// Loading a snapshot only adds, so this finds what a change or a removal has counted wrongly.
		back := snapshotAndBack(t, im)
		if !maps.Equal(*back.assigned, *im.assigned) {
			t.Fatalf("brokers are assigned %v, counted afresh %v", im.assigned, back.assigned)
		}
		if back.usage != im.usage || back.usageOf("acme") != im.usageOf("acme") {
			t.Fatalf("usage is %v, counted afresh %v", im.usage, back.usage)
		}
	})
}

// filler creates the ith of any number of objects for a tenant with the given topic.
type filler struct {
	resource resource
	command  func(tenant string, topic uuid.ID, i int) Command
}

func numberedID(tenant string, i int) (id uuid.ID) {
	copy(id[:], fmt.Sprint(i, tenant))
	return id
}

var fillers = map[string]filler{
	"topics": {partitionReplicas, func(tenant string, _ uuid.ID, i int) Command {
		return &CreateTopic{
			ID: numberedID(tenant, i), Tenant: tenant, Name: fmt.Sprint("t", i), Assignments: [][]int32{{1}},
		}
	}},
	"offsets": {groupBytes, func(tenant string, topic uuid.ID, i int) Command {
		commit := commitOf(fmt.Sprint("group-", i), topic, 1)
		commit.Tenant = tenant
		return commit
	}},
	"consumers": {memberBytes, func(tenant string, _ uuid.ID, i int) Command {
		member := Consumer{ID: fmt.Sprint("member-", i), ConsumerProfile: ConsumerProfile{Topics: []string{"orders"}}}
		return &AlterConsumerGroup{
			CoordEpoch: firstOwner, Tenant: tenant, ID: "wide", Revision: uint64(i), Put: []ConsumerChange{{AllParts, member}},
		}
	}},
	"classic members": {memberBytes, func(tenant string, _ uuid.ID, i int) Command {
		members := slices.Repeat([]GroupMember{{ID: "m", Protocols: []GroupProtocol{{"range", make([]byte, 100)}}}}, 10)
		return &PutGroup{firstOwner, Group{Tenant: tenant, ID: fmt.Sprint("classic-", i), Members: members}}
	}},
	"transactional ids": {txnIDBytes, func(tenant string, _ uuid.ID, i int) Command {
		return &InitTxn{TxnRequest: TxnRequest{CoordEpoch: firstOwner, Tenant: tenant, ID: fmt.Sprint("txn-", i)}}
	}},
	"group configs": {configBytes, func(tenant string, _ uuid.ID, i int) Command {
		change := ConfigChange{Ops: []ConfigOp{{Key: "consumer.session.timeout.ms", Value: "50000"}}}
		return &SetConfig{Type: GroupResource, Tenant: tenant, Name: fmt.Sprint("g", i), Change: change}
	}},
	"users": {securityBytes, func(tenant string, _ uuid.ID, i int) Command {
		put := []Credential{exampleCredential(ScramSHA512, 1), exampleCredential(ScramSHA256, 2)}
		return &AlterUser{Tenant: tenant, Name: fmt.Sprint("u", i), Put: put, DecoyKey: DecoyKey{7}}
	}},
	"tokens": {securityBytes, func(tenant string, _ uuid.ID, i int) Command {
		token := exampleToken(fmt.Sprint("id", i))
		token.Tenant = tenant
		return &PutToken{Token: token}
	}},
	"ACLs": {securityBytes, func(tenant string, _ uuid.ID, i int) Command {
		return &AlterACLs{Add: []ACL{{Tenant: tenant, Principal: fmt.Sprint("User:", i), Host: "*", Name: "t"}}}
	}},
	"quotas": {securityBytes, func(tenant string, _ uuid.ID, i int) Command {
		entity := QuotaEntity{Tenant: tenant, User: QuotaName{true, fmt.Sprint("u", i)}}
		return &AlterQuotas{[]Quota{{entity, []QuotaLimit{{ProducerByteRate, 1}}}}}
	}},
}

func TestWeightsCoverTheHeap(t *testing.T) {
	heap := func() int64 {
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for name, f := range fillers {
		im, before := worldForFuzzing(), heap()
		for i := range 3000 {
			encoded, _ := appendCommand(nil, f.command("", testID(1), i))
			decoded, _ := decodeCommand(encoded) // which shares no memory with the others
			im = applyAll(t, im, decoded)
		}
		taken, weight := heap()-before, im.usage[partitionReplicas]*bytesPerReplica+im.usage.heapBytes()
		t.Logf("%s: %d bytes of heap, weight %d", name, taken, weight)
		if taken > weight {
			t.Errorf("%s take more heap than they weigh", name)
		}
		var snapshot strings.Builder
		if err := writeSnapshot(&snapshot, im); err != nil || int64(snapshot.Len()) > im.usage.sizeBound() {
			t.Errorf("%s take %d bytes of a snapshot, and their bound is %d (error: %v)", name, snapshot.Len(), im.usage.sizeBound(), err)
		}
	}
}

// openSmall opens a node with this much scalable memory, two tenants, and a topic for each.
func openSmall(t *testing.T, dir string, memory int64) *Node {
	return openWithTenants(t, aloneOptions(t, dir), memory)
}

func openWithTenants(t *testing.T, o Options, memory int64) *Node {
	o.Budget = budget.New(budget.Options{Process: budget.Process{MemoryBytes: memory / 3 * 4}})
	n := openReady(t, o)
	if n.Image().TopicCount() > 0 {
		return n
	}
	mustPropose(t, n, &InitCluster{testID(200)})
	b := mustPropose(t, n, &RegisterBroker{ID: 1, Incarnation: testID(100), Levels: SupportedLevels})
	mustPropose(t, n, &ActivateBroker{1, b.BrokerEpoch})
	mustPropose(t, n, &RaiseFeatureLevel{Level: newestLevel})
	for _, tenant := range []string{"greedy", "other"} {
		mustPropose(t, n, &PutTenant{Tenant{Name: tenant}})
		mustPropose(t, n, &CreateTopic{ID: numberedID(tenant, -1), Tenant: tenant, Name: "t", Assignments: [][]int32{{1}}})
	}
	return n
}

func TestATenantAtItsLimitLeavesRoomForAnother(t *testing.T) {
	const memory = 1 << 20
	for name, f := range fillers {
		t.Run(name, func(t *testing.T) {
			n := openSmall(t, t.TempDir(), memory)
			var err error
			for i := 0; err == nil && i < 1000; i++ {
				_, err = n.Propose(testContext(t), f.command("greedy", numberedID("greedy", -1), i))
			}
			if !errors.Is(err, ErrLimitExceeded) || !strings.Contains(err.Error(), resourceInfo[f.resource].unit) {
				t.Fatalf("the last command: %v", err)
			}
			if used, limit := n.Image().usage[f.resource], n.Image().limitsOf(memory)[f.resource]; used > limit || used < limit/2 {
				t.Errorf("%d of %d are in use", used, limit)
			}
			mustPropose(t, n, f.command("other", numberedID("other", -1), 0))
		})
	}
}

func TestConcurrentProposalsShareTheRoom(t *testing.T) {
	n := openSmall(t, t.TempDir(), 100*bytesPerReplica)
	var proposers sync.WaitGroup
	for i := range 200 {
		proposers.Go(func() { _, _ = n.Propose(testContext(t), fillers["topics"].command("greedy", uuid.ID{}, i)) })
	}
	proposers.Wait()
	if used := n.Image().usageOf("greedy")[partitionReplicas]; used > 75 || len(n.proposals.admission.pending) > 0 {
		t.Errorf("%d replicas exist, the share is 75; pending: %v", used, n.proposals.admission.pending)
	}
}

func TestMetadataOverItsLimitIsServedAndCanBeDeleted(t *testing.T) {
	dir, topic := t.TempDir(), numberedID("greedy", -1)
	commit := func(i int) Command { return fillers["offsets"].command("greedy", topic, i) }
	n := openSmall(t, dir, 1<<30)
	for i := range 100 {
		mustPropose(t, n, commit(i))
	}
	acls := make([]ACL, 200) // too many bytes for one command
	for i := range acls {
		acls[i] = ACL{Tenant: "greedy", Principal: fmt.Sprint("User:", i), Name: strings.Repeat("n", maxName)}
		mustPropose(t, n, &AlterACLs{Add: acls[i : i+1]})
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n = openSmall(t, dir, 1<<20)
	if _, err := n.Propose(testContext(t), commit(100)); !errors.Is(err, ErrLimitExceeded) {
		t.Errorf("a new group: %v", err)
	}
	mustPropose(t, n, commit(0))
	mustPropose(t, n, fillers["offsets"].command("other", numberedID("other", -1), 0))
	mustPropose(t, n, &AlterACLs{Remove: acls})
	mustPropose(t, n, &DeleteTopic{topic})
	for i := range 100 {
		mustPropose(t, n, &DeleteGroup{CoordEpoch: firstOwner, Tenant: "greedy", ID: fmt.Sprint("group-", i)})
	}
	if left := n.Image().usageOf("greedy"); left != tombstoneUsage {
		t.Errorf("after deleting everything, the tenant uses %v", left)
	}
}

func TestOneGroupStaysReadableForEarlierReleases(t *testing.T) {
	profile := ConsumerProfile{Protocols: []GroupProtocol{{"range", make([]byte, maxBlob)}}}
	im := worldForFuzzing()
	for i := range 256 {
		join := &AlterConsumerGroup{CoordEpoch: firstOwner, ID: "wide", Revision: uint64(i)}
		join.Put = []ConsumerChange{{AllParts, Consumer{ID: fmt.Sprint(i), ConsumerProfile: profile}}}
		if _, err := im.growthOf(join); errors.Is(err, ErrLimitExceeded) {
			return
		}
		im = applyAll(t, im, join)
	}
	t.Error("a group of 256 MiB was admitted")
}

func TestAFullTableOfQuotasCanShrinkAtTheNewLevel(t *testing.T) {
	quota := exampleQuota(1e6)
	im := applyAll(t, worldForFuzzing(), &PutTenant{exampleTenant()}, &AlterQuotas{[]Quota{quota}})
	im.usage[quotaCount] = maxQuotas
	for i := range quota.Limits {
		quota.Limits[i].Value = 0
	}
	// Below that level, the result must be the same as in earlier releases.
	for level, want := range map[uint16]error{TransactionLevel: ErrTooManyQuotas, ComparisonLevel: nil} {
		im.featureLevel = level
		if err := rejection(t, im, &AlterQuotas{[]Quota{quota}}); err != want {
			t.Errorf("a removal at level %d: %v, want %v", level, err, want)
		}
	}
}
