package message_test

import (
	"context"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/index/shard"
	"github.com/chronik-stream/chronik/internal/testkit/indexnode"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// FuzzServe sends arbitrary requests to a node that has no indexes.
func FuzzServe(f *testing.F) {
	n := indexnode.New(f, 1)
	keeping := n.NewKeeper()
	s := shard.New(shard.Options{
		Keeper: n.Keeper, Stale: func() bool { return false }, OnQueueFull: func() {},
		Settings: func() shard.Settings {
			return shard.Settings{Request: dsl.DefaultLimits(), Chunk: exec.DefaultLimits(), Queue: 128}
		},
	})
	f.Cleanup(indexnode.Run(keeping, s.Run))
	server := &message.Server{Handle: s.Handle, MaxBytes: message.MaxBytes}
	for _, body := range message.Requests() {
		f.Add(body)
	}
	testutil.Fuzz(f, func(t *testing.T, data []byte) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if response, err := server.Serve(ctx, data); err == nil && len(response) > message.MaxBytes {
			t.Fatalf("a response of %d bytes", len(response))
		}
	})
}
