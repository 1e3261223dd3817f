package kafka

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/security/authn"
	"github.com/chronik-stream/chronik/raftmeta"
)

// requested holds the changes that a request asks for, by the resources that changesOf names.
type requested map[string][]string

// maxRequested bounds the items of one resource. The audit log shortens long lines anyway.
const maxRequested = 500

func (r requested) add(resource, format string, args ...any) {
	resource = strings.TrimSuffix(resource, " ")
	if len(r[resource]) < maxRequested {
		r[resource] = append(r[resource], fmt.Sprintf(format, args...))
	}
}

// requestedBy describes the changes in a request, without secrets. It is empty if the resource alone describes the
// change.
func requestedBy(req kmsg.Request) (r requested, dryRun bool) {
	r = requested{}
	switch req := req.(type) {
	case *kmsg.CreateTopicsRequest:
		r.newTopics(req)
		return r, req.ValidateOnly
	case *kmsg.CreatePartitionsRequest:
		for _, t := range req.Topics {
			r.add("topic "+t.Topic, "partitions=%d", t.Count)
		}
		return r, req.ValidateOnly
	case *kmsg.AlterConfigsRequest:
		r.replacedConfigs(req)
		return r, req.ValidateOnly
	case *kmsg.IncrementalAlterConfigsRequest:
		r.alteredConfigs(req)
		return r, req.ValidateOnly
	case *kmsg.AlterClientQuotasRequest:
		r.quotas(req)
		return r, req.ValidateOnly
	case *kmsg.UpdateFeaturesRequest:
		for _, f := range req.FeatureUpdates {
			r.add("features", "%s=%d", f.Feature, f.MaxVersionLevel)
		}
		return r, req.ValidateOnly
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		for _, d := range req.Deletions {
			r.add("user "+d.Name, "remove %s", authn.MechanismOf(raftmeta.ScramMechanism(d.Mechanism)))
		}
		for _, u := range req.Upsertions {
			r.add("user "+u.Name, "set %s", authn.MechanismOf(raftmeta.ScramMechanism(u.Mechanism)))
		}
	default:
		r.partitions(req)
	}
	return r, false
}

func (r requested) newTopics(req *kmsg.CreateTopicsRequest) {
	for _, t := range req.Topics {
		resource := "topic " + t.Topic
		if n := max(int(t.NumPartitions), len(t.ReplicaAssignment)); n > 0 {
			r.add(resource, "partitions=%d", n)
		}
		if t.ReplicationFactor > 0 {
			r.add(resource, "replication factor=%d", t.ReplicationFactor)
		}
		for _, c := range t.Configs {
			r.add(resource, "%s=%s", c.Name, auditedValue(kmsg.ConfigResourceTypeTopic, c.Name, c.Value))
		}
	}
}

func configsOf(kind kmsg.ConfigResourceType, name string) string {
	return "configs of " + strings.ToLower(kind.String()) + " " + name
}

func (r requested) replacedConfigs(req *kmsg.AlterConfigsRequest) {
	for _, res := range req.Resources {
		resource := configsOf(res.ResourceType, res.ResourceName)
		r.add(resource, "remove all")
		for _, c := range res.Configs {
			r.add(resource, "%s=%s", c.Name, auditedValue(res.ResourceType, c.Name, c.Value))
		}
	}
}

func (r requested) alteredConfigs(req *kmsg.IncrementalAlterConfigsRequest) {
	for _, res := range req.Resources {
		resource := configsOf(res.ResourceType, res.ResourceName)
		for _, c := range res.Configs {
			switch value := auditedValue(res.ResourceType, c.Name, c.Value); c.Op {
			case kmsg.IncrementalAlterConfigOpDelete:
				r.add(resource, "remove %s", c.Name)
			case kmsg.IncrementalAlterConfigOpAppend:
				r.add(resource, "%s+=%s", c.Name, value)
			case kmsg.IncrementalAlterConfigOpSubtract:
				r.add(resource, "%s-=%s", c.Name, value)
			default:
				r.add(resource, "%s=%s", c.Name, value)
			}
		}
	}
}

// auditedValue hides the value of a sensitive config, and of an unknown one, which may be a password meant for Kafka.
func auditedValue(kind kmsg.ConfigResourceType, name string, value *string) string {
	schema := config.Broker
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		schema = config.Topic
	case kmsg.ConfigResourceTypeGroupConfig:
		schema = config.Group
	case kmsg.ConfigResourceTypeBrokerLogger:
		return said(value)
	}
	if key, known := schema.Lookup(name); !known || key.Sensitive {
		return "[hidden]"
	}
	return said(value)
}

func (r requested) quotas(req *kmsg.AlterClientQuotasRequest) {
	for _, e := range req.Entries {
		resource := "quota of " + entityText(e.Entity)
		for _, op := range e.Ops {
			if op.Remove {
				r.add(resource, "remove %s", op.Key)
			} else {
				r.add(resource, "%s=%s", op.Key, strconv.FormatFloat(op.Value, 'f', -1, 64))
			}
		}
	}
}

// partitions covers the requests that list partitions.
func (r requested) partitions(req kmsg.Request) {
	switch req := req.(type) {
	case *kmsg.DeleteRecordsRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				r.add(fmt.Sprintf("partition %s-%d", t.Topic, p.Partition), "before offset %d", p.Offset)
			}
		}
	case *kmsg.OffsetDeleteRequest:
		resource := "offsets of group " + req.Group
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				r.add(resource, "%s-%d", t.Topic, p.Partition)
			}
		}
	case *kmsg.AlterShareGroupOffsetsRequest:
		resource := "offsets of group " + req.GroupID
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				r.add(resource, "%s-%d=%d", t.Topic, p.Partition, p.StartOffset)
			}
		}
	case *kmsg.DeleteShareGroupOffsetsRequest:
		resource := "offsets of group " + req.GroupID
		for _, t := range req.Topics {
			r.add(resource, "%s", t.Topic)
		}
	case *kmsg.AlterPartitionAssignmentsRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				if resource := fmt.Sprintf("replicas of %s-%d", t.Topic, p.Partition); p.Replicas == nil {
					r.add(resource, "cancel")
				} else {
					r.add(resource, "%v", p.Replicas)
				}
			}
		}
	case *kmsg.ElectLeadersRequest:
		r.add("leaders", "unclean=%t", req.ElectionType != 0)
		for _, t := range req.Topics {
			r.add("leaders", "%s %v", t.Topic, t.Partitions)
		}
	}
}
