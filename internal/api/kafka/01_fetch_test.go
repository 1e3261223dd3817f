package kafka

import "testing"

// A deadline fires only once. If it fires after the check but before the fetch is parked, nothing would wake the fetch
// again.
func TestFetchWhoseTimeIsOverIsNotParked(t *testing.T) {
	op := &fetchOp{state: fetchLooking}
	op.Interrupt() // while the fetch is checking its partitions
	if op.park(nil) || op.state != fetchLooking {
		t.Error("the fetch waits for a deadline that has passed")
	}
}
