package cluster

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

// rackedGroup is a Raft group whose leader is its first member.
type rackedGroup struct {
	t       *rapid.T
	members []raftmeta.Member
	racks   map[int32]string
	down    map[string]bool
	policy  *voterPolicy
	now     time.Time
}

// run applies the policy once a second, and returns the number of changes.
func (g *rackedGroup) run(seconds int) (changes int) {
	for range seconds {
		g.now = g.now.Add(time.Second)
		well := map[string]bool{}
		for _, m := range g.members {
			well[m.ID] = !g.down[m.ID]
		}
		g.policy.observe(slices.Clone(g.members), well, g.now)
		change, due := g.policy.next()
		if !due {
			continue
		}
		changes++
		hadQuorum := safeWithout(g.members, well, "")
		at := slices.IndexFunc(g.members, func(m raftmeta.Member) bool { return m.Server == change.server })
		g.members[at].Voter = change.act == promote
		if change.act == remove {
			g.members = slices.Delete(g.members, at, at+1)
		}
		if at == 0 || hadQuorum && !safeWithout(g.members, well, "") {
			g.t.Fatalf("%+v costs the group its leader or its quorum: %v", change, g.members)
		}
	}
	return changes
}

// elect makes a voter that is up the leader, with a new policy.
func (g *rackedGroup) elect(at int) {
	if g.members[at].Voter && !g.down[g.members[at].ID] {
		g.members[0], g.members[at] = g.members[at], g.members[0]
		g.policy = newVoterPolicy(g.members[0].ID, 5, 10*time.Second)
		g.policy.racks = g.racks
		g.policy.registered = func(broker int32) bool { return g.racks[broker] != "" }
	}
}

// check compares the voters with what the racks allow.
func (g *rackedGroup) check() {
	nodes, votes, voters := map[string]int{}, map[string]int{}, 0
	for _, m := range g.members {
		rack := g.racks[brokerOf(m.ID)]
		nodes[rack]++
		if m.Voter {
			votes[rack]++
			voters++
		}
	}
	want, room := odd(min(5, len(g.members))), 0
	for _, n := range nodes {
		room += min(n, 2)
	}
	if len(nodes) >= 3 && room < 5 {
		want = 3
	}
	most := slices.Max(slices.Collect(maps.Values(votes)))
	if voters != want || len(votes) != min(len(nodes), voters) || len(nodes) >= 3 && 2*most > voters {
		g.t.Fatalf("nodes by rack %v have the votes %v, want %d in all", nodes, votes, want)
	}
}

// TestVotersFollowRacks covers joins, removals, replacements, rack changes and new leaders, at any pace.
func TestVotersFollowRacks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		anyRack := rapid.SampledFrom([]string{"a", "a", "b", "c", "d"})
		g := &rackedGroup{t: t, racks: map[int32]string{1: "a"}, down: map[string]bool{}}
		g.members = []raftmeta.Member{{Server: raftmeta.Server{ID: ServerID(1, uuid.ID{1})}, Voter: true}}
		g.elect(0)
		for step := range int32(rapid.IntRange(1, 25).Draw(t, "steps")) {
			join := func(node int32) {
				g.racks[node] = anyRack.Draw(t, "rack")
				g.members = append(g.members, raftmeta.Member{Server: raftmeta.Server{ID: ServerID(node, uuid.ID{2, byte(step)})}})
			}
			at := rapid.IntRange(0, len(g.members)-1).Draw(t, "server")
			m := g.members[at]
			mayLose := at > 0 && !slices.ContainsFunc(g.members, func(m raftmeta.Member) bool { return g.down[m.ID] })
			switch event := rapid.SampledFrom([]string{"join", "join", "remove", "replace", "move", "elect"}).Draw(t, "event"); {
			case event == "join":
				join(step + 2)
			case event == "elect":
				g.elect(at)
			case event == "move" && !g.down[m.ID]:
				g.racks[brokerOf(m.ID)] = anyRack.Draw(t, "rack")
			case event == "remove" && mayLose:
				g.down[m.ID] = true
				delete(g.racks, brokerOf(m.ID))
			case event == "replace" && mayLose:
				g.down[m.ID] = true
				join(brokerOf(m.ID))
			}
			seconds := rapid.SampledFrom([]int{0, 1, 2, 12, 60}).Draw(t, "seconds")
			g.run(seconds)
			if seconds == 60 {
				g.check()
			}
		}
		g.run(60)
		g.check()
		if g.run(15) > 0 {
			t.Fatal("the voters do not come to rest")
		}
	})
}

func TestVotesNameCriticalRacks(t *testing.T) {
	for _, c := range []struct {
		group, racks string
		want         string // the voters wanted, and the critical racks
	}{
		{"1v+ 2v+ 3v+", "aaa", "3 []"},
		{"1v+ 2v+ 3v+", "aab", "3 [a]"},
		{"1v+ 2v+ 3v+", "abc", "3 []"},
		{"1v+ 2v+ 3v+ 4v+", "abca", "3 [a]"},
		{"1v+ 2v+ 3v+ 4v+ 5v+", "abcab", "5 []"},
		{"1v+ 2v+ 3v+ 4n+ 5n+", "abcaa", "3 []"},
	} {
		im := raftmeta.NewImage()
		for i, rack := range c.racks {
			var err error
			im, _, err = raftmeta.Apply(im, im.Index()+1, 1, &raftmeta.RegisterBroker{
				ID: int32(i + 1), Incarnation: uuid.ID{byte(i + 1)}, Rack: string(rack), Levels: raftmeta.SupportedLevels,
			})
			testutil.Must(t, err)
		}
		v := votesOf(parseElectorate(c.group).members, im, 5)
		if got := fmt.Sprint(v.Wanted, v.CriticalRacks); got != c.want {
			t.Errorf("%s in %s: %s, want %s", c.group, c.racks, got, c.want)
		}
	}
}

func TestQuorumSurvivesTheRackThatHeldIt(t *testing.T) {
	var places []*place
	for i, rack := range "aabc" {
		places = append(places, newPlace(t, int32(i+1)))
		places[i].rack = string(rack)
	}
	hosts := startAll(t, 3, places[:3]...)
	activate(t, hosts...)
	last, err := places[3].open(1, hosts[0].GossipAddress())
	testutil.Must(t, err)
	bring(t, last)
	activate(t, last)
	for _, h := range []*host{hosts[2], last} {
		eventually(t, "a vote moves to the third rack", func() bool {
			v := h.Votes()
			return len(v.Up) == 3 && len(v.Away)+len(v.CriticalRacks) == 0
		})
	}
	hosts[0].kill()
	hosts[1].kill()
	leaderOf(t, hosts[2], last)
}
