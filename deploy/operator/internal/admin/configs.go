package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConfigChange sets configs, and deletes those whose value is nil.
type ConfigChange map[string]*string

// ClusterConfigs returns the cluster-wide dynamic values of the given keys.
func (c *Conn) ClusterConfigs(ctx context.Context, keys []string) (map[string]string, error) {
	configs, err := c.configs(ctx, kmsg.ConfigResourceTypeBroker, kmsg.ConfigSourceDynamicDefaultBrokerConfig,
		map[string][]string{"": keys})
	return configs[""], err
}

// AlterClusterConfigs changes dynamic configs of all brokers.
func (c *Conn) AlterClusterConfigs(ctx context.Context, change ConfigChange) error {
	return c.alterConfigs(ctx, kmsg.ConfigResourceTypeBroker, "", change)
}

// TopicConfigs returns each topic's overrides of the given keys.
func (c *Conn) TopicConfigs(ctx context.Context, keys map[string][]string) (map[string]map[string]string, error) {
	return c.configs(ctx, kmsg.ConfigResourceTypeTopic, kmsg.ConfigSourceDynamicTopicConfig, keys)
}

// AlterTopicConfigs changes the overrides of one topic, all or none.
func (c *Conn) AlterTopicConfigs(ctx context.Context, topic string, change ConfigChange) error {
	return c.alterConfigs(ctx, kmsg.ConfigResourceTypeTopic, topic, change)
}

func (c *Conn) configs(
	ctx context.Context, kind kmsg.ConfigResourceType, source kmsg.ConfigSource, keys map[string][]string,
) (map[string]map[string]string, error) {
	var resources []kmsg.DescribeConfigsRequestResource
	for name, keys := range keys {
		resources = append(resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kind, ResourceName: name, ConfigNames: keys,
		})
	}
	found := map[string]map[string]string{}
	for chunk := range slices.Chunk(resources, 500) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		req.Resources = chunk
		resp, err := request[*kmsg.DescribeConfigsResponse](ctx, c, req)
		if err != nil {
			return nil, err
		}
		for _, r := range resp.Resources {
			if err := failure(r.ErrorCode, r.ErrorMessage); err != nil {
				return nil, err
			}
			found[r.ResourceName] = map[string]string{}
			for _, config := range r.Configs {
				if config.Source == source {
					found[r.ResourceName][config.Name] = text(config.Value)
				}
			}
		}
	}
	return found, nil
}

func (c *Conn) alterConfigs(ctx context.Context, kind kmsg.ConfigResourceType, name string, change ConfigChange) error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, key := range slices.Sorted(maps.Keys(change)) { // so that the same error is reported each time
		config := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: change[key]}
		if config.Value == nil {
			config.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, config)
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, resource)
	resp, err := request[*kmsg.IncrementalAlterConfigsResponse](ctx, c, req)
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		err = cmp.Or(err, failure(r.ErrorCode, r.ErrorMessage))
	}
	return err
}
