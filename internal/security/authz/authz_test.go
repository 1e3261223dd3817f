package authz

import (
	"fmt"
	"log/slog"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
)

// world is a Judge over metadata with the tenants acme and other.
type world struct {
	*Judge
	t   *testing.T
	img *raftmeta.Image
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, img: raftmeta.NewImage()}
	w.Judge = New(Options{
		Image: func() *raftmeta.Image { return w.img }, Settings: liveconfig.New(1, nil),
		Now: time.Now, Logger: slog.New(slog.DiscardHandler),
	})
	w.apply(&raftmeta.PutTenant{Tenant: raftmeta.Tenant{Name: "acme"}})
	w.apply(&raftmeta.PutTenant{Tenant: raftmeta.Tenant{Name: "other"}})
	return w
}

func (w *world) apply(cmd raftmeta.Command) {
	var err error
	w.img, _, err = raftmeta.Apply(w.img, w.img.Index()+1, 1, cmd)
	if err != nil {
		w.t.Fatal(err)
	}
}

func readACL(tenant, principal, host, topic string, permission byte) raftmeta.ACL {
	return raftmeta.ACL{
		Tenant: tenant, Principal: principal, Host: host, Resource: byte(acl.Topic), Pattern: Literal, Name: topic,
		Operation: byte(acl.Read), Permission: permission,
	}
}

func TestEveryChangeOfAnACLTakesEffect(t *testing.T) {
	w, memo := newWorld(t), new(Memo)
	alice := Caller{Tenant: "acme", Principal: "User:alice", Address: netip.MustParseAddr("192.0.2.1")}
	allow := readACL("acme", Everybody, "*", "t", Allow)
	for i, step := range []struct {
		change raftmeta.AlterACLs
		may    bool
	}{
		{raftmeta.AlterACLs{Add: []raftmeta.ACL{readACL("other", Everybody, "*", "t", Allow)}}, false},
		{raftmeta.AlterACLs{Add: []raftmeta.ACL{allow}}, true},
		{raftmeta.AlterACLs{Remove: []raftmeta.ACL{allow}}, false},
		{raftmeta.AlterACLs{Add: []raftmeta.ACL{readACL("acme", "User:alice", "192.0.2.1", "t", Allow)}}, true},
		{raftmeta.AlterACLs{Add: []raftmeta.ACL{readACL("acme", Everybody, "192.0.2.2", "t", Deny)}}, true},
		{raftmeta.AlterACLs{Add: []raftmeta.ACL{readACL("acme", Everybody, "::ffff:192.0.2.1", "t", Deny)}}, false},
	} {
		w.apply(&step.change)
		for _, m := range []*Memo{memo, memo, nil} {
			if may := w.Recall(alice, m).Has(acl.Read, acl.Topic, "t"); may != step.may {
				t.Fatalf("after step %d alice may read: %v", i, may)
			}
		}
	}
}

func TestAChangeInOneTenantCostsAnotherNothing(t *testing.T) {
	w, alice := newWorld(t), Caller{Tenant: "acme", Principal: "User:alice"}
	w.apply(&raftmeta.AlterACLs{Add: []raftmeta.ACL{readACL("acme", Everybody, "*", "t", Allow)}})
	before := w.Of(alice).access
	w.apply(&raftmeta.AlterACLs{Add: []raftmeta.ACL{readACL("other", Everybody, "*", "t", Allow)}})
	w.Of(Caller{Tenant: "other", Principal: "User:bob"})
	if w.Of(alice).access != before {
		t.Error("the ACLs of acme were compiled again")
	}
}

func TestMemoryDoesNotGrowWithCallersTimesACLs(t *testing.T) {
	heap := func() int64 {
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	w, memos := newWorld(t), make([]Memo, 200)
	var acls []raftmeta.ACL
	replace := func(generation int) {
		change := &raftmeta.AlterACLs{Remove: acls}
		for i := range 2000 {
			change.Add = append(change.Add, readACL("acme", Everybody, "*", fmt.Sprint(generation, "-", i), Allow))
		}
		w.apply(change)
		acls = change.Add
	}
	replace(0)
	before := heap()
	for i := range memos {
		if i%10 == 0 && i <= 150 { // connections that went idle must not keep the ACLs of their time
			replace(i + 1)
		}
		if !w.Recall(Caller{Tenant: "acme", Principal: fmt.Sprint("User:", i)}, &memos[i]).Has(acl.Read, acl.Topic, acls[0].Name) {
			t.Fatal("an ACL for all users does not count")
		}
	}
	if grown := heap() - before; grown > 1<<20 {
		t.Errorf("200 callers and 2,000 ACLs take %d bytes", grown)
	}
	runtime.KeepAlive(memos)
	runtime.KeepAlive(w)
}
