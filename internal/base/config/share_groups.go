package config

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// The configs of dead letter queues (KIP-1191).
const (
	DeadLetterTopic  = "errors.deadletterqueue.topic.name"         // of a group
	deadLetterCopy   = "errors.deadletterqueue.copy.record.enable" // of a group
	DeadLetterTarget = "errors.deadletterqueue.group.enable"       // of a topic
	deadLetterPrefix = "errors.deadletterqueue.topic.name.prefix"  // of the cluster
)

const (
	lockDuration  = "record.lock.duration.ms"
	deliveryLimit = "delivery.count.limit"
	recordLocks   = "partition.max.record.locks"
)

// shareNumbers are the group configs "share." + name. Like consumerTimes, each has its default and its bounds in
// configs of the broker.
var shareNumbers = []struct {
	name, doc      string
	def, low, high string
	least, most    int64
}{
	{sessionTimeout, "How long a member of a share group stays in it without a heartbeat, in ms.", "45000", "45000", "60000", 1, math.MaxInt32},
	{heartbeatInterval, "How often the members of a share group send heartbeats, in ms.", "5000", "5000", "15000", 1, math.MaxInt32},
	{assignmentInterval, "Shortest time between two assignments of a share group, in ms.", "1000", "0", "15000", 0, math.MaxInt32},
	{lockDuration, "How long a consumer holds a record before it is delivered again, in ms.", "30000", "15000", "60000", 1000, 3600000},
	{deliveryLimit, "How often a record is delivered before it is given up.", "5", "2", "10", 2, 25},
	{recordLocks, "How many records of one partition may be unfinished.", "2000", "100", "4000", 100, 10000},
}

// shareKeys are the configs of a share group.
func shareKeys() []*Key {
	keys := []*Key{
		key("share.auto.offset.reset", TypeString, "latest", "Where a share group starts in a topic that is new to it.",
			accepts("[latest, earliest, by_duration:PnDTnHnMn.nS]", func(v value) bool {
				_, ok := startAge(v.text)
				return ok
			})),
		key("share.isolation.level", TypeString, "read_uncommitted", "Whether a share group gets the records of open and aborted transactions.",
			oneOf("read_committed", "read_uncommitted")),
		key("share.renew.acknowledge.enable", TypeBoolean, "true", "Whether consumers may renew the lock of a record."),
		key("share.retry.backoff.ms", TypeInt, "0", "How long a record waits after its first failed delivery, in ms. The wait doubles with each further one.", atLeast(0)),
		key("share.retry.backoff.max.ms", TypeInt, "900000", "Longest wait between two deliveries of a record, in ms.", atLeast(0)),
		key(DeadLetterTopic, TypeString, "", "Topic that gets the records which are rejected or have used up their deliveries. If empty, they are discarded."),
		key(deadLetterCopy, TypeBoolean, "false", "Whether a dead letter has the key, value and headers of its record."),
	}
	for _, n := range shareNumbers {
		keys = append(keys, key("share."+n.name, TypeInt, n.def, n.doc, atLeast(n.least), from("group.share."+n.name)))
	}
	return keys
}

// shareGroupKeys are the broker's configs for share groups.
func shareGroupKeys() []*Key {
	keys := []*Key{
		key("group.share.max.size", TypeInt, "200", "Maximum number of members in a share group.", between(1, 1000), readOnly),
		key("group.share.max.share.sessions", TypeInt, "2000", "Maximum number of share sessions of one tenant on one node. A consumer has one on each node that it fetches from.", atLeast(1), readOnly),
		key(deadLetterPrefix, TypeString, "dlq.", "What the name of a dead letter topic must begin with."),
		key("errors.deadletterqueue.auto.create.topics.enable", TypeBoolean, "false", "Whether a missing dead letter topic is created.",
			only("create the dead letter topic, with the config "+DeadLetterTarget+"=true")),
	}
	for _, n := range shareNumbers {
		of, valid := " of the group config share."+n.name+".", between(n.least, n.most)
		def := key("group.share."+n.name, TypeInt, n.def, "Default"+of, valid)
		def.ReadOnly = n.name != assignmentInterval
		keys = append(keys, def,
			key("group.share.min."+n.name, TypeInt, n.low, "Lowest value"+of, valid, readOnly),
			key("group.share.max."+n.name, TypeInt, n.high, "Highest value"+of, valid, readOnly))
	}
	return keys
}

func shareTimesFit(get func(string) value) error {
	return errors.Join(heartbeatsInTime(get, "group.share."), notAbove(get, "group.share."+assignmentInterval, "group.share.max."+assignmentInterval))
}

// checkShare is the part of CheckGroup for share groups.
func checkShare(overrides map[string]string, group, broker *Resolved) error {
	errs := []error{heartbeatsInTime(group.value, "share.")}
	for _, n := range shareNumbers {
		errs = append(errs, withinBounds("share.", n.name, overrides, group, broker))
	}
	topic, prefix := group.value(DeadLetterTopic).text, broker.value(deadLetterPrefix).text
	if topic != "" && !strings.HasPrefix(topic, prefix) {
		errs = append(errs, fmt.Errorf("config %s must begin with %q, the brokers' %s", DeadLetterTopic, prefix, deadLetterPrefix))
	}
	return errors.Join(errs...)
}

// The values of ShareGroup.StartAge for latest and earliest.
const (
	StartLatest   time.Duration = -1
	StartEarliest time.Duration = math.MaxInt64
)

var isoDuration = regexp.MustCompile(`^by_duration:(?i:P(?:(\d{1,5})D)?(?:T(?:(\d{1,6})H)?(?:(\d{1,8})M)?(?:(\d{1,9}(?:\.\d{1,9})?)S)?)?)$`)

// startAge parses share.auto.offset.reset.
func startAge(text string) (age time.Duration, ok bool) {
	switch text {
	case "latest":
		return StartLatest, true
	case "earliest":
		return StartEarliest, true
	}
	parts := isoDuration.FindStringSubmatch(text)
	if parts == nil || strings.Join(parts[1:], "") == "" {
		return 0, false
	}
	var seconds float64
	for i, unit := range []float64{86400, 3600, 60, 1} {
		n, _ := strconv.ParseFloat(parts[i+1], 64) // a missing part is 0
		seconds += n * unit
	}
	return millis(int64(seconds * 1000)), true
}

// ShareGroup is the effective config of a share group.
type ShareGroup struct {
	Membership    ConsumerGroup
	LockDuration  time.Duration
	DeliveryLimit int32
	RecordLocks   int64
	StartAge      time.Duration // of the first record that a new group gets
	ReadCommitted bool
	Renew         bool

	Backoff, MaxBackoff time.Duration

	DeadLetterTopic string // "" for none
	CopyRecord      bool
	MaxSessions     int // of all groups on this node
}

func (r *Resolved) shareGroup() ShareGroup {
	return ShareGroup{
		Membership: ConsumerGroup{
			SessionTimeout:     r.Millis("group.share." + sessionTimeout),
			HeartbeatInterval:  r.Millis("group.share." + heartbeatInterval),
			AssignmentInterval: r.Millis("group.share." + assignmentInterval),
			Assignors:          []string{"simple"},
			MaxSize:            r.Int("group.share.max.size"),
		},
		LockDuration:  r.Millis("group.share." + lockDuration),
		DeliveryLimit: int32(r.Int("group.share." + deliveryLimit)),
		RecordLocks:   r.Long("group.share." + recordLocks),
		StartAge:      StartLatest,
		Renew:         true,
		MaxBackoff:    15 * time.Minute,
		MaxSessions:   r.Int("group.share.max.share.sessions"),
	}
}

// With applies the configs of one group. It is cheap enough for every request.
func (c ShareGroup) With(overrides map[string]string) ShareGroup {
	for name, raw := range overrides {
		k, known := Group.keys[name]
		if !known {
			continue // a key of a later release
		}
		v, err := parse(k.Type, raw)
		if err != nil {
			continue
		}
		switch strings.TrimPrefix(name, "share.") {
		case sessionTimeout:
			c.Membership.SessionTimeout = millis(v.i)
		case heartbeatInterval:
			c.Membership.HeartbeatInterval = millis(v.i)
		case assignmentInterval:
			c.Membership.AssignmentInterval = millis(v.i)
		case lockDuration:
			c.LockDuration = millis(v.i)
		case deliveryLimit:
			c.DeliveryLimit = int32(v.i)
		case recordLocks:
			c.RecordLocks = v.i
		case "auto.offset.reset":
			c.StartAge, _ = startAge(v.text)
		case "isolation.level":
			c.ReadCommitted = v.text == "read_committed"
		case "renew.acknowledge.enable":
			c.Renew = v.b
		case "retry.backoff.ms":
			c.Backoff = millis(v.i)
		case "retry.backoff.max.ms":
			c.MaxBackoff = millis(v.i)
		case DeadLetterTopic:
			c.DeadLetterTopic = v.text
		case deadLetterCopy:
			c.CopyRecord = v.b
		}
	}
	return c
}

// CheckDeadLetterTarget returns why a topic with this config cannot take dead letters, or nil.
func CheckDeadLetterTarget(topic *TopicConfig) error {
	switch {
	case !topic.TakesDeadLetters:
		return fmt.Errorf("it needs the config %s=true", DeadLetterTarget)
	case topic.CleanupCompact:
		return errors.New("it is compacted, which would delete dead letters")
	case topic.Schemas.On():
		return errors.New("it validates schemas, which would reject dead letters")
	}
	return nil
}
