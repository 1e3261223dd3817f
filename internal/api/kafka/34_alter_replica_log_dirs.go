package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/wire"
)

var (
	errOtherLogDir = refuse(kerr.LogDirNotFound, "a node keeps all its logs in one directory")
	errNotHosted   = refuse(kerr.ReplicaNotAvailable, "this node has no replica of the partition")
)

// AlterReplicaLogDirs (34), v0-v2. KIP-113. A node has only one log directory, so nothing is ever moved.
func (a *API) alterReplicaLogDirs(r *wire.Request) {
	req := r.Body.(*kmsg.AlterReplicaLogDirsRequest)
	resp := kmsg.NewAlterReplicaLogDirsResponse()
	places := map[string]int{} // positions of topics in the response: several directories may name one
	for _, dir := range req.Dirs {
		for _, rt := range dir.Topics {
			at, ok := places[rt.Topic]
			if !ok {
				at = len(resp.Topics)
				places[rt.Topic] = at
				resp.Topics = append(resp.Topics, kmsg.AlterReplicaLogDirsResponseTopic{Topic: rt.Topic})
			}
			for _, p := range rt.Partitions {
				resp.Topics[at].Partitions = append(resp.Topics[at].Partitions, kmsg.AlterReplicaLogDirsResponseTopicPartition{
					Partition: p, ErrorCode: a.codeOf(a.canBeIn(dir.Dir, rt.Topic, p)),
				})
			}
		}
	}
	r.Reply(&resp)
}

// canBeIn returns an error if a replica cannot be in a directory. Only cluster-wide administrators can ask, and not
// about a tenant's topics.
func (a *API) canBeIn(dir, topic string, partition int32) error {
	switch {
	case dir != a.logDir:
		return errOtherLogDir
	case a.logs.Failed() != nil:
		return kerr.KafkaStorageError
	}
	t, err := a.find(a.meta.Image(), "", topicRef{name: topic})
	switch {
	case err != nil:
		return err
	case partition < 0 || int(partition) >= len(t.Partitions):
		return errUnknownPartition
	case a.host.Get(manager.Key{Topic: t.ID, Number: partition}) == nil:
		return errNotHosted
	}
	return nil
}
