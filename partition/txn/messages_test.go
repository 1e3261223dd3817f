package txn

import (
	"reflect"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

// FuzzMessages checks that any message that decodes is unchanged after encoding and decoding it again.
func FuzzMessages(f *testing.F) {
	key, partitions := Key{"tenant", "id"}, []raftmeta.TopicPartition{{TopicID: [16]byte{1}, Partition: 2}}
	f.Add(enrolment{key, raftmeta.Producer{ID: 3, Epoch: 4}, partitions, []string{"group"}}.appendTo(nil))
	f.Add(appendOrder(nil, Order{key, 5, raftmeta.Committed{Index: 6, Term: 7}}, partitions))
	testutil.Fuzz(f, func(t *testing.T, body []byte) {
		if e, err := readEnrolment(body); err == nil {
			if again, err := readEnrolment(e.appendTo(nil)); err != nil || !reflect.DeepEqual(again, e) {
				t.Errorf("%+v is read as %+v, %v", e, again, err)
			}
		}
		if o, partitions, err := readOrder(body); err == nil {
			if again, theirs, err := readOrder(appendOrder(nil, o, partitions)); err != nil || again != o || !reflect.DeepEqual(theirs, partitions) {
				t.Errorf("%+v for %v is read as %+v for %v, %v", o, partitions, again, theirs, err)
			}
		}
	})
}
