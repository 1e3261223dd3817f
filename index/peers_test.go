package index

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// Responses arrive in any order. A search must get the newest that covers its topic, or wait=hw could miss records.
func TestTheNewestStatusOfATopicCounts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, newest := newPeers(nil), map[subject]int64{}
		subjects := rapid.Custom(func(t *rapid.T) subject {
			return subject{rapid.Int32Range(1, 2).Draw(t, "node"), uuid.ID{rapid.ByteMax(2).Draw(t, "topic")}}
		})
		for range 30 {
			of, asked := subjects.Draw(t, "response"), rapid.Int64Range(1, 20).Draw(t, "asked")
			p.put(of, &nodeStatus{asked: time.Unix(asked, 0)})
			newest[of] = max(newest[of], asked)
			of = subjects.Draw(t, "search")
			var got int64
			if k := p.of(of.node, of.topic); k != nil {
				got = k.asked.Unix()
			}
			if want := max(newest[of], newest[subject{node: of.node}]); got != want {
				t.Fatalf("the status of %v is from %d, not from %d", of, got, want)
			}
		}
	})
}
