package broker

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestReasonsOfClientsReachTheLog checks that the reasons in JoinGroup and LeaveGroup (KIP-800) are logged, so that an
// operator can see why a group rebalances.
func TestReasonsOfClientsReachTheLog(t *testing.T) {
	var log lockedText
	n := &testNode{t: t, dir: t.TempDir(), logTo: slog.New(slog.NewTextHandler(&log, nil))}
	n.options.Config = map[string]string{"group.initial.rebalance.delay.ms": "0"}
	n.start()
	text := func(s string) *string { return &s }
	conn := n.raw()

	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.ProtocolType, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = "g", "consumer", 10_000, 10_000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte{0, 1, 0, 0, 0, 0}}}
	join.InstanceID, join.Reason = text("i1"), text("a wish to read")
	member := conn.ask(join, 8).(*kmsg.JoinGroupResponse)
	if member.ErrorCode != 0 {
		t.Fatalf("join: %+v", member)
	}
	leave := kmsg.NewPtrLeaveGroupRequest()
	leave.Group = "g"
	leave.Members = []kmsg.LeaveGroupRequestMember{{MemberID: member.MemberID, InstanceID: text("i1"), Reason: text("enough was read")}}
	if left := conn.ask(leave, 5).(*kmsg.LeaveGroupResponse); left.ErrorCode != 0 || left.Members[0].ErrorCode != 0 {
		t.Fatalf("leave: %+v", left)
	}
	for _, want := range []string{
		`cause="a new member joined" member=` + member.MemberID, `reason="a wish to read"`,
		`cause="a member left" member=` + member.MemberID, `reason="enough was read"`,
	} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("no %s in the log:\n%s", want, log.String())
		}
	}
}
