package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// DescribeLogDirs (35), v0-v5. KIP-113, 784, 827. Null topics ask for all.
func (a *API) describeLogDirs(r *wire.Request) {
	req := r.Body.(*kmsg.DescribeLogDirsRequest)
	resp := kmsg.NewDescribeLogDirsResponse()
	dir := kmsg.NewDescribeLogDirsResponseDir()
	dir.Dir = a.logDir
	dir.TotalBytes, dir.UsableBytes = -1, -1
	if a.logs.Failed() != nil {
		dir.ErrorCode = kerr.KafkaStorageError.Code
	} else if r.Session.Tenant != "" {
		dir.Dir = "log" // tenants must not see the path or the disk usage
	} else if usage, err := a.logs.Usage(); err == nil {
		dir.TotalBytes, dir.UsableBytes = usage.Total, usage.Free
	}
	dir.Topics = a.logDirTopics(r.Session.Tenant, req.Topics)
	resp.Dirs = append(resp.Dirs, dir)
	r.Reply(&resp)
}

func (a *API) logDirTopics(tenant string, asked []kmsg.DescribeLogDirsRequestTopic) []kmsg.DescribeLogDirsResponseDirTopic {
	img := a.meta.Image()
	topics := []kmsg.DescribeLogDirsResponseDirTopic{}
	if asked == nil {
		for t := range img.Topics(tenant) {
			topics = append(topics, a.logDirTopic(t, func(int32) bool { return true }))
		}
		return topics
	}
	wanted := map[string][]int32{} // a topic may be named several times
	for _, a := range asked {
		wanted[a.Topic] = append(wanted[a.Topic], a.Partitions...)
	}
	for name, partitions := range wanted {
		if t, ok := img.Topic(tenant, name); ok {
			found := a.logDirTopic(t, func(p int32) bool { return slices.Contains(partitions, p) })
			if len(found.Partitions) > 0 {
				topics = append(topics, found)
			}
		}
	}
	return topics
}

func (a *API) logDirTopic(t *raftmeta.Topic, wanted func(int32) bool) kmsg.DescribeLogDirsResponseDirTopic {
	out := kmsg.NewDescribeLogDirsResponseDirTopic()
	out.Topic = t.Name
	for i := range t.Partitions {
		if h := a.host.Get(manager.Key{Topic: t.ID, Number: int32(i)}); h != nil && wanted(int32(i)) {
			out.Partitions = append(out.Partitions, kmsg.DescribeLogDirsResponseDirTopicPartition{
				Partition: int32(i), Size: h.Replica.Log().Size(), // leaders do not lag
			})
		}
	}
	return out
}
