package kafka

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// DescribeConfigs (32), v0-v4. KIP-133, 226, 569. A null or empty list of keys asks for all of them;
// keys that are not known are left out.
func (a *API) describeConfigs(r *wire.Request) {
	req := r.Body.(*kmsg.DescribeConfigsRequest)
	resp, who := kmsg.NewDescribeConfigsResponse(), a.caller(r)
	for _, asked := range req.Resources {
		res := kmsg.NewDescribeConfigsResponseResource()
		res.ResourceType, res.ResourceName = asked.ResourceType, asked.ResourceName
		res.Configs = []kmsg.DescribeConfigsResponseResourceConfig{}
		values, err := a.resolveConfig(who, asked.ResourceType, asked.ResourceName)
		res.ErrorCode, res.ErrorMessage = a.codeOf(err), messageOf(err)
		if len(asked.ConfigNames) == 0 {
			res.Configs = slices.Grow(res.Configs, len(values))
		}
		for _, v := range values {
			if len(asked.ConfigNames) == 0 || slices.Contains(asked.ConfigNames, v.Name) {
				res.Configs = append(res.Configs, describeConfig(v, req))
			}
		}
		resp.Resources = append(resp.Resources, res)
	}
	r.Reply(&resp)
}

func describeConfig(v config.Value, req *kmsg.DescribeConfigsRequest) kmsg.DescribeConfigsResponseResourceConfig {
	c := kmsg.NewDescribeConfigsResponseResourceConfig()
	c.Name, c.Value = v.Name, v.Shown()
	c.ReadOnly, c.IsSensitive = v.ReadOnly, v.Hidden()
	c.IsDefault = v.Source == config.SourceDefault
	c.Source, c.ConfigType = kmsg.ConfigSource(v.Source), kmsg.ConfigType(v.Type)
	if req.IncludeSynonyms {
		for _, s := range v.Synonyms {
			c.ConfigSynonyms = append(c.ConfigSynonyms, kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{
				Name: s.Name, Value: s.Shown(), Source: kmsg.ConfigSource(s.Source),
			})
		}
	}
	if req.IncludeDocumentation {
		c.Documentation = nullable(v.Doc)
	}
	return c
}

// resolveConfig returns every key of a resource with its effective value.
func (a *API) resolveConfig(who caller, kind kmsg.ConfigResourceType, name string) ([]config.Value, error) {
	if err := who.onConfigs(acl.DescribeConfigs, configTarget{kind, name}); err != nil {
		return nil, err
	}
	img := a.meta.Image()
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		if err := admin.CheckTopicName(name); err != nil {
			return nil, err
		}
		topic, err := a.resolve(img, who, acl.DescribeConfigs, topicRef{name: name})
		if err != nil {
			return nil, err
		}
		return append(config.ResolveTopic(topic.Config, a.settings.Layers()).Values(), config.MirrorValues(topic.Config)...), nil
	case kmsg.ConfigResourceTypeBroker:
		return a.resolveBroker(img, who.tenant, name)
	case kmsg.ConfigResourceTypeGroupConfig:
		if name == "" {
			return nil, errNamelessGroup
		}
		return config.ResolveGroup(img.ConfigOf(groupConfigs(who.tenant, name)), a.settings.Layers()).Values(), nil
	case kmsg.ConfigResourceTypeBrokerLogger:
		return a.resolveLoggers(who.tenant, name)
	}
	return nil, refuse(kerr.InvalidRequest, fmt.Sprintf("resource type %d has no configs here", kind))
}

// resolveBroker returns a broker's configs. A tenant other than the default one sees only those that affect topics.
func (a *API) resolveBroker(img *raftmeta.Image, tenant, name string) (values []config.Value, err error) {
	if name == "" { // the cluster-wide dynamic defaults, and nothing else
		values = config.DynamicDefaults(img.Config(raftmeta.BrokerResource, ""))
	} else if err = a.admin.CheckBrokerName(name); err == nil {
		values = config.ResolveBroker(a.settings.Layers()).Values()
	}
	if tenant == "" {
		return values, err
	}
	return slices.DeleteFunc(slices.Clone(values), func(v config.Value) bool { return !config.IsAboutTopics(v.Name) }), err
}
