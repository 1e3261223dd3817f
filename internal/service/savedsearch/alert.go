package savedsearch

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/base/units"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/service/notify"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	maxLines   = 3
	linesWait  = 5 * time.Second
	maxSilence = 30 * 24 * time.Hour
)

// Alert is a count that is past its threshold.
type Alert struct {
	Value string    `json:"value,omitempty"` // of the field By
	Count *int64    `json:"count"`           // nil if the last evaluation has failed
	Since time.Time `json:"since"`
}

func groupOf(tenant, name string) notify.Key {
	return notify.Key{Tenant: tenant, Name: namePrefix + name}
}

// subject identifies what the alerts of a search count. They outlast a change of the threshold or the window. The values of a field
// are what the owner may read, so they end with a change of the owner.
func (saved *stored) subject() string {
	parts := []any{saved.Topics, saved.Query, saved.TimeField, saved.By, saved.Below != nil}
	if saved.By != "" {
		parts = append(parts, saved.Owner)
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%#v", parts))
	return fmt.Sprintf("%x", sum[:8])
}

// owned returns whether this node may speak for a search.
func (s *Service) owned(tenant, name string) func() bool {
	return func() bool {
		img := s.o.Meta.Image()
		_, exists := img.Tenant(tenant)
		return (exists || tenant == "") && evaluatorOf(img, tenant, name) == s.o.NodeID && !s.o.Stale()
	}
}

// judge applies the rule of a search to an evaluation. One that has lost a field fails here.
func (s *Service) judge(ctx context.Context, tenant, name string, saved *stored, r *result, found *index.Answer) {
	j := judge{name, &saved.Definition}
	watch := notify.Watch{
		Subject: saved.subject(), Target: saved.Notify, SilencedUntil: silencedUntil(s.o.Meta.Image(), tenant, name), Principal: saved.Owner,
		Owned: s.owned(tenant, name),
		Evidence: func(ctx context.Context, m *notify.Message) notify.Evidence {
			return s.evidence(ctx, tenant, saved, m)
		},
	}
	if !watch.Owned() {
		return
	}
	var t *tally // nil if the evaluation has failed
	state := s.o.Notify.Observe(ctx, groupOf(tenant, name), r.At, watch, func(state notify.State) notify.Observation {
		if r.Count != nil {
			r.checkFields(state.Memory, found.Unknown, configsOf(s.o.Meta.Image(), tenant, r.Topics))
		}
		if r.Count == nil {
			return j.failed(state, r.Error)
		}
		t = tallyOf(found)
		t.warning = r.Warning
		t.afterGap = r.followsGap(state.Evaluated, saved.window())
		t.missed = s.catchUp(ctx, tenant, saved, j, state, r.At)
		o := j.counted(state, t, r.At)
		o.Evaluated = r.At.UTC().Truncate(time.Millisecond)
		o.Unknown = found.Unknown
		o.Configs = r.configs
		return o
	})
	for _, a := range state.Alerts {
		switch a.Labels[notify.NameLabel] {
		case matchesAlert:
			shown := Alert{Value: a.Labels[j.label()], Since: a.Since}
			if t != nil {
				least, _ := t.bounds(shown.Value)
				shown.Count = &least
			}
			r.Alerts = append(r.Alerts, shown)
		case limitAlert:
			r.Warning = cmp.Or(r.Warning, fmt.Sprintf("[%s] has too many values for each to have an alert", saved.By))
		}
	}
}

// checkFields fails an evaluation if a change of configs, such as search.parse, has taken a field from the records. They are still
// there, so its count would be false. If retention has removed the last record with a field, the count is true.
func (r *result) checkFields(before notify.Memory, unknown []string, configs string) {
	lost := slices.DeleteFunc(slices.Clone(unknown), func(field string) bool { return slices.Contains(before.Unknown, field) })
	if len(lost) == 0 || before.Configs == "" || before.Configs == configs {
		return
	}
	r.Count = nil
	r.Warning = ""
	r.Error = fmt.Sprintf("no record has the field [%.200s] since the search configs of a topic have changed: restore them, or change this search",
		strings.Join(lost, ", "))
}

// configsOf identifies the search configs of some topics. A further topic with the same configs, as that of a new day, changes nothing.
func configsOf(img *raftmeta.Image, tenant string, topics []string) string {
	all := map[string]bool{}
	for _, name := range topics {
		if t, exists := img.Topic(tenant, name); exists {
			configs := maps.Clone(t.Config)
			maps.DeleteFunc(configs, func(key, _ string) bool { return !strings.HasPrefix(key, "search.") })
			all[fmt.Sprintf("%q", configs)] = true
		}
	}
	sum := sha256.Sum256(fmt.Append(nil, all)) // fmt sorts maps
	return fmt.Sprintf("%x", sum[:8])
}

// endAlerts resolves the alerts of the searches that were deleted, or no longer have a rule.
func (s *Service) endAlerts(ctx context.Context) {
	img := s.o.Meta.Image()
	for _, tenant := range tenantsOf(img) {
		for _, group := range s.o.Notify.Groups(img, tenant, namePrefix) {
			name := strings.TrimPrefix(group, namePrefix)
			owned := s.owned(tenant, name)
			if saved, _ := load(img, tenant, name); !saved.isSet() && owned() {
				s.o.Notify.Observe(ctx, groupOf(tenant, name), s.o.Now(), notify.Watch{Owned: owned}, nil)
			}
		}
	}
}

// evidence reads the newest lines behind a message, with the permissions that the owner has now.
func (s *Service) evidence(ctx context.Context, tenant string, saved *stored, m *notify.Message) notify.Evidence {
	end := cmp.Or(m.CountedAt, m.Sent)
	from, to := end.Add(-saved.window()), end.Add(clockSlack)
	if saved.Below != nil && !m.Resolved { // the last lines before the silence
		from = m.Since.Add(-2*saved.window() - interval)
	}
	link := url.Values{
		"topic": {strings.Join(saved.Topics, ",")}, "column": saved.Columns, "time": {saved.TimeField},
		"from": {strconv.FormatInt(from.UnixMilli(), 10)}, "to": {strconv.FormatInt(to.UnixMilli(), 10)},
	}
	query, filters := saved.reading().Query, []object{}
	value := m.Labels[saved.label()]
	text, whole := textOf(value)
	switch {
	case value == "" || !whole:
	case value == noValue:
		filters = append(filters, object{"bool": object{"must_not": object{"exists": object{"field": saved.keyword()}}}})
		query = strings.TrimPrefix(fmt.Sprintf("(%s) AND NOT _exists_:%q", query, saved.keyword()), "() AND ")
	default:
		filters = append(filters, saved.withValue(text))
		pair, _ := json.Marshal([]string{strings.TrimSuffix(saved.By, ".keyword"), text}) // strings cannot fail
		link.Set("f", string(pair))
	}
	if query != "" {
		link.Set("q", query+" ") // without the space, the console takes the last word for a prefix
	}
	evidence := notify.Evidence{Path: "search?" + link.Encode()}
	if name := m.Labels[notify.NameLabel]; name == failsAlert || name == missedAlert || !whole {
		return evidence
	}
	ctx, cancel := context.WithTimeout(ctx, linesWait)
	defer cancel()
	newest := func(to time.Time) (*index.Answer, error) {
		request := saved.requestWith(saved.owner(tenant), append(filters, saved.between(from, to)), object{"size": maxLines, "sort": object{saved.TimeField: "desc"}})
		request.Raw.Values.Set("allow_partial_search_results", "true") // any lines will do
		request.Raw.Values.Set("wait_timeout", "1s")
		return s.searchAsOwner(ctx, tenant, saved, request)
	}
	found, err := newest(end.Add(time.Millisecond))
	if err == nil && len(found.Hits) == 0 && m.Count != nil && *m.Count > 0 { // the sender's clock is ahead
		found, err = newest(to)
	}
	if err != nil {
		evidence.Note = "The lines could not be read: " + err.Error()
		return evidence
	}
	for _, hit := range found.Hits {
		evidence.Lines = append(evidence.Lines, lineOf(&hit))
	}
	return evidence
}

// lineOf returns the message of a record, as the console does, or else all of it.
func lineOf(hit *index.Hit) string {
	var members map[string]json.RawMessage
	_ = json.Unmarshal(hit.Source, &members) // without members, the whole source is shown
	names := apitypes.MessageFields()
	if hit.Wrapped != "" {
		names = []string{"value"}
	}
	for _, name := range names {
		var text string
		var otlp struct{ Text string }
		if json.Unmarshal(members[name], &text) != nil && name == "body" && json.Unmarshal(members[name], &otlp) == nil {
			text = otlp.Text
		}
		text = strings.TrimSpace(text)
		if text != "" {
			return text
		}
	}
	return string(hit.Source)
}

func silencedUntil(img *raftmeta.Image, tenant, name string) time.Time {
	until, _ := time.Parse(time.RFC3339, img.ConfigOf(keyOf(tenant, name))[silenceKey]) // Silence wrote it, or it is missing
	return until
}

// Silence holds back the messages of a search for a duration such as 2h, and returns until when. The duration 0 ends a silence.
func (s *Service) Silence(ctx context.Context, who index.Principal, name, duration string) (until time.Time, err error) {
	defer func() { s.audit(who, "SilenceAlert", "saved search "+name, duration, err) }()
	length, err := units.Duration(duration)
	if err != nil || length < 0 || length > maxSilence {
		return until, reject(dsl.IllegalArgument, "a silence needs a duration of up to 30d, such as 2h, found [%.100s]", duration)
	}
	old, oldText, err := s.loadForChange(ctx, who, name)
	switch {
	case err != nil:
		return until, err
	case oldText == "":
		return until, noSuchSearch(name)
	case old.Notify == "" && length > 0:
		return until, reject(dsl.IllegalArgument, "saved search [%s] has no target, so it sends no messages", name)
	}
	op := raftmeta.ConfigOp{Kind: raftmeta.ConfigDelete, Key: silenceKey}
	if length > 0 {
		until = s.o.Now().Add(length).UTC().Truncate(time.Second)
		op = raftmeta.ConfigOp{Key: silenceKey, Value: until.Format(time.RFC3339)}
	}
	return until, s.propose(ctx, keyOf(who.Tenant, name), oldText, op)
}

// Targets returns the names of the targets that a user's alerts may have.
func (s *Service) Targets(who index.Principal) []string {
	if !s.mayAlert(who) {
		return []string{}
	}
	return s.o.Notify.Targets(who.Tenant)
}

// mayAlert reports whether a user could save an alert, or administers those of others.
func (s *Service) mayAlert(who index.Principal) bool {
	may := s.rightsOf(who)
	for t := range s.o.Meta.Image().Topics(who.Tenant) {
		if may.Has(acl.Read, acl.Topic, t.Name) {
			return true
		}
	}
	return may.Super() || may.Has(acl.Alter, acl.Cluster, acl.TheCluster)
}

// Test sends a test message. An error of the target itself is a DeliveryError.
func (s *Service) Test(ctx context.Context, who index.Principal, target string) (err error) {
	defer func() { s.audit(who, "TestTarget", "target "+target, "", err) }()
	if !s.mayAlert(who) {
		return reject(index.Forbidden, "a test message needs the READ permission on a topic, as an alert does")
	}
	if err := s.o.Notify.CheckTarget(who.Tenant, target); err != nil {
		return reject(index.IndexNotFound, "%v", err)
	}
	if err := s.o.Notify.Test(ctx, who.Tenant, who.Name, target); err != nil {
		return DeliveryError{err}
	}
	return nil
}

// DeliveryError is a test message that has not arrived.
type DeliveryError struct{ error }

func (e DeliveryError) Unwrap() error { return e.error }
