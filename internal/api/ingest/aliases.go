package ingest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/service/alias"
	"github.com/chronik-stream/chronik/raftmeta"
)

// aliasOptions is what a request may say about an alias of an index.
type aliasOptions struct {
	Write  *bool `json:"is_write_index"`
	Hidden bool  `json:"is_hidden"`

	Filter        json.RawMessage `json:"filter"`
	Routing       json.RawMessage `json:"routing"`
	IndexRouting  json.RawMessage `json:"index_routing"`
	SearchRouting json.RawMessage `json:"search_routing"`
}

// write returns alias.Member.Write, or an error for an option that would restrict the alias.
func (o *aliasOptions) write() (string, error) {
	for _, option := range []json.RawMessage{o.Filter, o.Routing, o.IndexRouting, o.SearchRouting} {
		if option != nil && string(option) != "null" {
			return "", invalid("an alias cannot have a filter or routing: add them to the searches")
		}
	}
	switch {
	case o.Hidden:
		return "", invalid("an alias cannot be hidden")
	case o.Write == nil:
		return "", nil
	}
	return strconv.FormatBool(*o.Write), nil
}

// maxAliasBody is far above what the changes of maxAliasActions take.
const (
	maxAliasBody    = 1 << 20
	maxAliasActions = 1000
)

// decodeStrictly decodes JSON about aliases, which may be empty.
func decodeStrictly(text []byte, to any) error {
	if len(bytes.TrimSpace(text)) == 0 {
		return nil
	}
	if len(text) > maxAliasBody {
		return invalid("a change of aliases may have %d bytes", maxAliasBody)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(to); err != nil {
		return invalid("the aliases are malformed: %v", err)
	}
	return nil
}

// aliasAction is the body of add or remove in POST /_aliases.
type aliasAction struct {
	Index     names `json:"index"`
	Indices   names `json:"indices"`
	Alias     names `json:"alias"`
	Aliases   names `json:"aliases"`
	MustExist bool  `json:"must_exist"`
	aliasOptions
}

// appendTo appends an action for each index and alias.
func (a *aliasAction) appendTo(all []alias.Action, remove bool) ([]alias.Action, error) {
	write, err := a.write()
	if err != nil {
		return nil, err
	}
	topics, aliases := slices.Concat(a.Index, a.Indices), slices.Concat(a.Alias, a.Aliases)
	if len(topics) == 0 || len(aliases) == 0 || len(all)+len(topics)*len(aliases) > maxAliasActions {
		return nil, invalid("an action needs [index] and [alias], and a request may have %d pairs of them", maxAliasActions)
	}
	everything := func(name string) string {
		if name == "_all" {
			return "*"
		}
		return name
	}
	for _, topic := range topics {
		for _, name := range aliases {
			member := alias.Member{Name: everything(topic), Write: write}
			all = append(all, alias.Action{Remove: remove, Member: member, Alias: everything(name), MustExist: a.MustExist})
		}
	}
	return all, nil
}

// updateAliases applies all actions of POST /_aliases, or none.
func (h *handler) updateAliases(ctx context.Context, q *request) (reply, error) {
	var body struct {
		Actions []map[string]aliasAction `json:"actions"`
	}
	const byteCost = 100 // of the actions in a body
	if err := q.memory.Add(byteCost * int64(min(len(q.body), maxAliasBody))); err != nil {
		return reply{}, err
	}
	if err := errors.Join(q.accept(), decodeStrictly(q.body, &body)); err != nil {
		return reply{}, err
	}
	var actions []alias.Action
	for _, one := range body.Actions {
		for _, verb := range slices.Sorted(maps.Keys(one)) {
			if verb != "add" && verb != "remove" {
				return reply{}, invalid("action [%.100s] is not supported, only [add] and [remove]. To delete an index, use DELETE /{index}", verb)
			}
			var err error
			actions, err = new(one[verb]).appendTo(actions, verb == "remove")
			if err != nil {
				return reply{}, err
			}
		}
	}
	if len(actions) == 0 {
		return reply{}, invalid("no action specified")
	}
	return h.answerAliases(ctx, q, actions)
}

// indexAlias adds or removes the aliases in the path.
func (h *handler) indexAlias(ctx context.Context, q *request) (reply, error) {
	a := aliasAction{Index: strings.Split(q.index, ","), Alias: strings.Split(q.name, ",")}
	if err := errors.Join(q.accept(), decodeStrictly(q.body, &a.aliasOptions)); err != nil {
		return reply{}, err
	}
	actions, err := a.appendTo(nil, q.method == http.MethodDelete)
	if err != nil {
		return reply{}, err
	}
	return h.answerAliases(ctx, q, actions)
}

// answerAliases makes a client's change. An alias takes a name as a topic does, and decides where its writers' documents go. So the
// change needs the permission to create a topic of that name, and to alter the configs of each topic that joins or leaves it.
func (h *handler) answerAliases(ctx context.Context, q *request, actions []alias.Action) (reply, error) {
	allow := func(name string, m alias.Member) error {
		allowed := strings.Contains(m.Name, "*") || q.may.May(acl.AlterConfigs, acl.Topic, m.Name)
		for t := range h.Meta.Image().Topics(q.who.Tenant) {
			allowed = allowed && (!glob(m.Name, t.Name) || q.may.May(acl.AlterConfigs, acl.Topic, t.Name))
		}
		if !allowed {
			return forbidden("not authorized: this needs the ALTER_CONFIGS permission on each topic of the change")
		}
		return q.producer.MayCreate(name)
	}
	if err := h.changeAliases(ctx, q, actions, allow); err != nil {
		return reply{}, err
	}
	return q.respond(object{"acknowledged": true, "errors": false})
}

func (h *handler) changeAliases(ctx context.Context, q *request, actions []alias.Action, allow func(string, alias.Member) error) (err error) {
	defer func() {
		e := audit.Entry{
			Tenant: q.who.Tenant, Principal: q.who.Principal, Address: q.who.Address, Act: "AlterAliases",
			Resource: fmt.Sprintf("alias %.256s", actions[0].Alias), Change: describeActions(actions), Outcome: "ok",
		}
		if err != nil {
			e.Outcome = fmt.Sprintf("%.500s", err)
		}
		h.Audit.Note(e)
	}()
	if err := q.checkAliases(actions); err != nil {
		return err
	}
	for {
		if err := h.Meta.CatchUp(ctx); err != nil {
			return unavailable("the metadata cannot be changed now: %v", err)
		}
		var denied error
		cmd, err := alias.Of(h.Meta.Image(), q.who.Tenant).Change(actions, func(name string, m alias.Member) error {
			denied = allow(name, m)
			return denied
		})
		switch {
		case denied != nil:
			return denied
		case errors.Is(err, alias.ErrNoTopic):
			return fail(http.StatusNotFound, "index_not_found_exception", "%v", err)
		case errors.Is(err, alias.ErrNoAlias):
			return fail(http.StatusNotFound, "aliases_not_found_exception", "%v", err)
		case err != nil:
			return invalid("%v", err)
		}
		switch _, err := h.Meta.Propose(ctx, cmd); {
		case err == nil:
			h.Spread(ctx)
			return nil
		case !errors.Is(err, raftmeta.ErrConfigChanged):
			return proposalFailure(err)
		}
	}
}

func describeActions(actions []alias.Action) string {
	var steps []string
	for _, a := range actions[:min(len(actions), 20)] {
		verb := "add"
		if a.Remove {
			verb = "remove"
		}
		steps = append(steps, fmt.Sprintf("%s %.256s: %.256s", verb, a.Alias, a.Name))
	}
	return strings.Join(steps, ", ")
}

// checkAliases validates the names in actions.
func (q *request) checkAliases(actions []alias.Action) error {
	if len(actions) > 0 && q.level < raftmeta.SafeDefaultsLevel {
		return invalid("aliases need feature level %d: upgrade all nodes, then run `chronik cluster upgrade`", raftmeta.SafeDefaultsLevel)
	}
	for _, a := range actions {
		if len(a.Name) >= maxName || !validPattern.MatchString(a.Name) {
			return invalid("[%.100s] is not the name of an index, or a pattern", a.Name)
		}
		if a.Remove && len(a.Alias) < maxName {
			continue
		}
		if err := checkName(a.Alias); err != nil {
			return fail(http.StatusBadRequest, "invalid_alias_name_exception", "invalid alias name [%.100s]: %s", a.Alias, err.(*failure).reason)
		}
	}
	return nil
}

// aliasesFor returns the actions that give a new topic the aliases of its templates.
func aliasesFor(topic string, templates []*template) (actions []alias.Action) {
	for _, t := range templates {
		for _, name := range slices.Sorted(maps.Keys(t.aliases)) {
			member := alias.Member{Name: topic, Write: t.aliases[name]}
			actions = append(actions, alias.Action{Member: member, Alias: strings.ReplaceAll(name, "{index}", topic)})
		}
	}
	return actions
}

// checkNewAliases rejects the aliases of a topic before it is created, where they would fail afterward. Those of templates were allowed
// when these were stored.
func (h *handler) checkNewAliases(q *request, actions []alias.Action, own *template) error {
	if err := q.checkAliases(actions); err != nil {
		return err
	}
	img := h.Meta.Image()
	for _, a := range actions {
		members := alias.Of(img, q.who.Tenant).Members(a.Alias)
		if _, given := own.aliases[a.Alias]; given {
			if err := q.producer.MayCreate(a.Alias); err != nil {
				return err
			}
		}
		if _, taken := img.Topic(q.who.Tenant, a.Alias); members == nil && (taken || a.Alias == a.Name) {
			return invalid("invalid alias name [%s]: an index with that name exists", a.Alias)
		}
		if a.Write == "true" && slices.ContainsFunc(members, func(m alias.Member) bool { return m.Write == "true" && m.Name != a.Name }) {
			return invalid("alias [%s] would have more than one write index", a.Alias)
		}
	}
	return nil
}

// writeTopic returns the topic that gets what is written to a name, which may be an alias.
func (h *handler) writeTopic(q *request, name string) (string, error) {
	members := alias.Of(h.Meta.Image(), q.who.Tenant).Members(name)
	switch topic := alias.WriteTopic(members); {
	case members == nil:
		return h.topicName(q, name), nil
	case topic == "":
		return "", invalid("no write index is defined for alias [%s]: set is_write_index for one of its indices", name)
	case !q.may.May(acl.Write, acl.Topic, topic):
		return "", forbidden("not authorized: this needs the WRITE permission on the write index of alias [%s]", name)
	default:
		return topic, nil
	}
}
