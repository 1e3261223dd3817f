package status

import (
	"maps"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

func (s *Node) Raft() apitypes.Raft {
	st := s.meta.Stats()
	out := apitypes.Raft{
		State: st.State, Term: st.Term, Leader: st.Leader,
		LastIndex: st.LastIndex, CommitIndex: st.CommitIndex, AppliedIndex: st.AppliedIndex,
		Servers:  []apitypes.RaftServer{},
		Snapshot: apitypes.RaftSnapshot{Index: st.Snapshot.Index, Term: st.Snapshot.Term},
	}
	for _, server := range st.Servers {
		out.Servers = append(out.Servers, apitypes.RaftServer{
			ID: server.ID, Address: server.Address, Suffrage: server.Suffrage, LastContactMS: server.LastContactMs,
		})
	}
	return out
}

func (s *Node) Topics() []apitypes.Topic {
	var list []apitypes.Topic
	for t := range s.meta.Image().Topics(s.tenant) {
		list = append(list, s.topic(t))
	}
	return list
}

func (s *Node) topic(t *raftmeta.Topic) apitypes.Topic {
	out := apitypes.Topic{
		Name: t.Name, ID: t.ID.String(), Partitions: len(t.Partitions), ReplicationFactor: t.ReplicationFactor(),
	}
	for i := range t.Partitions {
		if h := s.host.Get(manager.Key{Topic: t.ID, Number: int32(i)}); h != nil {
			out.Bytes += h.Replica.Log().Size()
		}
	}
	return out
}

func (s *Node) Topic(name string) (apitypes.TopicDetail, bool) {
	t, ok := s.meta.Image().Topic(s.tenant, name)
	if !ok {
		return apitypes.TopicDetail{}, false
	}
	out := apitypes.TopicDetail{Topic: s.topic(t), Configs: map[string]string{}, Searchable: config.Searchable(t.Config)}
	maps.Copy(out.Configs, t.Config)
	for i := range t.Partitions {
		p := &t.Partitions[i]
		hp := apitypes.Partition{
			Partition: int32(i), Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas, ISR: shown(p.ISR),
			ELR: shown(p.ELR), Adding: shown(p.Adding), Removing: shown(p.Removing),
			LogStart: -1, HighWatermark: -1, LogEnd: -1, Lag: []apitypes.FollowerLag{},
		}
		if h := s.host.Get(manager.Key{Topic: t.ID, Number: int32(i)}); h != nil {
			o := h.Replica.Offsets()
			hp.LogStart, hp.HighWatermark, hp.LogEnd, hp.Bytes = o.Start, o.HighWatermark, o.End, h.Replica.Log().Size()
			hp.Lag = s.lagOf(t, h)
			hp.Index = s.index(h.Key)
			out.TotalCount += o.HighWatermark - o.Start
		}
		out.Partition = append(out.Partition, hp)
	}
	return out, true
}
