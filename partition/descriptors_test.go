package partition

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/memfs"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

func TestAppendsThatWaitForDescriptorsBlockNoOtherWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const usable = 8
		dir, err := log.OpenDir(log.DirOptions{Path: "/log", FS: memfs.New(), MaxOpenFiles: 2, MaxUsedFiles: usable})
		if err != nil {
			t.Fatal(err)
		}
		defer dir.Close()
		lead := func(tenant string, number int32) *Replica {
			id := log.Ident{Tenant: tenant, Topic: "t", TopicID: uuid.ID{tenant[0]}, Partition: number}
			l, err := dir.Open(id, log.Config{FlushMode: log.Sync})
			if err != nil {
				t.Fatal(err)
			}
			r := New(l)
			if err := r.Lead(self, alone(1), time.Now()); err != nil {
				t.Fatal(err)
			}
			return r
		}
		write := func(r *Replica) {
			builder := record.NewBuilder(record.Spec{})
			added := builder.Add(&record.Record{})
			batch, built := builder.Build(nil)
			_, err := r.Append(batch, AcksNone, nil)
			if err := errors.Join(added, built, err); err != nil {
				t.Error(err)
			}
		}
		began := time.Now()
		for number := range int32(usable) {
			write(lead("greedy", number))
		}
		waiting := lead("greedy", usable)
		var work sync.WaitGroup
		work.Go(func() { write(waiting) })
		synctest.Wait()
		if waiting.Log().EndOffset() != 0 {
			t.Error("an append took a descriptor beyond the limit")
		}
		if !waiting.mu.TryLock() {
			t.Fatal("the append waits with a lock that the group commit needs")
		}
		waiting.mu.Unlock()
		write(lead("quiet", 0))
		if time.Since(began) > 0 {
			t.Errorf("another tenant waited for %v", time.Since(began))
		}

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		if err := dir.Run(ctx); err != nil || waiting.Log().DurableOffset() != 1 {
			t.Errorf("after a group commit: %v, durable up to %d", err, waiting.Log().DurableOffset())
		}
		work.Wait()
	})
}
