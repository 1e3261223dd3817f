package admin

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// ConfigEdit changes the config of one resource. All of it applies, or none.
type ConfigEdit struct {
	Tenant string
	Name   string // of the topic, group or broker; empty for the defaults of all brokers
	Change raftmeta.ConfigChange
	DryRun bool
}

// AlterTopicConfig changes the overrides of a topic.
func (s *Service) AlterTopicConfig(ctx context.Context, e ConfigEdit) error {
	return s.alterConfig(ctx, "TOPIC", e, func(img *raftmeta.Image) (raftmeta.Command, error) {
		topic, err := findTopic(img, e.Tenant, e.Name)
		if err != nil {
			return nil, err
		}
		old := config.WithoutMirror(topic.Config)
		change, err := withPolicyRules(img, topic, e.Change)
		if err != nil {
			return nil, err
		}
		if config.IsMirror(topic.Config) {
			change, err = localChange(topic.Config, change)
			if err != nil {
				return nil, err
			}
		}
		if err := checkChange(img, config.Topic, old, change); err != nil {
			return nil, err
		}
		next := change.Applied(old)
		if err := checkSearchConfig(next); err != nil {
			return nil, err
		}
		if err := s.checkTier(img, old, next); err != nil {
			return nil, err
		}
		return &raftmeta.SetTopicConfig{ID: topic.ID, Change: keepHidden(topic.Config, change)}, nil
	})
}

// AlterGroupConfig changes the overrides of a consumer group, which need not exist.
func (s *Service) AlterGroupConfig(ctx context.Context, e ConfigEdit) error {
	return s.alterConfig(ctx, "GROUP_CONFIG", e, func(img *raftmeta.Image) (raftmeta.Command, error) {
		if e.Name == "" {
			return nil, reject(ErrInvalidRequest, "a group has a name")
		}
		old := img.ConfigOf(raftmeta.ConfigKey{Type: raftmeta.GroupResource, Name: e.Name, Tenant: e.Tenant})
		if err := checkChange(img, config.Group, old, e.Change); err != nil {
			return nil, err
		}
		if err := config.CheckGroup(e.Change.Applied(old), s.o.Settings.Layers()); err != nil {
			return nil, reject(ErrInvalidConfig, "%v", err)
		}
		return &raftmeta.SetConfig{Type: raftmeta.GroupResource, Name: e.Name, Change: e.Change, Tenant: e.Tenant}, nil
	})
}

// AlterBrokerConfig changes the dynamic config of this broker, or the defaults of all. It calls isSuper, which reports
// whether the caller may act as a super user, only if the edit changes an authorization config.
func (s *Service) AlterBrokerConfig(ctx context.Context, e ConfigEdit, isSuper func() bool) error {
	return s.alterConfig(ctx, "BROKER", e, func(img *raftmeta.Image) (raftmeta.Command, error) {
		name := e.Name
		switch {
		case e.Tenant != "":
			return nil, reject(ErrSuperUsersOnly, "not authorized for this operation on the cluster")
		case slices.ContainsFunc(e.Change.Ops, func(op raftmeta.ConfigOp) bool { return op.Key == config.Draining }):
			return planDraining(img, name, e.Change)
		case name != "":
			if err := s.CheckBrokerName(name); err != nil {
				return nil, err
			}
			name = strconv.Itoa(int(s.o.NodeID)) // "01" and "1" are one broker
		}
		old := img.Config(raftmeta.BrokerResource, name)
		change := resolveSuperUsers(old, e.Change)
		if err := checkBrokerChange(img, old, change); err != nil {
			return nil, err
		}
		if err := s.checkSecurity(img, name, change, isSuper); err != nil {
			return nil, err
		}
		return setBrokerConfig(img, name, change), nil
	})
}

// CheckBrokerName checks that the name of a broker resource is the id of this broker.
func (s *Service) CheckBrokerName(name string) error {
	if id, err := strconv.ParseInt(name, 10, 32); err != nil || int32(id) != s.o.NodeID {
		return reject(ErrInvalidRequest, "unexpected broker id %q, expected %d", name, s.o.NodeID)
	}
	return nil
}

func (s *Service) alterConfig(
	ctx context.Context, kind string, e ConfigEdit, plan func(*raftmeta.Image) (raftmeta.Command, error),
) error {
	err := s.Retry(ctx, dependsOnImage, func() error {
		cmd, err := plan(s.o.Meta.Image())
		if err == nil && !e.DryRun {
			_, err = s.o.Meta.Propose(ctx, cmd)
		}
		return err
	})
	if err != nil || e.DryRun {
		return err
	}
	s.logger(e.Tenant).Info("config changed",
		"type", kind, "name", e.Name, "changes", len(e.Change.Ops), "replace", e.Change.Replace)
	s.o.Reconcile()
	return nil
}

// planDraining turns the config that drains a broker into its command. It may name any broker, because the one to drain
// may be down.
func planDraining(img *raftmeta.Image, name string, change raftmeta.ConfigChange) (raftmeta.Command, error) {
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		return nil, reject(ErrInvalidRequest, "config %s belongs to one broker, and %q is none", config.Draining, name)
	}
	if len(change.Ops) > 1 {
		return nil, reject(ErrInvalidRequest, "config %s cannot be altered together with others", config.Draining)
	}
	if _, ok := img.Broker(int32(id)); !ok {
		return nil, reject(ErrInvalidRequest, "broker %d is not registered", id)
	}
	if err := checkChange(img, config.Broker, nil, change); err != nil {
		return nil, err
	}
	draining := change.Applied(nil)[config.Draining] == "true"
	return &raftmeta.SetDraining{ID: int32(id), Draining: draining}, nil
}

// checkChange validates each key and the resulting config. An unknown key can be deleted: MirrorMaker deletes every
// default of its source, which may be of any release.
func checkChange(img *raftmeta.Image, keys *config.Schema, old map[string]string, change raftmeta.ConfigChange) error {
	for _, op := range change.Ops {
		key, known := keys.Lookup(op.Key)
		switch {
		case op.Kind == raftmeta.ConfigDelete:
		case !known:
			return reject(ErrInvalidConfig, "unknown config name: %s", op.Key)
		case editsList(op) && key.Type != config.TypeList:
			return reject(ErrInvalidConfig, "config %s is no list: it cannot be appended to or subtracted from", op.Key)
		case op.Kind != raftmeta.ConfigExpect && key.Level > img.FeatureLevel():
			return rejectNewConfig(key)
		}
	}
	if err := keys.ValidateAll(change.Applied(old)); err != nil {
		return reject(ErrInvalidConfig, "%v", err)
	}
	return nil
}

// errNewConfig is an ErrInvalidConfig that a higher feature level lifts.
var errNewConfig = fmt.Errorf("%w", ErrInvalidConfig)

func rejectNewConfig(key *config.Key) error {
	return reject(errNewConfig, "config %s needs feature level %d: upgrade all nodes, then run `chronik cluster upgrade`", key.Name, key.Level)
}

func editsList(op raftmeta.ConfigOp) bool {
	return op.Kind == raftmeta.ConfigAppend || op.Kind == raftmeta.ConfigSubtract
}

func checkBrokerChange(img *raftmeta.Image, old map[string]string, change raftmeta.ConfigChange) error {
	for _, op := range change.Ops {
		if key, known := config.Broker.Lookup(op.Key); known && key.ReadOnly && op.Kind != raftmeta.ConfigDelete {
			return reject(ErrInvalidRequest,
				"config %s cannot be changed while the broker runs: set it with --set and restart", op.Key)
		}
	}
	return checkChange(img, config.Broker, old, change)
}

// checkTier validates a change of a topic's overrides against the rules of tiered storage.
func (s *Service) checkTier(img *raftmeta.Image, old, next map[string]string) error {
	err := config.CheckTier(old, next, s.o.Settings.Layers())
	if err == nil && !config.Tiered(old) && config.Tiered(next) && s.o.CheckStore != nil {
		err = s.o.CheckStore(img)
	}
	if err != nil {
		return reject(ErrInvalidConfig, "%v", err)
	}
	return nil
}

// checkSearchConfig validates the topic configs that only the index can parse, above all search.fields.
func checkSearchConfig(overrides map[string]string) error {
	if _, err := mapping.ParseConfig(overrides); err != nil {
		return reject(ErrInvalidConfig, "config %v", err)
	}
	return nil
}
