// Package alias keeps the index aliases of the Elasticsearch API. An alias is a list of topics and patterns, with at most one topic to
// write to. It grants no permission.
//
// All aliases of a tenant are the keys of one config in the metadata, so that one command changes several of them at once. A topic is
// listed with its id: once it is deleted it belongs to no alias, even if another gets its name.
package alias

import (
	"errors"
	"fmt"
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

// ConfigName is the name of the config, whose type is raftmeta.TemplateResource.
const ConfigName = "aliases"

// Of returns the aliases of a tenant.
func Of(img *raftmeta.Image, tenant string) Set {
	return Set{img, tenant, img.ConfigOf(raftmeta.ConfigKey{Type: raftmeta.TemplateResource, Tenant: tenant, Name: ConfigName})}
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

// Find returns the member that covers a topic. One that names it comes before a pattern.
func Find(members []Member, topic string) (_ Member, ok bool) {
	at := slices.IndexFunc(members, func(m Member) bool { return m.Name == topic })
	if at < 0 {
		at = slices.IndexFunc(members, func(m Member) bool { return mapping.Matches(m.Name, topic) })
	}
	if at < 0 {
		return Member{}, false
	}
	return members[at], true
}

// WriteTopic returns the topic that gets the documents written to an alias: the one marked so, or else the only one. It is empty if there is none.
func WriteTopic(members []Member) string {
	for _, m := range members {
		if m.Write == "true" || len(members) == 1 && m.Write == "" && !m.isPattern() {
			return m.Name
		}
	}
	return ""
}

// Action is one step of a change.
type Action struct {
	Remove bool
	Member        // to remove, its Name may match several
	Alias  string // to remove, a pattern
	// MustExist makes it an error if there is nothing to remove. Without it, that is one only if no action of the change has an effect.
	MustExist bool
}

// The errors of Change that mean that something does not exist.
var (
	ErrNoTopic = errors.New("no such index")
	ErrNoAlias = errors.New("missing")
)

// Change returns the command that applies all actions at once. It fails with raftmeta.ErrConfigChanged if one of these aliases has changed by
// then. allow is asked about each alias and member that an action adds or removes.
func (s Set) Change(actions []Action, allow func(alias string, m Member) error) (*raftmeta.SetConfig, error) {
	all := map[string][]Member{}
	for name := range s.stored {
		all[name] = s.Members(name)
	}
	effects := 0
	for _, a := range actions {
		apply := s.add
		if a.Remove {
			apply = remove
		}
		n, err := apply(all, a, allow)
		if err != nil {
			return nil, err
		}
		if n == 0 && a.MustExist {
			return nil, fmt.Errorf("aliases [%s] %w", a.Alias, ErrNoAlias)
		}
		effects += n
	}
	if effects == 0 && len(actions) > 0 {
		return nil, fmt.Errorf("aliases [%s] %w", actions[0].Alias, ErrNoAlias)
	}
	return s.command(all)
}

func (s Set) add(all map[string][]Member, a Action, allow func(string, Member) error) (int, error) {
	if err := allow(a.Alias, a.Member); err != nil {
		return 0, err
	}
	switch {
	case a.isPattern() && a.Write == "true":
		return 0, fmt.Errorf("the write index of alias [%s] must be one index, and [%s] is a pattern", a.Alias, a.Name)
	case !a.isPattern() && s.idOf(a.Name) == "":
		return 0, fmt.Errorf("%w [%s]", ErrNoTopic, a.Name)
	case all[a.Alias] == nil && s.idOf(a.Alias) != "":
		return 0, fmt.Errorf("invalid alias name [%s]: an index with that name exists", a.Alias)
	}
	others := slices.DeleteFunc(all[a.Alias], func(m Member) bool { return m.Name == a.Name })
	all[a.Alias] = append(others, a.Member)
	return 1, nil
}

func remove(all map[string][]Member, a Action, allow func(string, Member) error) (removed int, _ error) {
	for _, alias := range slices.Sorted(maps.Keys(all)) {
		if !mapping.Matches(a.Alias, alias) {
			continue
		}
		var kept []Member
		for _, m := range all[alias] {
			switch {
			case mapping.Matches(a.Name, m.Name):
				if err := allow(alias, m); err != nil {
					return 0, err
				}
				removed++
			case mapping.Matches(m.Name, a.Name):
				return 0, fmt.Errorf("alias [%s] has the pattern [%s], which matches [%s]: remove the pattern, and add the indices to keep", alias, m.Name, a.Name)
			default:
				kept = append(kept, m)
			}
		}
		all[alias] = kept
	}
	return removed, nil
}

// command returns the command that stores all, after checking the limits.
func (s Set) command(all map[string][]Member) (*raftmeta.SetConfig, error) {
	cmd := &raftmeta.SetConfig{Type: raftmeta.TemplateResource, Tenant: s.tenant, Name: ConfigName}
	count := 0
	for _, alias := range slices.Sorted(maps.Keys(all)) {
		members := all[alias]
		writes := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.Write != "true" })
		switch {
		case len(writes) > 1:
			return nil, fmt.Errorf("alias [%s] has more than one write index [%s,%s]", alias, writes[0].Name, writes[1].Name)
		case len(members) > MaxMembers:
			return nil, fmt.Errorf("alias [%s] may list %d indices: use a pattern", alias, MaxMembers)
		}
		op := raftmeta.ConfigOp{Kind: raftmeta.ConfigDelete, Key: alias}
		if len(members) > 0 {
			op.Kind, op.Value = raftmeta.ConfigSet, s.encode(members)
			count++
		}
		if op.Value != s.stored[alias] {
			cmd.Change.Ops = append(cmd.Change.Ops, raftmeta.ConfigOp{Kind: raftmeta.ConfigExpect, Key: alias, Value: s.stored[alias]}, op)
		}
	}
	if count > MaxAliases {
		return nil, fmt.Errorf("there may be %d aliases: remove some", MaxAliases)
	}
	return cmd, nil
}
