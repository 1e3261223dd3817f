package alias

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Action is one step of a change. It applies to each pair of its topics and aliases.
type Action struct {
	Remove  bool
	Topics  []string // names and patterns; to remove, also exclusions
	Aliases []string // names; to remove, also patterns and exclusions
	Write   string   // see Member
	// MustExist makes it an error if there is nothing to remove. Without it, that is one only if no action of the change has an effect.
	MustExist bool
}

// The errors of Change that mean that something does not exist.
var (
	ErrNoTopic = errors.New("no such index")
	ErrNoAlias = errors.New("missing")
)

// change is the state of Set.Change.
type change struct {
	Set
	before, after map[string][]Member
	allow         func(alias string, m Member) error
}

// Change returns the command that applies all actions at once, and for each action whether it found something to change. As in
// Elasticsearch, a removal affects only the members from before the change, so a swap may add first. The command fails with
// raftmeta.ErrConfigChanged if one of these aliases has changed by then. allow is asked about each alias and member that an action
// adds or removes.
func (s Set) Change(actions []Action, allow func(alias string, m Member) error) (_ *raftmeta.SetConfig, found []bool, err error) {
	c := change{Set: s, before: map[string][]Member{}, allow: allow}
	for name := range s.stored {
		c.before[name] = s.Members(name)
	}
	c.after = maps.Clone(c.before)
	found = make([]bool, len(actions))
	for i, a := range actions {
		if a.Remove {
			found[i], err = c.remove(a)
		} else {
			found[i], err = true, c.add(a)
		}
		if err == nil && !found[i] && a.MustExist {
			err = a.Missing()
		}
		if err != nil {
			return nil, nil, err
		}
	}
	if !slices.Contains(found, true) {
		return nil, nil, actions[0].Missing()
	}
	cmd, err := s.command(c.after)
	return cmd, found, err
}

// Missing returns the error for a removal that has found nothing.
func (a Action) Missing() error {
	return fmt.Errorf("aliases [%s] %w", strings.Join(a.Aliases, ","), ErrNoAlias)
}

func (c *change) add(a Action) error {
	for _, alias := range a.Aliases {
		for _, name := range a.Topics {
			if err := c.addMember(alias, Member{name, a.Write}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *change) addMember(alias string, m Member) error {
	if err := c.allow(alias, m); err != nil {
		return err
	}
	if err := c.checkExists(m.Name); err != nil {
		return err
	}
	t, taken := c.img.Topic(c.tenant, alias)
	taken = taken && c.before[alias] == nil
	switch {
	case m.isPattern() && m.Write == "true":
		return fmt.Errorf("the write index of alias [%s] must be one index, and [%s] is a pattern", alias, m.Name)
	case taken && indexOf(t) == "":
		return fmt.Errorf("invalid alias name [%s]: an index with that name exists", alias)
	case taken && m.Name == alias && m.Write != "false": // it has been that since its creation
		return nil
	case taken:
		return noRollover(t)
	}
	others := slices.DeleteFunc(slices.Clone(c.after[alias]), func(other Member) bool { return other.Name == m.Name })
	c.after[alias] = append(others, m)
	return nil
}

// checkExists returns an error unless a name is a pattern or that of a topic.
func (c *change) checkExists(name string) error {
	switch {
	case IsPattern(name) || c.idOf(name) != "":
		return nil
	case strings.HasPrefix(name, "-"):
		return fmt.Errorf("an alias cannot exclude [%s], because its patterns also cover later indices: name the indices", name[1:])
	case c.before[name] != nil:
		return fmt.Errorf("[%s] is an alias: name its indices", name)
	}
	return fmt.Errorf("%w [%s]", ErrNoTopic, name)
}

// indexOf returns the name of the index of a topic that was created with a rollover alias, and has the name of that alias.
func indexOf(t *raftmeta.Topic) string { return t.Config[config.SearchIndexName] }

func noRollover(t *raftmeta.Topic) error {
	return fmt.Errorf("alias [%s] cannot change: it and its index [%s] are two names of one topic, which needs no rollover, because its "+
		"retention deletes old records. To roll over by hand, create the first index without the alias, and then add it", t.Name, indexOf(t))
}

func (c *change) remove(a Action) (found bool, _ error) {
	if err := c.checkRemoval(a); err != nil {
		return false, err
	}
	for _, alias := range slices.Sorted(maps.Keys(c.before)) {
		if !Selects(a.Aliases, alias) {
			continue
		}
		kept := slices.Clone(c.after[alias])
		for _, m := range c.before[alias] {
			if !c.selects(a, m.Name) {
				continue
			}
			if err := c.allow(alias, m); err != nil {
				return false, err
			}
			kept = slices.DeleteFunc(kept, func(other Member) bool { return other.Name == m.Name })
			found = true
		}
		if err := c.checkPatterns(a, alias, kept); err != nil {
			return false, err
		}
		c.after[alias] = kept
	}
	return found, nil
}

// checkRemoval rejects a removal that names a missing topic or a rollover alias.
func (c *change) checkRemoval(a Action) error {
	for _, name := range a.Topics {
		if err := c.checkExists(name); err != nil && name[0] != '-' {
			return cmp.Or(c.allow(a.Aliases[0], Member{Name: name}), err)
		}
	}
	for _, alias := range a.Aliases {
		if t, ok := c.img.Topic(c.tenant, alias); ok && indexOf(t) != "" && c.before[alias] == nil && c.selects(a, alias) {
			return cmp.Or(c.allow(alias, Member{Name: alias}), noRollover(t))
		}
	}
	return nil
}

// selects reports whether an action names a member.
func (c *change) selects(a Action, member string) bool {
	if t, ok := c.img.Topic(c.tenant, member); ok {
		return Selects(a.Topics, member, indexOf(t))
	}
	return Selects(a.Topics, member)
}

// checkPatterns rejects a removal that would split a pattern of an alias, because a pattern stays or goes as a whole.
func (c *change) checkPatterns(a Action, alias string, kept []Member) error {
	if !slices.ContainsFunc(c.after[alias], Member.isPattern) {
		return nil
	}
	for t := range c.img.Topics(c.tenant) {
		_, was := Find(c.before[alias], t.Name, indexOf(t))
		covering, had := Find(c.after[alias], t.Name, indexOf(t))
		left, has := Find(kept, t.Name, indexOf(t))
		switch selected := Selects(a.Topics, t.Name, indexOf(t)); {
		case selected && was && left.isPattern():
			covering = left
		case selected || has == had:
			continue
		}
		return cmp.Or(c.allow(alias, covering),
			fmt.Errorf("alias [%s] has the pattern [%s], which cannot be removed in part: remove the pattern, and add the indices to keep", alias, covering.Name))
	}
	return nil
}

// command returns the command that stores all, after checking the limits.
func (s Set) command(all map[string][]Member) (*raftmeta.SetConfig, error) {
	cmd := &raftmeta.SetConfig{Type: raftmeta.SearchResource, Tenant: s.tenant, Name: ConfigName}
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
