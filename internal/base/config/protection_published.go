package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// PublishedPrefix, followed by a node's id, names the broker resource in which the node publishes its protections. Clients
// cannot alter it, because the name is not a broker id.
const PublishedPrefix = "startup."

// Besides protections, a node publishes these keys for status.
const (
	keptKey        = "kept"          // the settings that it was started without, and keeps
	noJoinKey      = "no-join"       // it has no address of another node
	mayLackAuthKey = "may-lack-auth" // see Start.MayLackAuth
	// GossipKeyID identifies the node's gossip key.
	GossipKeyID = "gossip-key-id"
)

// Published holds, by node, the values of the protections whose scope is the cluster. A node that has not published yet is missing,
// and so is the value for a listener that a node does not have.
type Published map[int32]map[string]string

// Safest returns the value that the cluster uses of each shared protection.
func (all Published) Safest() map[string]string {
	safest := map[string]string{}
	for _, node := range slices.Sorted(maps.Keys(all)) {
		for name, value := range all[node] {
			p, ok := ProtectionOf(name)
			if !ok || p.Scope != Shared {
				continue
			}
			if other, ok := safest[name]; ok {
				value = p.safer(other, value)
			}
			safest[name] = value
		}
	}
	return safest
}

// Inheritable returns the part of Safest that a node takes over if it is started without the settings. If the node has published
// a value before, that must have exceeded the default. Otherwise at least half of the nodes must have such a value. So a value
// that the operator has removed from a node does not come back, and that of a node which has joined by mistake leaves with it.
func (all Published) Inheritable(node int32) map[string]string {
	safest := all.Safest()
	maps.DeleteFunc(safest, func(name, _ string) bool {
		p, _ := ProtectionOf(name)
		if own, ok := all[node][name]; ok {
			return !p.ExceedsDefault(own)
		}
		lead := 0
		for _, values := range all {
			if value, ok := values[name]; ok && p.ExceedsDefault(value) {
				lead++
			} else if ok {
				lead--
			}
		}
		return lead < 0
	})
	return safest
}

// Harden returns a node's startup configs, raised to the result of Safest. It does not modify them.
func Harden(static, safest map[string]string) map[string]string {
	hardened := map[string]string{}
	maps.Copy(hardened, static)
	for _, p := range Protections {
		other, shared := safest[p.Name]
		if !shared || Broker.keys[p.Name] == nil {
			continue
		}
		own, _ := p.In(static)
		switch safer := p.safer(own, other); safer {
		case own:
		case p.Default: // it then has the same source as on the nodes that omit it
			for _, s := range Synonyms(p.Name) {
				delete(hardened, s.Name)
			}
		default:
			hardened[p.Name] = safer
		}
	}
	return hardened
}

// Start describes how a node was started.
type Start struct {
	Settings  map[string]string // broker configs and flags, without those that were omitted
	Listeners map[string]string // auth= of each additional listener, by name; empty if it was omitted
	Kept      []string          // the names of settings that come from the node's last start
	Joins     bool
	Restored  bool // in this run
	// MayLackAuth says that the cluster has users, that KafkaAuth was omitted, and that the earlier release did not record it.
	MayLackAuth bool
}

// Publication returns what a node publishes, and the names of the protections that it inherits. It inherits one that it was
// started without, if the cluster's value protects more than the default. So the protection outlives the nodes that were given
// it, when they are replaced or the cluster is restored.
func (s Start) Publication(safest map[string]string) (values map[string]string, inherited []string) {
	values = map[string]string{}
	for _, p := range Protections {
		if p.Scope == OfNode {
			continue
		}
		value, given := p.In(s.Settings)
		// A restored cluster may be a rehearsal, which must not begin to make backups.
		inherits := !given && p.Name != BackupInterval && p.Name != HTTPAuth
		if other, ok := safest[p.Name]; ok && inherits && p.ExceedsDefault(other) {
			value = other
			inherited = append(inherited, p.Name)
		}
		values[p.Name] = value
	}
	for _, listener := range slices.Sorted(maps.Keys(s.Listeners)) {
		name := ListenerAuth(listener)
		values[name] = cmp.Or(s.Listeners[listener], "optional")
		if s.Listeners[listener] == "" && safest[name] == Required {
			values[name] = Required
			values[HTTPAuth] = Required
			inherited = append(inherited, "listener."+listener)
		}
	}
	// The backup's HTTP port was protected by a listener that this node lacks.
	lostListener := s.Restored && safest[HTTPAuth] == Required && values[HTTPAuth] != Required
	if lostListener && s.Settings[KafkaAuth] == "" && values[KafkaAuth] != Required {
		values[KafkaAuth] = Required
		inherited = append(inherited, KafkaAuth)
	}
	if values[KafkaAuth] == Required {
		values[HTTPAuth] = Required
	}
	if kept := slices.Concat(s.Kept, inherited); len(kept) > 0 {
		values[keptKey] = strings.Join(kept, ",")
	}
	if !s.Joins {
		values[noJoinKey] = "true"
	}
	if s.MayLackAuth {
		values[mayLackAuthKey] = "true"
	}
	return values, inherited
}

// Warnings says which nodes were started without a setting, and adds the Differences.
func (all Published) Warnings(brokers int, dynamic map[string]string) (list []string) {
	for _, node := range slices.Sorted(maps.Keys(all)) {
		if kept := SplitList(all[node][keptKey]); len(kept) > 0 {
			list = append(list, fmt.Sprintf("node %d was started without settings for authentication, TLS, retention or storage, and keeps their "+
				"earlier values: %s. Add them to its flags or config file, or give other values, or remove them with --unset %s",
				node, strings.Join(kept, ", "), strings.Join(kept, ",")))
		}
		if all[node][noJoinKey] != "" && brokers > 1 {
			list = append(list, fmt.Sprintf("node %d has no --join, so it could not find the cluster after losing its disk. "+
				"Add --join with the gossip addresses of the other nodes before its next start", node))
		}
		if all[node][mayLackAuthKey] != "" && all.Safest()[KafkaAuth] != Required {
			list = append(list, fmt.Sprintf("the cluster has users, but node %d admits anonymous clients, and the earlier release did not "+
				"record whether it should. Restart the node with --kafka-auth required, or confirm with --kafka-auth optional", node))
		}
	}
	return append(list, all.Differences(dynamic)...)
}

// Differences says in which settings the nodes differ. It skips those that the dynamic config of the cluster overrides.
func (all Published) Differences(dynamic map[string]string) (list []string) {
	names := map[string]string{}
	for _, values := range all {
		maps.Copy(names, values)
	}
	safest := all.Safest()
	for _, name := range slices.Sorted(maps.Keys(names)) {
		p, ok := ProtectionOf(name)
		_, overridden := dynamic[name]
		values := all.nodesByValue(name)
		if !ok || values == "" || (overridden && name != SuperUsers) {
			continue
		}
		uses := "Each node uses its own"
		if p.Scope == Shared {
			uses = fmt.Sprintf("All nodes use %q, which is safer", safest[name])
		}
		if name == HTTPAuth {
			name = "whether a listener requires authentication, which then also applies to HTTP"
		}
		list = append(list, fmt.Sprintf("the nodes differ in %s: %s. %s. Start all nodes with the same value", name, values, uses))
	}
	return list
}

// GossipKeyDifference says which nodes have which gossip key. It is empty if they all have the same.
func (all Published) GossipKeyDifference() string {
	ids := all.nodesByValue(GossipKeyID)
	if ids == "" {
		return ""
	}
	return fmt.Sprintf("the nodes differ in --gossip-key, whose fingerprint is %s. Restart them one at a time with the same key", ids)
}

// nodesByValue lists the nodes by their value of a setting. It is empty if they all have the same.
func (all Published) nodesByValue(name string) string {
	nodes := map[string][]string{}
	for _, node := range slices.Sorted(maps.Keys(all)) {
		if value, ok := all[node][name]; ok {
			nodes[value] = append(nodes[value], strconv.Itoa(int(node)))
		}
	}
	if len(nodes) < 2 {
		return ""
	}
	var parts []string
	for _, value := range slices.Sorted(maps.Keys(nodes)) {
		parts = append(parts, fmt.Sprintf("%q on node %s", value, strings.Join(nodes[value], " and ")))
	}
	return strings.Join(parts, ", ")
}
