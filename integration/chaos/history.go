package chaos

import (
	"fmt"
	"time"
)

// Partition is a partition of a topic.
type Partition struct {
	Topic string
	Index int32
}

func (p Partition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Index) }

// Kind is how a stream produces.
type Kind uint8

const (
	Idempotent Kind = iota // acks=all from an idempotent producer, which retries until it gets a result
	Once                   // acks=all, without retries
	Leader                 // acks=1, without retries; acknowledged records may be lost
)

func (k Kind) String() string { return [...]string{"idempotent", "acks=all", "acks=1"}[k] }

// Outcome is what is known of an attempt.
type Outcome uint8

const (
	Pending Outcome = iota // no response yet; the same as Unknown in a History
	Acked
	Refused // rejected with an error that guarantees no effect
	Unknown // no response, or an ambiguous one
)

func (o Outcome) String() string { return [...]string{"pending", "acked", "refused", "unknown"}[o] }

// Attempt is one attempt to produce a record. Times are relative to the start of the ledger.
type Attempt struct {
	Start, End time.Duration
	Offset     int64 // where it was acknowledged
	Outcome    Outcome
	Code       int16 // the Kafka error code of the response; 0 without one
}

// Stream is one producer's records in one partition. Their numbers are indexes of Attempts.
type Stream struct {
	Kind      Kind
	Partition Partition
	Attempts  []Attempt
}

// Read is a record that a consumer received.
type Read struct {
	Offset int64
	ID     ID
	Epoch  int32 // of the leader that wrote it
	At     time.Duration
}

// EndSeen is a response to a request for the end offset.
type EndSeen struct {
	Offset     int64
	Epoch      int32 // of the leader that was asked
	Start, End time.Duration
}

// Commit is an attempt to commit an offset.
type Commit struct {
	Partition  Partition
	Offset     int64
	Member     string
	Start, End time.Duration
	Outcome    Outcome
}

// CommittedSeen is a response to a request for the committed offset. Offset is -1 if there is none.
type CommittedSeen struct {
	Partition  Partition
	Offset     int64
	By         string
	Start, End time.Duration
	// Bystander means that the client is not a member of the group. A partitioned coordinator serves such clients stale
	// offsets until it notices the partition (replication.md 5.5), but no member can have joined it since.
	Bystander bool
}

// Assigned is a group member's assignment.
type Assigned struct {
	Member     string
	Generation int32
	Partitions []Partition
	At         time.Duration
}

// Complaint is a client error that a correct cluster never returns, even during faults.
type Complaint struct {
	Invariant string // the invariant that it violates
	Partition Partition
	Text      string
	At        time.Duration
}

// History is everything that clients observed in a round.
type History struct {
	Streams    []Stream // by number
	Reads      map[Partition][]Read
	Ends       map[Partition][]EndSeen
	Commits    map[string][]Commit        // by group
	Committed  map[string][]CommittedSeen // by group
	Assigned   map[string][]Assigned      // by group
	Admin      []AdminOp
	Complaints []Complaint
	// Final is the content of every partition after all faults have healed, in the order in which a consumer receives
	// it.
	Final map[Partition][]Read
}

// Violation is an invariant of replication.md 21 that a history breaks.
type Violation struct {
	Invariant string // I1 …
	Partition Partition
	Text      string
	Rows      []string // the ledger rows that prove it
}

func (v Violation) String() string {
	s := v.Invariant + " "
	if v.Partition.Topic != "" {
		s += v.Partition.String() + " "
	}
	s += v.Text
	for _, row := range v.Rows {
		s += "\n    " + row
	}
	return s
}

// row formats an attempt.
func (h *History) row(id ID) string {
	if int(id.Stream) >= len(h.Streams) || id.Stream < 0 {
		return fmt.Sprintf("record %v: no such stream", id)
	}
	s := h.Streams[id.Stream]
	if int(id.Seq) >= len(s.Attempts) || id.Seq < 0 {
		return fmt.Sprintf("record %v: never sent; stream %d (%v, %v) has %d records", id, id.Stream, s.Kind, s.Partition, len(s.Attempts))
	}
	a := s.Attempts[id.Seq]
	text := fmt.Sprintf("record %v: %v to %v, sent at %v, %v", id, s.Kind, s.Partition, ms(a.Start), a.Outcome)
	if a.Outcome != Pending {
		text += fmt.Sprintf(" at %v", ms(a.End))
	}
	if a.Outcome == Acked {
		text += fmt.Sprintf(", offset %d", a.Offset)
	}
	if a.Code != 0 {
		text += fmt.Sprintf(", code %d", a.Code)
	}
	return text
}

func (r Read) row() string {
	return fmt.Sprintf("offset %d held record %v of leader epoch %d at %v", r.Offset, r.ID, r.Epoch, ms(r.At))
}

func ms(d time.Duration) time.Duration { return d.Round(time.Millisecond) }
