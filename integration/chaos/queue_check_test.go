package chaos

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestQueueCheckSeesEveryFault(t *testing.T) {
	accepted := delivery{joined: 1, polled: 10, ack: kgo.AckAccept, confirmed: 20}
	rejected := delivery{joined: 1, polled: 10, ack: kgo.AckReject, confirmed: 20}
	released := delivery{joined: 1, polled: 5, ack: kgo.AckRelease, confirmed: 25}
	unconfirmed := delivery{joined: 1, polled: 30, ack: kgo.AckAccept}
	for name, c := range map[string]struct {
		deliveries []delivery
		dead       bool
		want       string
	}{
		"accepted after a release":     {[]delivery{released, accepted}, false, ""},
		"rejected":                     {[]delivery{rejected}, true, ""},
		"out of deliveries":            {[]delivery{released, released}, true, ""},
		"polled late from a buffer":    {[]delivery{accepted, unconfirmed}, false, ""},
		"skipped":                      {nil, false, "neither accepted"},
		"dropped after a release":      {[]delivery{released}, false, "neither accepted"},
		"accepted twice":               {[]delivery{accepted, accepted}, false, "delivered again"},
		"held again":                   {[]delivery{accepted, {joined: 1, polled: 30, ack: kgo.AckRelease, confirmed: 40}}, false, "delivered again"},
		"sent to a later member":       {[]delivery{accepted, {joined: 21, polled: 30}}, false, "delivered again"},
		"dead letter of an accept":     {[]delivery{accepted}, true, "has a dead letter: true"},
		"reject without a dead letter": {[]delivery{unconfirmed, rejected}, false, "has a dead letter: false"},
	} {
		log := []Read{{ID: ID{1, 2}}}
		var letters []Read
		if c.dead {
			letters = log
		}
		got := ""
		for _, v := range checkQueue(Partition{"jobs", 0}, log, letters, map[ID][]delivery{{1, 2}: c.deliveries}) {
			got += v.Text
		}
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
