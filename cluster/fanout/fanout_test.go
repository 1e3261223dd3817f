package fanout

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

func TestCollectNamesTheBrokersThatDidNotRespond(t *testing.T) {
	img := raftmeta.NewImage()
	apply := func(cmd raftmeta.Command) (result raftmeta.Result) {
		var err error
		img, result, err = raftmeta.Apply(img, img.Index()+1, 1, cmd)
		testutil.Must(t, err)
		return result
	}
	for i, address := range []string{"self", "hangs", "responds", "fails", "garbles", "fenced"} {
		id := int32(i + 1)
		registered := apply(&raftmeta.RegisterBroker{
			ID: id, Incarnation: uuid.ID{byte(id)}, StorageIDs: []uuid.ID{{byte(id)}}, KafkaHost: "host", KafkaPort: id,
			PeerAddress: address, Levels: raftmeta.SupportedLevels,
		})
		if address != "fenced" {
			apply(&raftmeta.ActivateBroker{ID: id, Epoch: registered.BrokerEpoch})
		}
	}
	synctest.Test(t, func(t *testing.T) {
		errRejected := errors.New("rejected")
		peers := New(1, func() *raftmeta.Image { return img }, func(ctx context.Context, address, method string, body []byte) ([]byte, error) {
			if method != "method" || len(body) > 0 {
				t.Errorf("%s got method %q with body %q", address, method, body)
			}
			switch address {
			case "hangs":
				<-ctx.Done()
				return nil, ctx.Err()
			case "fails":
				return nil, errRejected
			case "garbles":
				return []byte(`[7, "x"]`), nil
			}
			return []byte("[7]"), nil
		}, "method")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start := time.Now()
		var taken []string
		failed := Collect(ctx, peers, func(broker int32, numbers []int) {
			taken = append(taken, fmt.Sprint(broker, numbers, time.Since(start)))
		})
		if want := []string{"3 [7] 0s"}; !slices.Equal(taken, want) {
			t.Errorf("responses = %q, want %q", taken, want)
		}
		if !slices.Equal(slices.Sorted(maps.Keys(failed)), []int32{2, 4, 5}) || failed[2] != context.DeadlineExceeded || failed[4] != errRejected {
			t.Errorf("failed = %v, want brokers 2, 4 and 5 with their errors", failed)
		}
	})
}
