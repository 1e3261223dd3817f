package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// electorate parses a Raft group. "1v+ 2v- 3n+ 3b+" means server 1 as a healthy voter, 2 as an unhealthy voter, 3 as a
// nonvoter, and node 3 again on another directory. "4vr-" is a server whose broker was removed, and "4vd+" one that is draining.
type electorate struct {
	members  []raftmeta.Member
	well     map[string]bool
	removed  map[int32]bool
	draining map[int32]bool
}

func parseElectorate(text string) electorate {
	e := electorate{well: map[string]bool{}, removed: map[int32]bool{}, draining: map[int32]bool{}}
	for _, word := range strings.Fields(text) {
		directory := uuid.ID{1}
		if strings.Contains(word, "b") {
			directory = uuid.ID{2}
		}
		id := ServerID(int32(word[0]-'0'), directory)
		e.members = append(e.members, raftmeta.Member{Server: raftmeta.Server{ID: id}, Voter: strings.Contains(word, "v")})
		e.draining[int32(word[0]-'0')] = strings.Contains(word, "d")
		e.well[id] = strings.HasSuffix(word, "+")
		e.removed[int32(word[0]-'0')] = strings.Contains(word, "r")
	}
	return e
}

func TestVoters(t *testing.T) {
	const long, short = 11 * time.Second, 9 * time.Second
	for _, c := range []struct {
		group string
		lasts time.Duration // how long it has been so
		want  string
	}{
		{"1v+", long, ""},
		{"1v+ 2n+", long, ""},              // two voters tolerate no more failures than one
		{"1v+ 2n+ 3n+", short, ""},         // not yet
		{"1v+ 2n+ 3n+", long, "promote 2"}, // one at a time
		{"1v+ 2v+ 3n+", long, "promote 3"},
		{"1v+ 2v+ 3n-", long, ""},
		{"1v+ 2v+ 3v+ 4n+", long, ""},
		{"1v+ 2v+ 3v+ 4n+ 5n+", long, "promote 4"},
		{"1v+ 2v+ 3v+ 4v+ 5v+ 6n+ 7n+", long, ""}, // five are enough
		{"1v+ 2v+ 3v-", long, ""},
		{"1v+ 2v+ 3v-", 71 * time.Hour, ""},
		{"1v+ 2v+ 3v-", 73 * time.Hour, "remove 3"},
		{"1v+ 2v+ 3n-", 73 * time.Hour, "remove 3"},
		{"1v+ 2v- 3v-", 73 * time.Hour, ""}, // most of the remaining voters would not answer
		{"1v+ 2v+ 3v- 4v-", 73 * time.Hour, "remove 3"},
		{"1v+ 2v+ 3vr-", long, ""},
		{"1v+ 2v+ 3vr-", time.Minute, "remove 3"},
		{"1v+ 2v- 3vr-", time.Minute, ""},     // one of the two remaining voters does not answer
		{"1v+ 2v+ 3v+ 4nr+", time.Minute, ""}, // joins, and is about to register
		// A node that is back on an empty directory becomes a voter as soon as it has caught up.
		{"1v+ 2v+ 3v- 3bn+", 0, "remove 3"},
		{"1v+ 2v+ 3v- 3bn-", long, ""},
		{"1v+ 2v+ 3bn+", 0, "promote 3b"},
		{"1v+ 2v+ 3bn-", long, ""},
		{"1v+ 2v+ 3n- 3bn+", 0, "promote 3b"}, // twice in a row
		{"1v+ 2v+ 3bv+ 3n-", 0, "remove 3"},
		{"1v+ 2v- 3v- 3bn+", long, ""}, // two of the remaining voters are needed, and one answers
		{"1v+ 2v+ 3v+ 4v- 5v- 4bn+ 5bn+", 0, "remove 4"},
		{"1v+ 2v+ 3v+ 5v- 4bn+ 5bn+", 0, "promote 4b"}, // before 5 goes: with three voters, 4b would have to wait
		{"1v+ 2v+ 3v+ 4bv+ 5v- 5bn+", 0, "remove 5"},
		{"1v+ 2v+ 4n- 3v- 3bn+ 4bn+", 0, "remove 3"}, // a dead voter before a dead server without a vote
		{"1v+ 2v+ 3v+ 4bv+ 5bn+", 0, "promote 5b"},
		{"1v+ 2v+ 3v+ 4v- 5n+", 0, "promote 5"},
		{"1v+ 2v+ 3v+ 4n+ 5n+", short, ""}, // no voter is missing: one more would enlarge the majority
		// A removal has left an even number, and no server fills the gap.
		{"1v+ 2v+ 3v+ 4v+", short, ""},
		{"1v+ 2v+ 3v+ 4v+", long, "demote 4"},
		{"1v+ 2v- 3v+ 4v+", long, "demote 2"},
		{"2v+ 1v+", long, "demote 1"}, // never the leader
		// A drain moves the vote.
		{"1v+ 2v+ 3vd+", long, ""},
		{"1v+ 2v+ 3vd+ 4n+", short, ""},
		{"1v+ 2v+ 3vd+ 4n+", long, "promote 4"},
		{"1v+ 2v+ 3vd- 4n+", long, "promote 4"},
		{"1v+ 2v- 3vd+ 4n+", long, ""},
		{"1v+ 2v+ 3vd+ 4n-", long, ""},
		{"1v+ 2v+ 3vd+ 4v+", 0, "demote 3"},
		{"1v+ 2v+ 3vd- 4v+", 0, "demote 3"},
		{"1vd+ 2v+ 3v+ 4v+", 0, "resign 2"},
		{"1v+ 2v+ 3nd+ 4v+", long, ""},
		{"1v+ 2v+ 3v+ 4v+ 5vd+", 0, "demote 5"},
		{"1v+ 2v+ 3v+ 4v+ 5nd+", long, "demote 4"},
		{"1v+ 2v+ 3vd+ 4nd+", long, ""},
		{"1vd+ 2n+", long, "promote 2"},
		{"1vd+ 2v+", 0, "resign 2"},
		{"2v+ 1vd+", 0, "demote 1"},
		{"1vd+", long, ""},
	} {
		group := parseElectorate(c.group)
		s := newVoterPolicy(group.members[0].ID, 5, 10*time.Second)
		s.registered = func(broker int32) bool { return !group.removed[broker] }
		s.draining = group.draining
		start := time.Now()
		s.observe(group.members, group.well, start)
		s.observe(group.members, group.well, start.Add(c.lasts))
		got := ""
		if change, ok := s.next(); ok {
			got = change.act
			id, err := parseServerID(change.server.ID)
			if err != nil {
				t.Fatal(err)
			}
			got += fmt.Sprintf(" %d%s", id.node, map[byte]string{1: "", 2: "b"}[id.directory[0]])
		}
		if got != c.want {
			t.Errorf("%s for %v: %q, want %q", c.group, c.lasts, got, c.want)
		}
	}
}

// TestARemovedBrokerGivesUpItsVoteAtOnce checks that the next server becomes a voter within two rounds of `cluster
// remove`. A delay of half a minute would leave a window in which one more failure stops the cluster.
func TestARemovedBrokerGivesUpItsVoteAtOnce(t *testing.T) {
	now := time.Unix(0, 0)
	s := newVoterPolicy("", 5, 10*time.Second)
	look := func(text string) string {
		now = now.Add(time.Second)
		group := parseElectorate(text)
		s.registered = func(broker int32) bool { return !group.removed[broker] }
		s.observe(group.members, group.well, now)
		change, due := s.next()
		return fmt.Sprint(due, " ", change.reason)
	}
	for _, step := range []struct{ group, want string }{
		{"1v+ 2v+ 3v+ 4n+", "false "},
		{"1v+ 2v+ 3v- 4n+", "false "}, // it has stopped
		{"1v+ 2v+ 3vr- 4n+", "true its broker was removed"},
		{"1v+ 2v+ 4n+", "true a voter is missing, and it has caught up"},
	} {
		if got := look(step.group); got != step.want {
			t.Errorf("%s: %s, want %s", step.group, got, step.want)
		}
	}
}

func TestUnhealthyServerRestartsItsWait(t *testing.T) {
	group := parseElectorate("1v+ 2n+ 3n+")
	s := newVoterPolicy(group.members[0].ID, 5, 10*time.Second)
	start := time.Now()
	s.observe(group.members, group.well, start)
	faltering := parseElectorate("1v+ 2n- 3n-")
	s.observe(faltering.members, faltering.well, start.Add(9*time.Second))
	s.observe(group.members, group.well, start.Add(10*time.Second))
	s.observe(group.members, group.well, start.Add(12*time.Second))
	if change, ok := s.next(); ok {
		t.Errorf("change %+v", change)
	}
}

// TestVotersKeepAMajority checks that no change turns a healthy majority of voters into an unhealthy one, that there are
// never more voters than allowed, and that a healthy group settles on an odd number of voters.
func TestVotersKeepAMajority(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 8).Draw(t, "servers")
		limit := rapid.SampledFrom([]int{1, 3, 5}).Draw(t, "limit")
		var group electorate
		group.well = map[string]bool{}
		for i := range n {
			id := ServerID(int32(i+1), uuid.ID{1})
			group.members = append(group.members, raftmeta.Member{Server: raftmeta.Server{ID: id}, Voter: i == 0})
			group.well[id] = true
		}
		s := newVoterPolicy(group.members[0].ID, limit, 10*time.Second)
		now := time.Now()
		round := func() bool {
			now = now.Add(11 * time.Second)
			s.observe(group.members, group.well, now)
			change, ok := s.next()
			if !ok {
				return false
			}
			var rest []raftmeta.Member
			for _, m := range group.members {
				switch {
				case m.ID != change.server.ID:
					rest = append(rest, m)
				case change.act != remove:
					rest = append(rest, raftmeta.Member{Server: m.Server, Voter: change.act == promote})
				}
			}
			group.members = rest
			return true
		}
		for range rapid.IntRange(0, 40).Draw(t, "rounds") {
			for _, m := range group.members[1:] {
				group.well[m.ID] = rapid.IntRange(0, 3).Draw(t, "well") > 0
			}
			before := safeWithout(group.members, group.well, "")
			changed := round()
			if changed && before && !safeWithout(group.members, group.well, "") {
				t.Fatalf("the majority is lost: %v", group)
			}
		}
		for _, m := range group.members {
			group.well[m.ID] = true
		}
		for i := 0; i < 30 && (round() || i < 3); i++ {
		}
		votes := 0
		for _, m := range group.members {
			if m.Voter {
				votes++
			}
		}
		if votes > limit || votes%2 == 0 || votes != odd(min(limit, len(group.members))) {
			t.Fatalf("%d of %d servers vote, %d may", votes, len(group.members), limit)
		}
	})
}
