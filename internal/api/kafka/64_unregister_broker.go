package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// UnregisterBroker (64), v0. KIP-631. Kafka unregisters a broker that still has replicas, which are then missing
// permanently. Here they must be reassigned first.
func (a *API) unregisterBroker(r *wire.Request) {
	req := r.Body.(*kmsg.UnregisterBrokerRequest)
	resp := kmsg.NewUnregisterBrokerResponse()
	ctx, cancel := a.bounded(r, 0)
	defer cancel()
	err := a.removeBroker(ctx, req.BrokerID)
	resp.ErrorCode, resp.ErrorMessage = a.codeOf(err), messageOf(err)
	r.Reply(&resp)
}

// fenceWait is how long a removal waits for the controller to fence a broker after its graceful shutdown.
const fenceWait = 3 * time.Second

func (a *API) removeBroker(ctx context.Context, id int32) error {
	img := a.meta.Image()
	broker, ok := img.Broker(id)
	if !ok {
		return refuse(kerr.BrokerIDNotRegistered, fmt.Sprintf("broker %d is not registered", id))
	}
	a.meta.Await(ctx, time.Now().Add(fenceWait), func(img *raftmeta.Image) bool {
		now, ok := img.Broker(id)
		return !ok || now.State != raftmeta.ShuttingDown
	})
	_, err := a.meta.Propose(ctx, &raftmeta.RemoveBroker{ID: id, Epoch: broker.Epoch})
	if errors.Is(err, raftmeta.ErrBrokerInUse) {
		return refuse(kerr.InvalidRequest, inUse(a.meta.Image(), id))
	}
	if err != nil {
		return err
	}
	a.logger.Info("broker removed", "broker", id, "state", broker.State)
	a.host.CatchUp()
	return nil
}

// inUse describes what prevents a broker from being removed.
func inUse(img *raftmeta.Image, id int32) string {
	replicas, example := 0, ""
	for t := range img.AllTopics() {
		for i := range t.Partitions {
			if slices.Contains(t.Partitions[i].Replicas, id) {
				replicas++
				example = fmt.Sprintf("%s-%d", t.Name, i)
				if t.Tenant != "" {
					example += " of tenant " + t.Tenant
				}
			}
		}
	}
	if replicas > 0 {
		return fmt.Sprintf("broker %d holds %d replicas, one of them of %s: move them to others first", id, replicas, example)
	}
	return fmt.Sprintf("broker %d is not fenced: stop it first, and wait until it is", id)
}
