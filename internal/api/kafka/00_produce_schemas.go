package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/service/schemaregistry"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/wire/record"
)

// withSchemaCheck validates a batch if its topic asks for that, and returns the guard to append it with.
//
// A batch that fails is rejected by that guard, under the lock of the append, and only if the log does not hold it
// already: its schema may have been deleted since the first attempt, and an error must mean that a batch never
// appears (I46).
func (a *API) withSchemaCheck(
	w write, h *manager.Partition, memory lender, batch record.Batch, guard partition.Guard,
) partition.Guard {
	rules := h.Config().Schemas
	if !rules.On() || a.schemas == nil {
		return guard
	}
	topic := schemaregistry.Topic{Tenant: w.topic.Tenant, Name: w.topic.Name, Rules: rules}
	err := a.withOpenRecords(memory, len(batch), func(limits record.Limits) error {
		return a.schemas.Validate(w.ctx, topic, func(visit func(*record.Record) error) error {
			return batch.Each(limits, visit)
		})
	})
	if err == nil {
		return guard
	}
	retriable := errors.Is(err, errNoMemoryToOpen)
	if errors.Is(err, schemaregistry.ErrUndecided) {
		retriable, err = true, refuse(kerr.NotEnoughReplicas, err.Error())
	}
	return func(leaderEpoch int32) (log.AppendOptions, error) {
		if l := h.Replica.Log(); !l.Holds(batch) {
			if retriable && batch.ProducerID() != record.NoProducer {
				l.AwaitAgain(batch)
			}
			return log.AppendOptions{}, err
		}
		if guard == nil {
			return log.AppendOptions{}, nil
		}
		return guard(leaderEpoch)
	}
}
