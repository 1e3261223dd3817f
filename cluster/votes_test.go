package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// tableOf registers the brokers of an electorate, each on the directory of its newest server, and activates those that
// are well.
func tableOf(t *testing.T, e electorate) *raftmeta.Image {
	t.Helper()
	im := raftmeta.NewImage()
	apply := func(cmd raftmeta.Command) {
		var err error
		im, _, err = raftmeta.Apply(im, im.Index()+1, 1, cmd)
		if err != nil {
			t.Fatal(err)
		}
	}
	newest := map[int32]raftmeta.Member{}
	for _, m := range e.members {
		newest[brokerOf(m.ID)] = m
	}
	for node, m := range newest {
		id, err := parseServerID(m.ID)
		if err != nil {
			t.Fatal(err)
		}
		if e.removed[node] {
			continue
		}
		apply(&raftmeta.RegisterBroker{ID: node, Incarnation: uuid.ID{byte(node)}, StorageIDs: []uuid.ID{id.directory}, KafkaHost: "h", KafkaPort: 1, PeerAddress: "h:2"})
		if b, _ := im.Broker(node); e.well[m.ID] {
			apply(&raftmeta.ActivateBroker{ID: node, Epoch: b.Epoch})
		}
	}
	return im
}

func TestVotes(t *testing.T) {
	for _, c := range []struct {
		group string
		want  string // up, away, waiting, wanted
		safe  bool
	}{
		{"1v+", "[1] [] [] 1", true},
		{"1v+ 2n+", "[1] [] [2] 1", true},
		{"1v+ 2v+ 3v+", "[1 2 3] [] [] 3", true},
		{"1v+ 2v+ 3v-", "[1 2] [3] [] 3", false},
		{"2v+ 3v+ 1bn+", "[2 3] [] [1] 3", false}, // back on an empty directory, without a vote yet
		{"1v- 2v+ 3v+ 1bn+", "[2 3] [1] [1] 3", false},
		{"1bv+ 2v+ 3v+", "[1 2 3] [] [] 3", true},
		{"1v+ 2v+ 3v+ 4n+", "[1 2 3] [] [4] 3", true},
		{"1v+ 2v+ 3v+ 4n+ 5n+", "[1 2 3] [] [4 5] 5", false}, // a cluster of five can lose two
		{"1v+ 2v+ 3v+ 4v+ 5v+", "[1 2 3 4 5] [] [] 5", true},
		{"1v+ 2v+ 3v+ 4vr- 5vr-", "[1 2 3] [4 5] [] 3", false}, // removed, and their votes still count
		{"1v+ 2v+ 3v+ 4v+ 5vr-", "[1 2 3 4] [5] [] 3", true},
	} {
		group := parseElectorate(c.group)
		v := votesOf(group.members, tableOf(t, group), 5)
		if got := fmt.Sprint(v.Up, v.Away, v.Waiting, v.Wanted); got != c.want || v.Safe() != c.safe {
			t.Errorf("%s: %s, safe %v; want %s, %v", c.group, got, v.Safe(), c.want, c.safe)
		}
	}
}

func TestVoterChangeDue(t *testing.T) {
	for group, due := range map[string]bool{
		"1v+":                     false,
		"1v+ 2n+":                 false,
		"1v+ 2v+ 3v+ 4n+":         false,
		"2v+ 3v+ 1bn+":            true,
		"2v+ 3v+ 1bv+":            false,
		"1v- 2v+ 3v+ 1bn+":        true,
		"3v+ 4v+ 5v+ 2v- 1bn+":    true,
		"1v+ 2v+ 3v+ 4v+ 5v+ 6n+": false,
	} {
		members := parseElectorate(group).members
		self, err := parseServerID(members[len(members)-1].ID)
		if err != nil {
			t.Fatal(err)
		}
		if got := promotionDue(members, self); got != due {
			t.Errorf("%s: %v, want %v", group, got, due)
		}
	}
}

// TestDisksLostOneAfterTheOther repeatedly replaces each node's directory as soon as the votes are safe, with random
// controller changes in between. There is always a majority, and each replacement takes only a few rounds.
func TestDisksLostOneAfterTheOther(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := int32(rapid.SampledFrom([]int{3, 4, 5, 6}).Draw(t, "nodes"))
		keepsAddress := rapid.Bool().Draw(t, "a replacement has the old address") // the old server is then removed as the new one joins
		group := electorate{well: map[string]bool{}}
		directories := byte(1)
		for node := int32(1); node <= n; node++ {
			id := ServerID(node, uuid.ID{directories})
			group.members = append(group.members, raftmeta.Member{Server: raftmeta.Server{ID: id}, Voter: node <= int32(odd(int(min(n, 5))))})
			group.well[id] = true
		}
		now := time.Now()
		leader := func() string {
			at := slices.IndexFunc(group.members, func(m raftmeta.Member) bool { return m.Voter && group.well[m.ID] })
			return group.members[at].ID
		}
		s := newVoterPolicy(leader(), 5, 10*time.Second)
		round := func() {
			if id := leader(); id != s.self || rapid.IntRange(0, 3).Draw(t, "new controller") == 0 {
				s = newVoterPolicy(id, 5, 10*time.Second)
			}
			now = now.Add(time.Second)
			s.observe(group.members, group.well, now)
			change, ok := s.next()
			if !ok {
				return
			}
			at := slices.IndexFunc(group.members, func(m raftmeta.Member) bool { return m.ID == change.server.ID })
			if change.act == remove {
				group.members = slices.Delete(slices.Clone(group.members), at, at+1)
			} else {
				group.members = slices.Clone(group.members)
				group.members[at].Voter = change.act == promote
			}
		}
		for range 8 {
			lost := rapid.Int32Range(1, n).Draw(t, "lost")
			for _, m := range group.members {
				if brokerOf(m.ID) == lost {
					group.well[m.ID] = false
				}
			}
			if !safeWithout(group.members, group.well, "") {
				t.Fatalf("node %d is lost, and with it the majority: %v", lost, group)
			}
			if keepsAddress {
				group.members = slices.DeleteFunc(slices.Clone(group.members), func(m raftmeta.Member) bool { return brokerOf(m.ID) == lost })
			}
			directories++
			id := ServerID(lost, uuid.ID{directories})
			group.members = append(slices.Clone(group.members), raftmeta.Member{Server: raftmeta.Server{ID: id}})
			group.well[id] = true
			for rounds := 0; !votesUp(group, int(n)).Safe(); rounds++ {
				if rounds == 3 {
					t.Fatalf("node %d is back, and the votes are not safe after %d rounds: %v", lost, rounds, group)
				}
				round()
			}
		}
	})
}

// votesUp is like votesOf, for metadata in which every node is registered on its newest directory.
func votesUp(e electorate, nodes int) Votes {
	v := Votes{Wanted: odd(min(5, nodes))}
	for _, m := range e.members {
		switch {
		case m.Voter && e.well[m.ID]:
			v.Up = append(v.Up, brokerOf(m.ID))
		case m.Voter:
			v.Away = append(v.Away, brokerOf(m.ID))
		}
	}
	return v
}
