package mirror

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/partition"
)

func TestOnlyALastingThrottleStopsAStream(t *testing.T) {
	start := time.Unix(0, 0)
	s := &stream{served: start}
	empty, full := &kmsg.FetchResponse{ThrottleMillis: 5000}, &kmsg.FetchResponse{ThrottleMillis: 5000, Topics: make([]kmsg.FetchResponseTopic, 1)}
	for _, step := range []struct {
		second int
		resp   *kmsg.FetchResponse
		want   error
	}{{20, empty, nil}, {25, full, nil}, {50, empty, nil}, {56, empty, errThrottled}, {61, full, nil}} {
		if err := s.checkThrottle(step.resp, start.Add(time.Duration(step.second)*time.Second)); !errors.Is(err, step.want) {
			t.Errorf("after %d s: %v", step.second, err)
		}
	}
}

func TestAReplicaThatDoesNotLeadYetIsStarting(t *testing.T) {
	for err, want := range map[error]State{partition.ErrNotLeader: Starting, partition.ErrUnknownEpoch: Starting, errors.New("read error"): Paused} {
		if got := stateOf(unprepared(err)); got != want {
			t.Errorf("%v leads to state %s, want %s", err, got, want)
		}
	}
}
