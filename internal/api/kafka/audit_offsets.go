package kafka

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// auditCommit writes an offset commit from outside the group to the audit log. That is how every tool resets offsets.
//
// A consumer that assigns its own partitions sends the same request, perhaps after each record, and would crowd out all
// other lines. So a commit that moves no offset back is written once a minute for each connection and group.
// before is the metadata before the commit, and results has the outcome of each of its offsets.
func (a *API) auditCommit(
	r *wire.Request, before *raftmeta.Image, commit *groups.CommitRequest,
	results []*kmsg.OffsetCommitResponseTopicPartition,
) {
	if !a.audit.On() || commit.Generation >= 0 || len(commit.Offsets) == 0 {
		return
	}
	rewinds := false
	for _, o := range commit.Offsets {
		old, ok := before.Offset(commit.Tenant, commit.Group, o.TopicID, o.Partition)
		rewinds = rewinds || ok && o.Offset < old.Offset
	}
	code := int16(0)
	for _, p := range results {
		code = cmp.Or(code, p.ErrorCode)
	}
	if first := a.commits.first(r.Session.ConnID, commit.Group, code, a.now()); !first && !rewinds {
		return
	}
	var changes []string
	for _, o := range commit.Offsets[:min(len(commit.Offsets), maxRequested)] {
		if topic, ok := before.TopicByID(o.TopicID); ok {
			changes = append(changes, fmt.Sprintf("%s-%d=%d", topic.Name, o.Partition, o.Offset))
		}
	}
	e := entryOf(r, "OffsetCommit", "offsets of group "+commit.Group, outcome(code))
	e.Change = strings.Join(changes, ", ")
	a.audit.Note(e)
}

// maxRecentCommits bounds recentCommits. Beyond it, every commit is audited.
const maxRecentCommits = 10_000

// recentCommits remembers the audited commits of the current minute. The zero value is empty.
type recentCommits struct {
	mu    sync.Mutex // guards the fields below
	since time.Time
	seed  maphash.Seed
	seen  map[recentCommit]bool
}

type recentCommit struct {
	conn, group uint64 // a hash stands for the group, whose name can have 32 KiB
	code        int16
}

// first reports whether a connection has not had this outcome for a group in the current minute.
func (c *recentCommits) first(conn uint64, group string, code int16, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen == nil || now.Sub(c.since) >= time.Minute {
		c.seen, c.since, c.seed = map[recentCommit]bool{}, now, maphash.MakeSeed()
	}
	key := recentCommit{conn, maphash.String(c.seed, group), code}
	seen := c.seen[key]
	if len(c.seen) < maxRecentCommits {
		c.seen[key] = true
	}
	return !seen
}
