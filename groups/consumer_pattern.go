package groups

import (
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/re2"
	"github.com/chronik-stream/chronik/raftmeta"
)

// patternRefresh is how often an expression is reevaluated even if no topic changed, because permissions may have.
const patternRefresh = time.Minute

// pattern is a regular expression that members subscribe to.
type pattern struct {
	subscribers int
	topics      []string // ascending; none until it was matched

	// One member's permissions are used for as long as it subscribes. If each caller's permissions were used, topics
	// that only some members may see would be added and removed endlessly.
	matchedBy string
	matchedAt time.Time
	matchedIn raftmeta.Catalog
}

// match is the result of matching an expression for one member.
type match struct {
	regex  string
	topics []string
	in     raftmeta.Catalog
}

// matchTopics finds the topics whose whole name matches. That can be slow, so the caller holds no lock.
func matchTopics(regex string, in raftmeta.Catalog, sees func(topic string) bool) (*match, error) {
	re, err := re2.Whole(regex)
	if err != nil {
		return nil, refuse(errInvalidRegularExpression, "the subscription is not a valid regular expression (RE2): %s", logText(err.Error()))
	}
	found := &match{regex: regex, in: in}
	for t := range in.All() {
		if re.MatchString(t.Name) && sees(t.Name) {
			found.topics = append(found.topics, t.Name)
		}
	}
	return found, nil
}

// patternDue returns the expression that must be matched for a heartbeat, or "". named is the expression in the
// heartbeat.
func (c *consumerGroup) patternDue(now time.Time, memberID string, named *string) (regex string) {
	if m := c.members[memberID]; m != nil {
		regex = m.Regex
	}
	setIfSaid(&regex, named)
	p := c.patterns[regex]
	if p == nil {
		return regex
	}
	if by := c.members[p.matchedBy]; by == nil || by.Away || by.Regex != regex {
		return regex
	}
	age := now.Sub(p.matchedAt)
	if p.matchedBy == memberID && (age >= patternRefresh || p.matchedIn != c.topics && age >= c.config.HeartbeatInterval/2) {
		return regex
	}
	return ""
}

// noteMatch stores the topics that m's expression has matched.
func (c *consumerGroup) noteMatch(now time.Time, m *reader, found *match, fx *effects) {
	if found == nil || found.regex != m.Regex {
		return
	}
	p := c.patterns[m.Regex]
	p.matchedBy, p.matchedAt, p.matchedIn = m.ID, now, found.in
	if !slices.Equal(p.topics, found.topics) {
		p.topics, c.unsaved.patterns = found.topics, true
		c.nextEpoch(m.because("a regular expression matches other topics", ""), fx)
	}
}
