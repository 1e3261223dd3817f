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

	"github.com/chronik-stream/chronik/internal/api/eshttp"
	"github.com/chronik-stream/chronik/internal/base/config"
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
	MustExist *bool `json:"must_exist"`
	aliasOptions
}

// action checks a and returns it in the form of package alias.
func (a *aliasAction) action(remove bool) (alias.Action, error) {
	write, err := a.write()
	out := alias.Action{
		Remove: remove, Topics: slices.Concat(a.Index, a.Indices), Aliases: slices.Concat(a.Alias, a.Aliases), Write: write,
		MustExist: a.MustExist != nil && *a.MustExist,
	}
	switch {
	case len(out.Topics) == 0 || len(out.Aliases) == 0:
		return out, invalid("an action needs [index] and [alias]")
	case a.MustExist != nil && !remove:
		return out, invalid("[must_exist] is only allowed in the action [remove]")
	}
	return out, err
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
			action, err := new(one[verb]).action(verb == "remove")
			if err != nil {
				return reply{}, err
			}
			actions = append(actions, action)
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
	action, err := a.action(q.method == http.MethodDelete)
	if err != nil {
		return reply{}, err
	}
	return h.answerAliases(ctx, q, []alias.Action{action})
}

// answerAliases makes a client's change. An alias takes a name as a topic does, and decides where its writers' documents go. So the
// change needs the permission to create a topic of that name, and to alter the configs of each topic that joins or leaves it.
func (h *handler) answerAliases(ctx context.Context, q *request, actions []alias.Action) (reply, error) {
	allow := func(name string, m alias.Member) error {
		allowed := strings.Contains(m.Name, "*") || q.may.May(acl.AlterConfigs, acl.Topic, m.Name)
		for t := range h.Meta.Image().Topics(q.who.Tenant) {
			_, covered := alias.Find([]alias.Member{m}, t.Name, t.Config[config.SearchIndexName])
			allowed = allowed && (!covered || q.may.May(acl.AlterConfigs, acl.Topic, t.Name))
		}
		if !allowed {
			return forbidden("not authorized: this needs the ALTER_CONFIGS permission on each topic of the change")
		}
		return q.producer.MayCreate(name)
	}
	found, err := h.changeAliases(ctx, q, actions, allow)
	if err != nil {
		return reply{}, err
	}
	if !slices.Contains(found, false) {
		return q.respond(object{"acknowledged": true, "errors": false})
	}
	var results []object
	for i, a := range actions {
		result := object{"action": object{"type": verbOf(a), "indices": a.Topics, "aliases": a.Aliases}, "status": http.StatusOK}
		if !found[i] {
			result["status"] = http.StatusNotFound
			result["error"] = object{"type": noAliases, "reason": a.Missing().Error()}
		}
		results = append(results, result)
	}
	return q.respond(object{"acknowledged": true, "errors": true, "action_results": results})
}

const noAliases = "aliases_not_found_exception"

// byTopicNames returns actions with the names of topics in place of those of their indices, and * in place of _all.
func (h *handler) byTopicNames(q *request, actions []alias.Action) []alias.Action {
	actions = slices.Clone(actions)
	for i, a := range actions {
		actions[i].Topics = nil
		for _, name := range a.Topics {
			if name == "_all" {
				name = "*"
			}
			actions[i].Topics = append(actions[i].Topics, h.topicName(q, name))
		}
	}
	return actions
}

// changeAliases returns for each action whether it found something to change.
func (h *handler) changeAliases(
	ctx context.Context, q *request, actions []alias.Action, allow func(string, alias.Member) error,
) (_ []bool, err error) {
	defer func() {
		e := audit.Entry{
			Tenant: q.who.Tenant, Principal: q.who.Principal, Address: q.who.Address, Act: "AlterAliases",
			Resource: fmt.Sprintf("alias %.256s", actions[0].Aliases[0]), Change: describeActions(actions), Outcome: "ok",
		}
		if err != nil {
			e.Outcome = fmt.Sprintf("%.500s", err)
		}
		h.Audit.Note(e)
	}()
	if err := checkAliases(actions); err != nil {
		return nil, err
	}
	for {
		if err := h.Meta.CatchUp(ctx); err != nil {
			return nil, unavailable("the metadata cannot be changed now: %v", err)
		}
		var denied error
		cmd, found, err := alias.Of(h.Meta.Image(), q.who.Tenant).Change(h.byTopicNames(q, actions), func(name string, m alias.Member) error {
			denied = allow(name, m)
			return denied
		})
		switch {
		case denied != nil:
			return nil, denied
		case errors.Is(err, alias.ErrNoTopic):
			return nil, fail(http.StatusNotFound, "index_not_found_exception", "%v", err)
		case errors.Is(err, alias.ErrNoAlias):
			return nil, fail(http.StatusNotFound, noAliases, "%v", err)
		case err != nil:
			return nil, invalid("%v", err)
		}
		switch _, err := h.Meta.Propose(ctx, cmd); {
		case err == nil:
			h.Spread(ctx)
			return found, nil
		case !errors.Is(err, raftmeta.ErrConfigChanged):
			return nil, proposalFailure(err)
		}
	}
}

func verbOf(a alias.Action) string {
	if a.Remove {
		return "remove"
	}
	return "add"
}

func describeActions(actions []alias.Action) string {
	var steps []string
	for _, a := range actions[:min(len(actions), 20)] {
		steps = append(steps, fmt.Sprintf("%s %.256s: %.256s", verbOf(a), strings.Join(a.Aliases, ","), strings.Join(a.Topics, ",")))
	}
	return strings.Join(steps, ", ")
}

// checkAliases validates the number of actions, and the names in them.
func checkAliases(actions []alias.Action) error {
	pairs := 0
	for _, a := range actions {
		pairs += len(a.Topics) * len(a.Aliases)
		if pairs > maxAliasActions {
			return invalid("a request may have %d pairs of an index and an alias", maxAliasActions)
		}
		for _, name := range a.Topics {
			if len(name) >= maxName || !validPattern.MatchString(name) {
				return invalid("[%.100s] is not the name of an index, or a pattern", name)
			}
		}
		for _, name := range a.Aliases {
			if err := checkName(name); err != nil && (!a.Remove || len(name) >= maxName) {
				return fail(http.StatusBadRequest, "invalid_alias_name_exception", "invalid alias name [%.100s]: %s", name, err.(*eshttp.Error).Reason)
			}
		}
	}
	return nil
}

// aliasesFor returns the actions that give a new topic the aliases of its templates.
func aliasesFor(topic string, templates []*template) (actions []alias.Action) {
	for _, t := range templates {
		for _, name := range slices.Sorted(maps.Keys(t.aliases)) {
			aliases := []string{strings.ReplaceAll(name, "{index}", topic)}
			actions = append(actions, alias.Action{Topics: []string{topic}, Aliases: aliases, Write: t.aliases[name]})
		}
	}
	return actions
}

// checkNewAliases rejects the aliases of a topic before it is created, where they would fail afterward. Those of templates were allowed
// when these were stored.
func (h *handler) checkNewAliases(q *request, actions []alias.Action, own *template) error {
	if err := checkAliases(actions); err != nil {
		return err
	}
	img := h.Meta.Image()
	for _, a := range actions {
		name, topic := a.Aliases[0], a.Topics[0]
		members := alias.Of(img, q.who.Tenant).Members(name)
		if _, given := own.aliases[name]; given {
			if err := q.producer.MayCreate(name); err != nil {
				return err
			}
		}
		if _, taken := img.Topic(q.who.Tenant, name); members == nil && (taken || name == topic) {
			return invalid("invalid alias name [%s]: an index with that name exists", name)
		}
		if a.Write == "true" && slices.ContainsFunc(members, func(m alias.Member) bool { return m.Write == "true" && m.Name != topic }) {
			return invalid("alias [%s] would have more than one write index", name)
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
