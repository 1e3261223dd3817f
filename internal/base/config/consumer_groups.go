package config

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// The configs of a group. Each has its default in "group.consumer." + name of the broker, and its bounds in
// "group.consumer.min." and "group.consumer.max." + name.
const (
	sessionTimeout     = "session.timeout.ms"
	heartbeatInterval  = "heartbeat.interval.ms"
	assignmentInterval = "assignment.interval.ms"
)

var consumerTimes = []struct {
	name, doc      string
	def, low, high string
	least          int64
}{
	{sessionTimeout, "Session timeout: how long a member stays in the group without a heartbeat, in ms.", "45000", "45000", "60000", 1},
	{heartbeatInterval, "How often members send heartbeats, in ms.", "5000", "5000", "15000", 1},
	{assignmentInterval, "Shortest time between two assignments while members come and go, in ms.", "1000", "0", "15000", 0},
}

// groupKeys are the configs of a group. They apply to members of the consumer protocol (KIP-848) only.
func groupKeys() (keys []*Key) {
	for _, t := range consumerTimes {
		keys = append(keys, key("consumer."+t.name, TypeInt, t.def, t.doc, atLeast(t.least), from("group.consumer."+t.name)))
	}
	return keys
}

// consumerGroupKeys are the broker's configs for groups of the consumer protocol.
func consumerGroupKeys() []*Key {
	keys := []*Key{
		key("group.consumer.assignors", TypeList, "uniform,range", "Assignors that members of the consumer protocol may name; the first is the default.",
			someOf("uniform", "range"), readOnly),
		key("group.consumer.max.size", TypeInt, maxInt, "Maximum number of members in a group of the consumer protocol.", atLeast(1), readOnly),
		key("group.consumer.migration.policy", TypeString, "bidirectional", "In which direction a running group may change its protocol. upgrade means from classic to consumer.",
			oneOf("bidirectional", "upgrade", "downgrade", "disabled"), readOnly),
	}
	for _, t := range consumerTimes {
		of := " of the group config consumer." + t.name + "."
		def := key("group.consumer."+t.name, TypeInt, t.def, "Default"+of, atLeast(t.least))
		def.ReadOnly = t.name != assignmentInterval
		keys = append(keys, def,
			key("group.consumer.min."+t.name, TypeInt, t.low, "Lowest value"+of, atLeast(t.least), readOnly),
			key("group.consumer.max."+t.name, TypeInt, t.high, "Highest value"+of, atLeast(t.least), readOnly))
	}
	return keys
}

func consumerTimesFit(get func(string) value) error {
	return errors.Join(heartbeatsInTime(get, "group.consumer."), notAbove(get, "group.consumer."+assignmentInterval, "group.consumer.max."+assignmentInterval))
}

func heartbeatsInTime(get func(string) value, prefix string) error {
	beat, session := get(prefix+heartbeatInterval), get(prefix+sessionTimeout)
	if beat.i < session.i {
		return nil
	}
	return &ConflictError{Key: prefix + heartbeatInterval, Value: beat.text, Other: prefix + sessionTimeout, OtherVal: session.text, Want: "must be below"}
}

// CheckGroup checks a group's individually valid configs against the broker's bounds and against each other.
func CheckGroup(overrides map[string]string, b Layers) error {
	group, broker := ResolveGroup(overrides, b), ResolveBroker(b)
	for _, t := range consumerTimes {
		if err := withinBounds("consumer.", t.name, overrides, group, broker); err != nil {
			return err
		}
	}
	return errors.Join(heartbeatsInTime(group.value, "consumer."), checkShare(overrides, group, broker))
}

// withinBounds checks the group config protocol + setting, if it is set.
func withinBounds(protocol, setting string, overrides map[string]string, group, broker *Resolved) error {
	name, low, high := protocol+setting, "group."+protocol+"min."+setting, "group."+protocol+"max."+setting
	if _, set := overrides[name]; set && (group.Int(name) < broker.Int(low) || group.Int(name) > broker.Int(high)) {
		return fmt.Errorf("config %s must be from %d to %d: the brokers' %s and %s say so", name, broker.Int(low), broker.Int(high), low, high)
	}
	return nil
}

// ConsumerGroup is the effective config of a group of the consumer protocol.
type ConsumerGroup struct {
	SessionTimeout     time.Duration
	HeartbeatInterval  time.Duration
	AssignmentInterval time.Duration
	Assignors          []string // at least one; the first is the default
	MaxSize            int
	Upgrade, Downgrade bool // whether a group with members may leave the classic protocol, and return to it
}

func (r *Resolved) consumerGroup() ConsumerGroup {
	policy, assignors := r.value("group.consumer.migration.policy").text, r.value("group.consumer.assignors").list
	if len(assignors) == 0 {
		assignors = []string{"uniform"}
	}
	return ConsumerGroup{
		SessionTimeout:     r.Millis("group.consumer." + sessionTimeout),
		HeartbeatInterval:  r.Millis("group.consumer." + heartbeatInterval),
		AssignmentInterval: r.Millis("group.consumer." + assignmentInterval),
		Assignors:          assignors,
		MaxSize:            r.Int("group.consumer.max.size"),
		Upgrade:            policy == "bidirectional" || policy == "upgrade",
		Downgrade:          policy == "bidirectional" || policy == "downgrade",
	}
}

// With applies the configs of one group. It is cheap enough for every heartbeat.
func (c ConsumerGroup) With(overrides map[string]string) ConsumerGroup {
	for name, raw := range overrides {
		v, err := parse(TypeInt, raw)
		if err != nil {
			continue // a key of a later release
		}
		switch strings.TrimPrefix(name, "consumer.") {
		case sessionTimeout:
			c.SessionTimeout = millis(v.i)
		case heartbeatInterval:
			c.HeartbeatInterval = millis(v.i)
		case assignmentInterval:
			c.AssignmentInterval = millis(v.i)
		}
	}
	return c
}
