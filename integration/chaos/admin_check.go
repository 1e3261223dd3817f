package chaos

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// AdminKind is an operation on one topic.
type AdminKind uint8

const (
	CreateTopic AdminKind = iota
	DeleteTopic
	SetRetention
	GrowTopic
	CountPartitions // a read; no partitions mean that there is no such topic
	ReadRetention   // a read; "" means that there is no such topic
)

func (k AdminKind) String() string {
	return [...]string{"create", "delete", "set retention of", "grow", "count partitions of", "read retention of"}[k]
}

func (k AdminKind) reads() bool { return k == CountPartitions || k == ReadRetention }

// AdminResult is what the client was told.
type AdminResult uint8

const (
	Done      AdminResult = iota
	Exists                // rejected: the topic exists
	Missing               // rejected: the topic does not exist
	TooFew                // rejected: the topic already has that many partitions
	NotDone               // rejected for a reason that reveals nothing about the topic
	Uncertain             // no response, or an ambiguous one
)

func (r AdminResult) String() string {
	return [...]string{"done", "exists", "missing", "has as many", "not done", "unknown"}[r]
}

// AdminOp is one operation of the admin history.
type AdminOp struct {
	Kind       AdminKind
	Topic      string
	Broker     int32         // the broker that got the request
	Start, End time.Duration // End is ignored if the result is Uncertain
	Partitions int32         // asked for, or found
	Retention  string        // asked for, or found
	Result     AdminResult
	// Settled means that the broker had applied all committed entries, so the read must be current.
	Settled bool

	write  int  // for the search: the number of a completed write
	echoed bool // for the search: the response to a write, by which time the broker has applied it
}

func (o AdminOp) row() string {
	return fmt.Sprintf("%v to %v, broker %d: %v %s, %d partitions, retention %q: %v",
		ms(o.Start), ms(o.End), o.Broker, o.Kind, o.Topic, o.Partitions, o.Retention, o.Result)
}

// topicState is the state of one topic name in the sequential model.
type topicState struct {
	exists     bool
	partitions int32
	retention  string
}

// step is the sequential specification. An operation with an unknown result takes effect if it can.
func (s topicState) step(o AdminOp) (bool, topicState) {
	switch o.Result {
	case NotDone:
		return true, s
	case Exists:
		return s.exists, s
	case Missing:
		return !s.exists, s
	case TooFew:
		return s.exists && s.partitions >= o.Partitions, s
	case Uncertain:
		if next, ok := s.apply(o); ok {
			return true, next
		}
		return true, s
	}
	switch o.Kind {
	case CountPartitions:
		return s.exists == (o.Partitions > 0) && s.partitions == o.Partitions, s
	case ReadRetention:
		return s.exists == (o.Retention != "") && s.retention == o.Retention, s
	}
	next, ok := s.apply(o)
	return ok, next
}

// apply is the effect of a write, if it can have one.
func (s topicState) apply(o AdminOp) (topicState, bool) {
	switch {
	case o.Kind == CreateTopic && !s.exists:
		return topicState{true, o.Partitions, o.Retention}, true
	case o.Kind == DeleteTopic && s.exists:
		return topicState{}, true
	case o.Kind == SetRetention && s.exists:
		s.retention = o.Retention
		return s, true
	case o.Kind == GrowTopic && s.exists && s.partitions < o.Partitions:
		s.partitions = o.Partitions
		return s, true
	}
	return s, false
}

// adminState is the history of a topic name, newest last. Brokers serve reads from their own metadata, so a read may be
// stale. seen is the oldest version that each broker may still return.
type adminState struct {
	versions []version // never changed in place
	seen     [maxBrokers]int
}

// version is a topic's state after a write.
type version struct {
	topicState
	write int // the write's number, or 0 if its result is uncertain
}

const maxBrokers = 16

func (s adminState) present() topicState { return s.versions[len(s.versions)-1].topicState }

func (s adminState) step(o AdminOp) (bool, adminState) {
	broker := int(o.Broker) % maxBrokers
	if o.echoed {
		at := slices.IndexFunc(s.versions, func(v version) bool { return v.write == o.write })
		s.seen[broker] = max(s.seen[broker], at)
		return at >= 0, s
	}
	if o.Kind.reads() {
		if o.Settled {
			ok, _ := s.present().step(o)
			return ok, s
		}
		// Choose the oldest matching state, which constrains later reads the least.
		for i := s.seen[broker]; i < len(s.versions); i++ {
			if ok, _ := s.versions[i].topicState.step(o); ok {
				s.seen[broker] = i
				return true, s
			}
		}
		return false, s
	}
	ok, next := s.present().step(o)
	if !ok {
		return false, s
	}
	if next != s.present() {
		s.versions = append(slices.Clip(s.versions), version{next, o.write})
	}
	return true, s
}

var adminModel = porcupine.Model{
	Init: func() any { return adminState{versions: []version{{}}} },
	Step: func(state, input, _ any) (bool, any) { return state.(adminState).step(input.(AdminOp)) },
	Equal: func(a, b any) bool {
		return a.(adminState).seen == b.(adminState).seen && slices.Equal(a.(adminState).versions, b.(adminState).versions)
	},
}

// CheckAdmin searches for an order of all operations, each within its time span, that explains every response (I21).
// Writes are linearizable. A read may be stale (replication.md 19), but never older than an earlier response of the same
// broker, and never from the future.
func CheckAdmin(ops []AdminOp, patience time.Duration) []Violation {
	byTopic := map[string][]AdminOp{}
	for _, o := range telling(ops) {
		byTopic[o.Topic] = append(byTopic[o.Topic], o)
	}
	var found []Violation
	for topic, history := range byTopic {
		result := porcupine.CheckOperationsTimeout(adminModel, operations(history), patience)
		if result == porcupine.Ok {
			continue
		}
		text := "no order of the operations explains their answers"
		if result == porcupine.Unknown {
			text = "no order of the operations that explains their answers was found in time"
		}
		slices.SortFunc(history, func(a, b AdminOp) int { return int(a.Start - b.Start) })
		var rows []string
		for _, o := range history {
			rows = append(rows, o.row())
		}
		found = append(found, Violation{"I21", Partition{Topic: topic}, text, rows})
	}
	return found
}

// telling drops the operations that cannot affect the verdict, because the search grows with every operation that may
// take effect at any time. These are reads without a response, operations that were not done, and uncertain writes
// whose value was never read. Values are unique, so an order is valid with such a write only if it is valid without it.
func telling(ops []AdminOp) []AdminOp {
	read := map[string]bool{}
	for _, o := range ops {
		if o.Kind == ReadRetention && o.Result == Done {
			read[o.Topic+" "+o.Retention] = true
		}
	}
	var left []AdminOp
	for _, o := range ops {
		uncertain := o.Result == Uncertain
		unread := o.Kind == SetRetention && !read[o.Topic+" "+o.Retention]
		if o.Result == NotDone || uncertain && (o.Kind.reads() || unread) {
			continue
		}
		left = append(left, o)
	}
	return left
}

// operations converts the history to porcupine's format. An operation with an unknown result may take effect at any
// later time. A completed write takes effect for the cluster before its response, but the responding broker may reflect
// it only from the time of the response.
func operations(history []AdminOp) []porcupine.Operation {
	var all []porcupine.Operation
	for i, o := range history {
		end := int64(o.End)
		switch {
		case o.Result == Uncertain:
			end = math.MaxInt64
		case o.Result == Done && !o.Kind.reads():
			o.write = i + 1
			echo := o
			echo.echoed = true
			all = append(all, porcupine.Operation{Input: echo, Call: end, Return: end})
		}
		all = append(all, porcupine.Operation{Input: o, Call: int64(o.Start), Return: end})
	}
	return all
}
