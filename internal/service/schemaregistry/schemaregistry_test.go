package schemaregistry

import (
	"context"
	"errors"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// follower has an image that is as old as its last catch-up or proposal.
type follower struct {
	committed, image *raftmeta.Image
	partitioned      bool
}

func (f *follower) Image() *raftmeta.Image { return f.image }

func (f *follower) CatchUp(context.Context) error {
	if f.partitioned {
		return raftmeta.ErrNotLeader
	}
	f.image = f.committed
	return nil
}

func (f *follower) Propose(_ context.Context, cmd raftmeta.Command) (result raftmeta.Result, err error) {
	f.committed, result, err = raftmeta.Apply(f.committed, f.committed.Index()+1, 1, cmd)
	f.image = f.committed
	return result, err
}

const order = `{"type":"record","name":"Order","fields":[{"name":"item","type":"string"},{"name":"n","type":"long"}]}`

// registryWithOrder returns a registry that has the schema order as t-value, and a record of it.
func registryWithOrder(t testing.TB) (*Registry, *follower, *record.Record) {
	meta := &follower{committed: raftmeta.NewImage(), image: raftmeta.NewImage()}
	r, _ := New(t.Context(), Options{Meta: meta, Budget: budget.New(budget.Options{}), Tasks: new(tasks.Group)})
	q := Request{Subject: "t-value", Schema: confluent.Schema{Text: order}, Check: func(View) error { return nil }}
	if _, err := r.Register(t.Context(), q); err != nil {
		t.Fatal(err)
	}
	return r, meta, &record.Record{Value: []byte("\x00\x00\x00\x00\x01\x06tea\x02")}
}

func TestANodeThatLagsNeverSaysMissing(t *testing.T) {
	r, meta, rec := registryWithOrder(t)
	topic := Topic{Name: "t", Rules: config.SchemaValidation{Value: config.TopicNameStrategy}}
	for _, meta.partitioned = range []bool{true, false} {
		meta.image = raftmeta.NewImage()
		err := r.Read(t.Context(), "", func(v View) error {
			_, err := v.Version("t-value", Latest, false)
			return err
		})
		if (err != nil || meta.partitioned) && confluent.Is(err, confluent.Unavailable) != meta.partitioned {
			t.Errorf("read, partitioned %t: %v", meta.partitioned, err)
		}
		meta.image = raftmeta.NewImage()
		err = r.Validate(t.Context(), topic, func(visit func(*record.Record) error) error { return visit(rec) })
		if errors.Is(err, ErrUndecided) != meta.partitioned || err != nil && !meta.partitioned {
			t.Errorf("produce, partitioned %t: %v", meta.partitioned, err)
		}
	}
}

func BenchmarkValidate(b *testing.B) {
	const records = 100
	r, _, rec := registryWithOrder(b)
	for name, payload := range map[string]bool{"id": false, "payload": true} {
		b.Run(name, func(b *testing.B) {
			topic := Topic{Name: "t", Rules: config.SchemaValidation{Value: config.TopicNameStrategy, Payload: payload}}
			for b.Loop() {
				err := r.Validate(b.Context(), topic, func(visit func(*record.Record) error) (err error) {
					for i := 0; i < records && err == nil; i++ {
						err = visit(rec)
					}
					return err
				})
				if err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*records), "ns/record")
		})
	}
}
