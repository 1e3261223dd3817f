package broker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/api/kafka"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// publishProtections tells the other nodes which startup settings protect this node's data, so that all use the safest; see
// config.Protection. It comes after the registration, because only the values of registered brokers count.
func (b *Broker) publishProtections(ctx context.Context) error {
	img := b.meta.Image()
	values, inherited := b.publication()
	b.warnOfOthers(img, values, inherited)
	own := publishedBy(b.nodeID)
	if !maps.Equal(values, img.Config(raftmeta.BrokerResource, own)) {
		if err := b.replaceConfig(ctx, own, values); err != nil {
			return err
		}
	}
	return b.forgetRemoved(ctx, img)
}

func (b *Broker) publication() (values map[string]string, inherited []string) {
	inheritable := b.settings.Broker().Safest
	if !b.restored {
		inheritable = b.settings.Broker().Published.Inheritable(b.nodeID)
	}
	values, inherited = b.start().Publication(inheritable)
	values[config.GossipKeyID] = cluster.GossipKeyID(b.options.GossipKey)
	for _, p := range b.ports[1:] {
		s := &p.security
		values[config.ListenerRules(p.name)] = fmt.Sprintf("tls=%s client-cert=%s tenant=%s mechanisms=%v",
			s.tlsMode(), cmp.Or(s.ClientCert, "default"), p.terms.Tenant, slices.Sorted(slices.Values(p.terms.Mechanisms)))
	}
	return values, inherited
}

// warnOfOthers logs what status will show, because a difference can take away the permission to run status.
func (b *Broker) warnOfOthers(img *raftmeta.Image, values map[string]string, inherited []string) {
	for _, name := range inherited {
		b.logger.Warn("a setting that protects data was omitted, so the node takes the cluster's value; "+
			"add it, or give another value, or remove it from all nodes with --unset "+name, "name", name)
	}
	if b.restored { // the others are those of the backup; see checkOmitted
		return
	}
	all := config.Published{}
	maps.Copy(all, b.settings.Broker().Published)
	all[b.nodeID] = values
	for _, difference := range all.Differences(img.Config(raftmeta.BrokerResource, "")) {
		b.logger.Warn(difference)
	}
}

// forgetRemoved deletes what brokers have published that are no longer in the cluster.
func (b *Broker) forgetRemoved(ctx context.Context, img *raftmeta.Image) error {
	for _, name := range img.ConfigNames("", raftmeta.BrokerResource) {
		text, published := strings.CutPrefix(name, config.PublishedPrefix)
		id, _ := strconv.ParseInt(text, 10, 32)
		if _, registered := img.Broker(int32(id)); published && !registered {
			if err := b.replaceConfig(ctx, name, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

func publishedBy(node int32) string { return config.PublishedPrefix + strconv.Itoa(int(node)) }

// checkOmitted looks for a setting that all nodes of the cluster have, that this new or replaced node lacks, and that it cannot
// inherit, because it applies it before it finds the cluster. Without the cluster's store the node does not start: as the
// controller, it would send the backups elsewhere. A restore only warns, because a rehearsal must not use the original's store.
func (b *Broker) checkOmitted() error {
	all := slices.Collect(maps.Values(b.settings.Broker().Published))
	if !b.logs.Unused() || (len(b.founders) > 0 && !b.restored) || len(all) == 0 {
		return nil
	}
	own := b.start().Settings
	for _, p := range config.Protections {
		lacks := func(values map[string]string) bool {
			value, _ := p.In(values)
			return !p.ExceedsDefault(value)
		}
		if p.Scope != config.Compared || !lacks(own) || slices.ContainsFunc(all, lacks) {
			continue
		}
		if b.restored {
			b.logger.Warn("the original cluster had a setting for TLS, authentication or storage that this node lacks; unless this is "+
				"a rehearsal, restart the node with it. Without a store, backups stay on the node's own disk", "name", p.Name)
		} else if strings.HasSuffix(p.Name, "-store") {
			return fmt.Errorf("all nodes of the cluster have --%s, and this one has none. What to do: start it with the same --%[1]s as the others", p.Name)
		}
	}
	return nil
}

func (b *Broker) replaceConfig(ctx context.Context, resource string, values map[string]string) error {
	change := raftmeta.ConfigChange{Replace: true}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		change.Ops = append(change.Ops, raftmeta.ConfigOp{Kind: raftmeta.ConfigSet, Key: key, Value: values[key]})
	}
	return b.propose(ctx, "publish the startup settings", &raftmeta.SetConfig{Type: raftmeta.BrokerResource, Name: resource, Change: change})
}

// start returns the options that protect data under the names of their flags.
func (b *Broker) start() config.Start {
	o, s := &b.options, &b.options.Security
	given := map[string]string{config.AnonymousSearch: strconv.FormatBool(s.AnonymousSearch), "http-tls": cmp.Or(s.HTTPTLS, "optional")}
	maps.Copy(given, o.Config)
	if b.requiresLogin() {
		given[config.HTTPAuth] = config.Required
	}
	if s.KafkaAuth != "" {
		given[config.KafkaAuth] = s.KafkaAuth
	}
	for flag, location := range map[string]string{"object-store": o.ObjectStore, "backup-store": o.BackupStore} {
		if location != "" {
			given[flag] = "given"
		}
	}
	given["kafka-tls"] = s.tlsMode()
	listeners := map[string]string{}
	for _, p := range b.ports[1:] {
		listeners[p.name] = p.security.KafkaAuth
		if p.security.ClientCert == config.Required || p.terms.Tenant != "" { // neither admits anonymous clients
			listeners[p.name] = config.Required
		}
	}
	joins := slices.ContainsFunc(o.Join, func(address string) bool { return address != b.cluster.GossipAddress() })
	return config.Start{Settings: given, Listeners: listeners, Kept: o.Kept, Joins: joins, Restored: b.restored, MayLackAuth: b.mayLackAuth}
}

// authSetting names the protection that says whether the port requires authentication.
func (p *clientPort) authSetting() string {
	if p.name == kafka.MainListener {
		return config.KafkaAuth
	}
	return config.ListenerAuth(p.name)
}

// startupWarnings is for status.
func (b *Broker) startupWarnings() []string {
	img := b.meta.Image()
	current := config.Published{}
	brokers := slices.Collect(img.Brokers())
	for _, broker := range brokers {
		current[broker.ID] = img.Config(raftmeta.BrokerResource, publishedBy(broker.ID))
	}
	return slices.Concat(current.Warnings(len(brokers), img.Config(raftmeta.BrokerResource, "")), b.peerWarnings())
}
