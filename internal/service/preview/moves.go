package preview

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
)

// Move is a reassignment in progress.
type Move struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
	Adding    []int32 `json:"adding"`
	Removing  []int32 `json:"removing"`

	// The bytes that the new replicas have, and those that they need. Both are 0 until Measure finds the sizes.
	CopiedBytes int64 `json:"copied_bytes"`
	TotalBytes  int64 `json:"total_bytes"`

	Waiting string `json:"waiting,omitempty"` // why it is not being copied
}

// Measure compares the size of each new replica with that of the largest replica.
func Measure(moves []Move, dirs kadm.DescribedAllLogDirs) {
	for i := range moves {
		m, largest := &moves[i], int64(0)
		for _, id := range m.Replicas {
			replica, _ := dirs[id].LookupPartition(m.Topic, m.Partition)
			largest = max(largest, replica.Size)
			if slices.Contains(m.Adding, id) {
				m.CopiedBytes += replica.Size
			}
		}
		for _, id := range m.Adding {
			replica, _ := dirs[id].LookupPartition(m.Topic, m.Partition)
			if room, disk := RoomIn(dirs[id]); len(dirs) > 0 && dirs[id] == nil {
				m.Waiting = fmt.Sprintf("broker %d does not respond", id)
			} else if rest := largest - replica.Size; disk > 0 && rest > max(room, 0) {
				m.Waiting = fmt.Sprintf("broker %d lacks room", id)
			}
		}
		m.TotalBytes = largest * int64(len(m.Adding))
	}
}

// RoomIn returns the bytes that a broker has for new replicas, and those of its disk. disk is 0 if the broker has not said.
func RoomIn(dirs kadm.DescribedLogDirs) (room, disk int64) {
	for _, d := range dirs {
		if d.TotalBytes > 0 {
			return budget.RoomForCopies(d.UsableBytes, d.TotalBytes), d.TotalBytes
		}
	}
	return 0, 0
}

// CopyProgress returns the end of a progress line, or "" if nothing is being copied.
func CopyProgress(moves []Move) string {
	var all Move
	for _, m := range moves {
		all.CopiedBytes += m.CopiedBytes
		all.TotalBytes += m.TotalBytes
		if all.Waiting == "" && m.Waiting != "" {
			all.Waiting = fmt.Sprintf("; %s:%d waits, because %s", m.Topic, m.Partition, m.Waiting)
		}
	}
	if all.TotalBytes == 0 {
		return all.Waiting
	}
	return fmt.Sprintf("; copying %s, %s done%s", english.Plural(len(moves), "partition", ""), all.Percent(), all.Waiting)
}

// Percent formats the part that has been copied.
func (m Move) Percent() string {
	if m.TotalBytes == 0 {
		return "-"
	}
	return fmt.Sprint(100*m.CopiedBytes/m.TotalBytes, "%")
}

// Drain is how far the drain of a broker is.
type Drain struct {
	Broker int32  `json:"broker"`
	Left   string `json:"left"` // what is still on the broker, and what the drain waits for
	// Done means that the only replicas left cannot move, because every other broker already has a replica of that partition.
	Done bool `json:"done"`
	// Stuck says how to move those replicas. It is empty unless the drain is done and has left some.
	Stuck string `json:"stuck"`
}

// DrainOf describes the drain of a broker. leaving are the measured moves that remove a replica from it.
func DrainOf(cluster *apitypes.Cluster, b *apitypes.Broker, leaving []Move) Drain {
	d := Drain{Broker: b.ID}
	d.Left = fmt.Sprintf("%d leaders, %d coordinators, %d replicas left%s", b.Leaders, b.Coordinators, b.Replicas, CopyProgress(leaving))
	if b.DrainBlocked != "" {
		d.Left += "; waiting: " + b.DrainBlocked
	}
	votes := cluster.Votes != nil && slices.Contains(cluster.Votes.Leaving, b.ID)
	if votes {
		d.Left += "; its vote has yet to move, which needs all other voters up"
	}
	if cluster.Controller < 0 {
		d.Left += "; the cluster has no controller, so this may be out of date"
	}
	emptied := b.Draining && b.Leaders+b.Coordinators+len(leaving) == 0 && b.Replicas <= b.Immovable
	d.Done = emptied && !votes && cluster.Controller >= 0
	if d.Done && b.Replicas > 0 {
		d.Stuck = fmt.Sprintf("broker %d leads nothing, but still has %s that no other broker can take\n"+
			"Add a broker, or lower the replication factor with `chronik topic alter`. The drain then continues",
			b.ID, english.Plural(b.Replicas, "replica", ""))
	}
	return d
}
