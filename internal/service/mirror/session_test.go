package mirror

import (
	"fmt"
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestSessionSendsOnlyChanges(t *testing.T) {
	a, b := &copier{route: route{topic: "a"}}, &copier{route: route{topic: "b"}}
	var s session
	const lost = -1
	step := func(granted int32, want string, ready ...*copier) {
		t.Helper()
		req := s.request(ready, 1, 0)
		got := fmt.Sprintf("%d/%d", req.SessionID, req.SessionEpoch)
		for _, topic := range req.Topics {
			got += " +" + topic.Topic
		}
		for _, topic := range req.ForgottenTopics {
			got += " -" + topic.Topic
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if granted != lost {
			s.continueAfter(req, &kmsg.FetchResponse{SessionID: granted})
		}
	}
	step(0, "0/0 +a +b", a, b)
	step(7, "0/0 +a +b", a, b)
	step(7, "7/1", a, b)
	a.from++
	step(7, "7/2 +a", b, a)
	step(7, "7/3 -a", b)
	b.pause = 1
	step(lost, "7/4 +a +b", a, b)
	step(8, "7/0 +b", b)
	s.epoch = math.MaxInt32
	step(8, "8/2147483647", b)
	step(8, "8/1", b)
}
