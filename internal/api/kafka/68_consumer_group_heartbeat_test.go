package kafka

import (
	"math"
	"testing"

	"github.com/chronik-stream/chronik/groups"
)

func TestHeartbeatsOmitTheMemberIDBeforeAHighEpoch(t *testing.T) {
	a := new(API)
	for epoch, want := range map[int32]string{-1: "m", 1: "m", 1<<24 - 1: "m", 1 << 24: "", math.MaxInt32: ""} {
		reply := groups.ConsumerHeartbeatReply{MemberID: "m", Epoch: epoch}
		if got := deref(a.consumerHeartbeatResponse(1, reply).MemberID); got != want {
			t.Errorf("epoch %d: a consumer gets the id %q, want %q", epoch, got, want)
		}
		if got := deref(a.shareHeartbeatResponse(reply).MemberID); got != want {
			t.Errorf("epoch %d: a share consumer gets the id %q, want %q", epoch, got, want)
		}
		if got := deref(a.consumerHeartbeatResponse(0, reply).MemberID); got != "m" {
			t.Errorf("epoch %d: a consumer of version 0 gets the id %q", epoch, got)
		}
	}
}
