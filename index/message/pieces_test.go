package message

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// Whatever the sizes, and whichever call is lost, a message arrives whole or fails, and all memory is returned.
func TestMessagesOfAnySizeArriveOrFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rng, errLost := rand.New(rand.NewPCG(testutil.Seed(t), 0)), errors.New("lost")
		filled := func() []byte {
			data := make([]byte, []int{rng.IntN(5 << 10), rng.IntN(100 << 10), 2 << 20}[rng.IntN(21)/10])
			_, _ = rand.NewChaCha8([32]byte{byte(rng.Uint32())}).Read(data) // it cannot fail
			return data
		}
		for range 300 {
			maxBytes, lostCall := 2<<10+rng.IntN(3<<10), rng.IntN(100)
			serverMemory, clientMemory := newPool(), newPool()
			asked, found := filled(), filled()
			server := &Server{MaxBytes: maxBytes, Memory: serverMemory, Handle: func(_ context.Context, q Message) (Message, error) {
				if !bytes.Equal(q.(*SearchRequest).Statistics, asked) {
					t.Errorf("a request of %d bytes has changed", len(asked))
				}
				return &SearchResponse{Found: found}, nil
			}}
			client := Client{MaxBytes: maxBytes, Memory: clientMemory, Call: func(ctx context.Context, _ int32, body []byte) ([]byte, error) {
				result, err := server.Serve(ctx, body)
				if len(body) > maxBytes || len(result) > maxBytes {
					t.Errorf("a call of %d and %d bytes, with a limit of %d", len(body), len(result), maxBytes)
				}
				lostCall--
				if lostCall == -1 {
					return nil, errLost
				}
				return result, err
			}}
			var got SearchResponse
			err := client.Send(t.Context(), 2, "", &SearchRequest{Statistics: asked}, &got)
			rejection, _ := errors.AsType[*dsl.Error](err)
			switch tooLarge := int64(max(len(asked), len(found))) > serverMemory.Most(); {
			case lostCall < 0 && errors.Is(err, errLost), tooLarge && rejection != nil && rejection.Type == CircuitBreaking:
			case tooLarge || err != nil || !bytes.Equal(got.Found, found):
				t.Fatalf("%d bytes for %d: %d have arrived, %v", len(found), len(asked), len(got.Found), err)
			}
			if errors.Is(err, errLost) {
				time.Sleep(keepFor + time.Second)
			}
			if serverMemory.Used() != 0 || clientMemory.Used() != 0 {
				t.Fatalf("after %v the server holds %d bytes, and the client %d", err, serverMemory.Used(), clientMemory.Used())
			}
		}
	})
}

func newPool() *budget.Pool { return budget.NewPool("memory", 1<<20) }
