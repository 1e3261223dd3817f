package console

import (
	"context"
	"errors"
	"net/http"
	"path"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/units"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/service/leaderstats"
	"github.com/chronik-stream/chronik/internal/service/preview"
	"github.com/chronik-stream/chronik/partition/lag"
)

// requestor sends the requests of package preview to this node, in the user's name.
type requestor struct {
	c *Console
	q *request
}

var previewVersions = map[kmsg.Key]int16{kmsg.DescribeConfigs: 4, kmsg.ListConfigResources: 1}

// Request implements kmsg.Requestor.
func (r requestor) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	req.SetVersion(previewVersions[kmsg.Key(req.Key())])
	return ask[kmsg.Response](ctx, r.c, r.q, r.c.o.NodeID, req)
}

// Queues implements preview.Cluster.
func (r requestor) Queues(ctx context.Context, topic string) preview.Queues {
	q, queues := r.q, preview.Queues{}
	found, _ := r.c.leaders.Ask(ctx, leaderstats.Request{Tenant: q.login.Tenant, By: leaderstats.ByPartition, Topics: []string{topic}}, q.memory)
	for g := range q.image.Groups(q.login.Tenant) {
		if !g.IsShare() || !q.may.Sees(acl.Group, g.ID) {
			continue
		}
		for t, o := range lag.Partitions(q.image, g) {
			if t.Name == topic {
				line := offsetLineOf(t, o, found)
				queues.Add(g.ID, orLowest(line.Lag), line.Owed)
			}
		}
	}
	return queues
}

type configChange struct {
	Topic string  `json:"topic"` // empty for one that is yet to be created
	Name  string  `json:"name"`
	Value *string `json:"value"` // as the user has typed it; null resets the config
}

type configPreview struct {
	Value   *string  `json:"value"` // as Kafka's API takes it
	Effects []string `json:"effects"`
}

func (c *Console) previewConfig(ctx context.Context, q *request) (any, error) {
	var asked configChange
	if err := q.decode(&asked); err != nil {
		return nil, err
	}
	p := configPreview{Effects: []string{}}
	if asked.Value != nil {
		p.Value = new(units.ConfigNumber(asked.Name, *asked.Value))
		if err := checkValue(asked.Name, *p.Value); err != nil {
			return nil, err
		}
	}
	if asked.Topic == "" {
		return p, nil
	}
	effects, err := preview.TopicChange(ctx, requestor{c, q}, asked.Topic, map[string]*string{asked.Name: p.Value})
	p.Effects = append(p.Effects, effects...)
	return p, err
}

// checkValue suggests units, where the broker would only ask for a number.
func checkValue(name, value string) error {
	example := map[string]string{".ms": "a duration such as 12h or 3 days", ".bytes": "a size such as 500MB or 2GiB"}[path.Ext(name)]
	if _, err := strconv.ParseInt(value, 10, 64); err != nil && example != "" {
		return invalid("%s must be %s", name, example)
	}
	if err := config.Topic.Validate(name, value); err != nil {
		return invalid("%s", err)
	}
	return nil
}

func (c *Console) previewDeletion(ctx context.Context, q *request) (any, error) {
	t, err := c.topic(ctx, q, acl.Describe, q.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	effects, err := preview.TopicDeletion(ctx, requestor{c, q}, t.Name)
	if errors.Is(err, kerr.TopicAuthorizationFailed) { // a user may delete without DescribeConfigs
		err = nil
	}
	return append([]string{}, effects...), err
}

// listDrains describes each broker that is draining.
func (c *Console) listDrains(ctx context.Context, q *request) (any, error) {
	if !c.permissions(q).SeeCluster {
		return nil, refuse(http.StatusForbidden, "not authorized: this needs the DESCRIBE permission on the cluster")
	}
	cluster, drains := c.o.Cluster(), []preview.Drain{}
	dirs := c.describeMoving(ctx, q, &cluster)
	for _, b := range cluster.Brokers {
		if !b.Draining {
			continue
		}
		var leaving []preview.Move
		for _, p := range cluster.Reassignments {
			if slices.Contains(p.Removing, b.ID) {
				leaving = append(leaving, preview.Move{Topic: path.Join(p.Tenant, p.Topic), Partition: p.Partition, Replicas: p.Replicas, Adding: p.Adding})
			}
		}
		preview.Measure(leaving, dirs)
		drains = append(drains, preview.DrainOf(&cluster, &b, leaving))
	}
	return drains, nil
}

// describeMoving returns the sizes of the replicas that are being reassigned, from the brokers that respond.
func (c *Console) describeMoving(ctx context.Context, q *request, cluster *apitypes.Cluster) kadm.DescribedAllLogDirs {
	req, brokers := &kmsg.DescribeLogDirsRequest{Version: 4}, []int32{}
	for _, p := range cluster.Reassignments {
		req.Topics = append(req.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: path.Join(p.Tenant, p.Topic), Partitions: []int32{p.Partition}})
		brokers = append(brokers, p.Replicas...)
	}
	ctx, cancel := context.WithTimeout(ctx, leaderstats.Wait)
	defer cancel()
	all := kadm.DescribedAllLogDirs{}
	describe := func(ctx context.Context, broker int32) (*kmsg.DescribeLogDirsResponse, error) {
		own := *q // a Meter belongs to one goroutine
		own.memory = c.o.Budget.Memory.Meter(q.login.Tenant)
		defer own.memory.Release()
		return ask[*kmsg.DescribeLogDirsResponse](ctx, c, &own, broker, req)
	}
	fanout.Ask(ctx, slices.Compact(slices.Sorted(slices.Values(brokers))), describe, func(broker int32, resp *kmsg.DescribeLogDirsResponse) {
		all[broker] = kadm.DescribedLogDirs{}
		for _, d := range resp.Dirs {
			all[broker][d.Dir] = logDirOf(&d)
		}
	})
	return all
}

func logDirOf(d *kmsg.DescribeLogDirsResponseDir) kadm.DescribedLogDir {
	dir := kadm.DescribedLogDir{TotalBytes: d.TotalBytes, UsableBytes: d.UsableBytes, Topics: kadm.DescribedLogDirTopics{}}
	for _, t := range d.Topics {
		if dir.Topics[t.Topic] == nil {
			dir.Topics[t.Topic] = map[int32]kadm.DescribedLogDirPartition{}
		}
		for _, p := range t.Partitions {
			dir.Topics[t.Topic][p.Partition] = kadm.DescribedLogDirPartition{Size: p.Size}
		}
	}
	return dir
}
