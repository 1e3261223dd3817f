package chaos

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// queuePromise stands for an invariant in the violations of a share group.
const queuePromise = "queue"

// delivery is a record that a share consumer has received.
type delivery struct {
	joined, polled time.Duration // when the member was started, and when it got the record
	count          int32
	ack            kgo.AckStatus // 0 if the member abandoned the record
	confirmed      time.Duration // 0 if the acknowledgment may or may not have taken effect
}

func (d delivery) finishes() bool {
	return d.confirmed > 0 && (d.ack == kgo.AckAccept || d.ack == kgo.AckReject)
}

// follows reports whether the broker must have made d after the delivery that finished the record. The time of the poll
// alone does not show that, because a client buffers records whose locks may be lost.
func (d delivery) follows(last delivery) bool {
	return d.finishes() || d.joined > last.confirmed || d.confirmed > 0 && d.polled > last.confirmed
}

func (d delivery) row() string {
	return fmt.Sprintf("delivery %d at %v, to a member started at %v: %v, confirmed at %v", d.count, ms(d.polled), ms(d.joined), d.ack, ms(d.confirmed))
}

// checkQueue checks the fate of each record in the final log of a partition. The load's topics have no retention, so no
// record may expire.
func checkQueue(p Partition, log, deadLetters []Read, deliveries map[ID][]delivery) (found []Violation) {
	dead := map[ID]bool{}
	for _, letter := range deadLetters {
		dead[letter.ID] = true
	}
	for _, r := range log {
		if text := faultOfFate(deliveries[r.ID], dead[r.ID]); text != "" {
			v := Violation{queuePromise, p, text, []string{r.row()}}
			for _, d := range deliveries[r.ID] {
				v.Rows = append(v.Rows, d.row())
			}
			found = append(found, v)
		}
	}
	return capped(found)
}

// faultOfFate returns "" if a record's deliveries and dead letter are as promised.
func faultOfFate(all []delivery, dead bool) string {
	if !dead && !slices.ContainsFunc(all, func(d delivery) bool { return d.ack == kgo.AckAccept }) {
		return "a record was neither accepted nor written to the dead letter topic"
	}
	last := slices.IndexFunc(all, delivery.finishes)
	if last < 0 {
		return ""
	}
	for i, d := range all {
		if i != last && d.follows(all[last]) {
			return fmt.Sprintf("a record was delivered again after a confirmed %v", all[last].ack)
		}
	}
	if dead != (all[last].ack == kgo.AckReject) {
		return fmt.Sprintf("after a confirmed %v, the record has a dead letter: %v", all[last].ack, dead)
	}
	return ""
}
