package kafkaapi

import "testing"

// A deadline comes once. If it does so between a look and the parking, nobody would wake the fetch again.
func TestFetchWhoseTimeIsOverIsNotParked(t *testing.T) {
	op := &fetchOp{state: fetchLooking}
	op.Interrupt() // during a look
	if op.park(nil) || op.state != fetchLooking {
		t.Error("the fetch waits for a deadline that has passed")
	}
}
