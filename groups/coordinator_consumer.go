package groups

import (
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// Limits on what the Store keeps for one member.
const (
	maxTextBytes         = 1<<15 - 1
	maxSubscriptionBytes = 1 << 20
)

// ConsumerHeartbeatRequest is one ConsumerGroupHeartbeat. Fields that are nil or negative keep the value that the
// member last sent.
type ConsumerHeartbeatRequest struct {
	Tenant     string
	Group      string
	Version    int16 // from version 1 on, members generate their own IDs (KIP-1082)
	MemberID   string
	Epoch      int32 // 0 joins, -1 leaves, -2 leaves for a while as a static member
	ClientID   string
	ClientHost string

	InstanceID       *string
	Rack             *string
	RebalanceTimeout int32 // ms
	Topics           []string
	Regex            *string // "" for none
	Assignor         *string
	Owned            []raftmeta.TopicPartition

	// Sees reports whether a regular expression may match a topic for this caller. It is used only during the call.
	Sees func(topic string) bool
}

// ConsumerHeartbeatReply is the response to a ConsumerHeartbeatRequest.
type ConsumerHeartbeatReply struct {
	Err        error // its text is for the client
	MemberID   string
	Epoch      int32
	Interval   time.Duration             // until the next heartbeat
	Assignment []raftmeta.TopicPartition // ascending; nil if the member knows it
}

// ConsumerHeartbeat handles a ConsumerGroupHeartbeat. Reply is called exactly once: now, or when what has changed in the
// group is durable.
func (c *Coordinator) ConsumerHeartbeat(req ConsumerHeartbeatRequest, reply func(ConsumerHeartbeatReply)) {
	key := groupKey{req.Tenant, req.Group}
	ev := &beatEvent{ConsumerHeartbeatRequest: req, around: c.surroundings(key, false), reply: reply}
	if err := c.prepareBeat(key, ev); err != nil {
		reply(ConsumerHeartbeatReply{Err: err})
	} else if !c.submit(key, req.Epoch == joinEpoch, ev) {
		reply(ConsumerHeartbeatReply{Err: errNoConsumerGroup})
	}
}

// prepareBeat does the part of a heartbeat that needs no lock.
func (c *Coordinator) prepareBeat(key groupKey, ev *beatEvent) error {
	if err := ev.check(ev.around.config.Assignors); err != nil {
		return err
	}
	// A partitioned broker would keep confirming members' assignments while its successor reassigns their partitions.
	if !c.opts.Leased() {
		return errNotCoordinator
	}
	if ev.MemberID == "" {
		ev.MemberID = c.opts.NewMemberID("member")
	}
	ev.Topics, ev.Owned = nameSet(ev.Topics), slices.Clone(ev.Owned)
	slices.SortFunc(ev.Owned, partition.Compare)
	var regex string
	setIfSaid(&regex, ev.Regex)
	err := c.askConsumers(key, func(g *consumerGroup) error {
		regex = g.patternDue(c.opts.Now(), ev.MemberID, ev.Regex)
		return nil
	})
	if err == nil && regex != "" && ev.Epoch >= joinEpoch {
		ev.match, err = matchTopics(regex, ev.around.topics, ev.Sees)
	}
	return err
}

// check rejects a request that is invalid regardless of its group's state.
func (r *ConsumerHeartbeatRequest) check(assignors []string) error {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	long := func(s *string) bool { return s != nil && len(*s) > maxTextBytes }
	switch {
	case slices.ContainsFunc([]*string{&r.Group, r.InstanceID, r.Rack}, blank):
		return refuse(errInvalidRequest, "group id, instance id and rack cannot be empty")
	case blank(&r.MemberID) && (r.Version >= 1 || r.Epoch != joinEpoch):
		return refuse(errInvalidRequest, "the member id cannot be empty")
	case r.Epoch < awayEpoch:
		return refuse(errInvalidRequest, "invalid member epoch %d", r.Epoch)
	case r.Epoch == awayEpoch && r.InstanceID == nil:
		return refuse(errInvalidRequest, "only a member with an instance id can leave for a while")
	case r.Epoch == joinEpoch && (!r.full() || len(r.Owned) > 0):
		return refuse(errInvalidRequest, "a member joins with a rebalance timeout, a subscription and an empty list of partitions")
	case slices.ContainsFunc([]*string{&r.Group, &r.MemberID, r.InstanceID, r.Rack, r.Regex}, long),
		slices.ContainsFunc(r.Topics, func(name string) bool { return len(name) > maxTextBytes }), bytesOf(r.Topics...) > maxSubscriptionBytes:
		return refuse(errInvalidRequest, "an id, name or expression has more than %d bytes, or the subscription more than %d", maxTextBytes, maxSubscriptionBytes)
	case r.Assignor != nil && !slices.Contains(assignors, *r.Assignor):
		return refuse(errUnsupportedAssignor, "there is no assignor %q: choose from %s", logText(*r.Assignor), strings.Join(assignors, ", "))
	}
	return nil
}

// askConsumers calls ask on a group if it uses the consumer protocol.
func (c *Coordinator) askConsumers(key groupKey, ask func(*consumerGroup) error) error {
	e, err := c.lock(key, false)
	if e == nil {
		return err
	}
	defer e.mu.Unlock()
	if e.g.consumers == nil {
		return nil
	}
	return ask(e.g.consumers)
}

func (c *Coordinator) surroundings(key groupKey, share bool) surroundings {
	img := c.opts.Store.Image()
	overrides := img.ConfigOf(raftmeta.ConfigKey{Type: raftmeta.GroupResource, Tenant: key.tenant, Name: key.id})
	if share {
		return surroundings{img.Catalog(key.tenant), c.opts.Config().Share.With(overrides).Membership}
	}
	return surroundings{img.Catalog(key.tenant), c.opts.Config().Consumer.With(overrides)}
}

// refreshLocked updates the surroundings of a group of the consumer protocol. The group's lock ensures that they never
// go back in time.
func (c *Coordinator) refreshLocked(e *entry) {
	if g := e.g.consumers; g != nil {
		g.see(c.opts.Now(), c.surroundings(e.key, g.share))
	}
}
