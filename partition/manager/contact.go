package manager

import (
	"context"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// touchCheck is how often a node checks that it still has contact with the controller.
const touchCheck = 100 * time.Millisecond

// contact is one period in which this node is in touch with the controller.
type contact struct {
	ctx  context.Context
	lose context.CancelFunc
}

func newContact() *contact {
	ctx, cancel := context.WithCancel(context.Background())
	return &contact{ctx, cancel}
}

// Contact returns a context that ends once this node has been out of touch with the controller for a session. Other
// brokers have probably taken over its partitions and groups by then. It returns a new one after the contact is back.
func (h *Host) Contact() context.Context { return h.contact.Load().ctx }

// watchTouch ends Contact, fails the writes that wait for followers, and wakes parked fetches. Their clients then look for the
// new leader at once, instead of after a request timeout of 10 s or more. It runs until ctx ends.
func (h *Host) watchTouch(ctx context.Context) error {
	for range deadline.Ticks(ctx, touchCheck) {
		switch current := h.contact.Load(); {
		case h.outOfTouch():
			current.lose()
			for _, p := range h.replicas.all() {
				p.Replica.GiveUp()
			}
		case current.ctx.Err() != nil:
			h.contact.Store(newContact())
		}
	}
	return nil
}
