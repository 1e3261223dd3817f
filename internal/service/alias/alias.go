// Package alias keeps the index aliases of the Elasticsearch API. An alias is a list of topics and patterns, with at most one topic to
// write to. It grants no permission.
//
// All aliases of a tenant are the keys of one config in the metadata, so that one command changes several of them at once. A topic is
// listed with its id: once it is deleted it belongs to no alias, even if another gets its name.
package alias

import (
	"maps"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/raftmeta"
)

// The limits of a tenant.
const (
	MaxAliases = 1000
	MaxMembers = 1000 // of one alias
)

// Member is a topic or a pattern of an alias.
type Member struct {
	Name string
	// Write is is_write_index: "true", "false", or empty if it was not given.
	Write string
}

func (m Member) isPattern() bool { return strings.Contains(m.Name, "*") }

// Set is the aliases of a tenant in one image of the metadata.
type Set struct {
	img    *raftmeta.Image
	tenant string
	stored map[string]string
}

// ConfigName is the name of the config, whose type is raftmeta.SearchResource.
const ConfigName = "aliases"

// Of returns the aliases of a tenant.
func Of(img *raftmeta.Image, tenant string) Set {
	return Set{img, tenant, img.ConfigOf(raftmeta.ConfigKey{Type: raftmeta.SearchResource, Tenant: tenant, Name: ConfigName})}
}

// Names returns the names of the aliases in order. One whose topics were all deleted has no Members.
func (s Set) Names() []string { return slices.Sorted(maps.Keys(s.stored)) }

// Members returns the members of an alias, or nil if there is no such alias.
func (s Set) Members(alias string) (members []Member) {
	for entry := range strings.SplitSeq(s.stored[alias], ",") {
		name, rest, _ := strings.Cut(entry, ":")
		id, write, _ := strings.Cut(rest, ":")
		if m := (Member{name, write}); m.isPattern() || name != "" && s.idOf(name) == id {
			members = append(members, m)
		}
	}
	return members
}

// idOf returns "" if there is no such topic.
func (s Set) idOf(topic string) string {
	if t, ok := s.img.Topic(s.tenant, topic); ok {
		return t.ID.String()
	}
	return ""
}

func (s Set) encode(members []Member) string {
	entries := make([]string, len(members))
	for i, m := range members {
		entries[i] = m.Name + ":" + s.idOf(m.Name) + ":" + m.Write
	}
	return strings.Join(entries, ",")
}

// Find returns the member that covers a topic, which may also have the name of an index. One that names the topic comes before a pattern.
func Find(members []Member, topic, index string) (_ Member, ok bool) {
	at := slices.IndexFunc(members, func(m Member) bool { return m.Name == topic })
	if at < 0 {
		at = slices.IndexFunc(members, func(m Member) bool { return m.isPattern() && Selects([]string{m.Name}, topic, index) })
	}
	if at < 0 {
		return Member{}, false
	}
	return members[at], true
}

// Selects reports whether a list of names and patterns includes an alias or a topic, which may have several names. The last entry that
// matches decides, and one that begins with '-' excludes.
func Selects(list []string, names ...string) bool {
	matches := func(pattern string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return name != "" && (pattern == "_all" || mapping.Matches(pattern, name)) })
	}
	for _, entry := range slices.Backward(list) {
		if matches(entry) {
			return true
		}
		if excluded, is := strings.CutPrefix(entry, "-"); is && matches(excluded) {
			return false
		}
	}
	return false
}

// IsPattern reports whether a name stands for all that it matches.
func IsPattern(name string) bool { return name == "_all" || strings.Contains(name, "*") }

// WriteTopic returns the topic that gets the documents written to an alias: the one marked so, or else the only one. It is empty if there is none.
func WriteTopic(members []Member) string {
	for _, m := range members {
		if m.Write == "true" || len(members) == 1 && m.Write == "" && !m.isPattern() {
			return m.Name
		}
	}
	return ""
}
