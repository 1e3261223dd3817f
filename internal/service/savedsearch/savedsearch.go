// Package savedsearch stores named searches in the metadata, and counts the matches of those that have a window.
// Invariants:
//
//   - A count is exact. An evaluation that fails or is incomplete has an error and no count, so it cannot pass for 0.
//   - An evaluation has the permissions that the owner has at that moment, and uses the tenant's search quota.
//   - One node evaluates each search: the one that would coordinate a consumer group with its name.
//   - A user sees only the searches whose topics it may read.
package savedsearch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/units"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/raftmeta"
)

// The limits for each tenant.
const (
	maxSearches  = 200
	maxEvaluated = 50
	maxBytes     = 8 << 10 // of one definition
	minWindow    = time.Minute
	maxWindow    = 24 * time.Hour
)

// Definition is what a user saves.
type Definition struct {
	Topics  []string `json:"topics"` // names and patterns
	Query   string   `json:"query"`  // a query string, all of whose words are required
	Columns []string `json:"columns"`
	// Window is a duration such as 5m. If it is set, the matches of that period are counted every minute.
	Window    string `json:"window,omitempty"`
	TimeField string `json:"time_field"`
	// From and To are the time range that the console opens the search with: ms since the epoch, or a time before now such as -1h.
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
}

// stored is a search as the metadata has it. See docs/internals/format/metadata.md.
type stored struct {
	Definition
	Owner   string     `json:"owner"`
	Address netip.Addr `json:"address"` // for ACLs that name a host
	// HasPassword says that the owner was a user of the cluster. Deleting a user leaves its ACLs, but must end its searches.
	HasPassword bool `json:"has_password"`
}

// Search is a saved search as a user sees it.
type Search struct {
	Name string `json:"name"`
	Definition
	Owner     string  `json:"owner"`
	CanChange bool    `json:"can_change"`
	Last      *Result `json:"last_evaluation,omitempty"` // with a window
	AlertRule string  `json:"alert_rule,omitempty"`      // with a window
}

// Options are what a Service needs of its node. All are required, except Audit.
type Options struct {
	NodeID   int32
	Meta     *raftmeta.Node
	CatchUp  func(context.Context) // tries to bring Meta up to date
	Rights   *authz.Judge
	Search   func(ctx context.Context, r index.Request, window time.Duration) (*index.Answer, error)
	Call     func(ctx context.Context, node int32, body []byte) ([]byte, error) // passes body to ServePeer on another node
	Ready    func() error
	Isolated func() bool
	Now      func() time.Time

	Audit      *audit.Log
	Registerer prometheus.Registerer
}

// Service is a node's part in saved searches.
type Service struct {
	o Options

	mu      sync.Mutex // guards results
	results map[raftmeta.ConfigKey]result
}

// New returns a Service. Run evaluates its searches.
func New(o Options) *Service {
	s := &Service{o: o, results: map[raftmeta.ConfigKey]result{}}
	if o.Registerer != nil {
		o.Registerer.MustRegister(collector{s})
	}
	return s
}

// Saved searches share the resource type of index templates, so backups, tenant deletion and the limits of the metadata
// cover them.
const (
	namePrefix = "search/"
	valueKey   = "definition"
)

func keyOf(tenant, name string) raftmeta.ConfigKey {
	return raftmeta.ConfigKey{Type: raftmeta.TemplateResource, Tenant: tenant, Name: namePrefix + name}
}

func names(img *raftmeta.Image, tenant string) (all []string) {
	for _, name := range img.ConfigNames(tenant, raftmeta.TemplateResource) {
		if name, ok := strings.CutPrefix(name, namePrefix); ok {
			all = append(all, name)
		}
	}
	return all
}

// load returns a search and its text in the metadata, which is empty if there is no such search.
func load(img *raftmeta.Image, tenant, name string) (s stored, text string) {
	text = img.ConfigOf(keyOf(tenant, name))[valueKey]
	_ = json.Unmarshal([]byte(text), &s) // Save wrote it
	return s, text
}

func reject(kind, format string, args ...any) error {
	return &dsl.Error{Type: kind, Reason: fmt.Sprintf(format, args...)}
}

func (s *Service) rightsOf(who index.Principal) authz.Rights {
	return s.o.Rights.Of(authz.Caller{Tenant: who.Tenant, Principal: who.Name, Address: who.Address})
}

func (s *Service) mayChange(who index.Principal, saved *stored) bool {
	may := s.rightsOf(who)
	return !who.Scope.Limited() && (saved.Owner == who.Name || may.Super() || may.Has(acl.Alter, acl.Cluster, acl.TheCluster))
}

// mayRead reports whether a user may read every topic that a search covers.
func (s *Service) mayRead(img *raftmeta.Image, who index.Principal, saved *stored) bool {
	may, some := s.rightsOf(who), false
	for t := range img.Topics(who.Tenant) {
		if slices.ContainsFunc(saved.Topics, func(pattern string) bool { return mapping.Matches(strings.Trim(pattern, `"`), t.Name) }) {
			if !who.Scope.Reads(t.Name) || !may.Super() && !may.Has(acl.Read, acl.Topic, t.Name) {
				return false
			}
			some = true
		}
	}
	return some
}

// List returns the searches that a user may see, by name. With a name it returns only that one, or an error.
func (s *Service) List(ctx context.Context, who index.Principal, only string) ([]Search, error) {
	s.o.CatchUp(ctx)
	img, list := s.o.Meta.Image(), []Search{}
	for _, name := range names(img, who.Tenant) {
		if only != "" && name != only {
			continue
		}
		saved, _ := load(img, who.Tenant, name)
		if changes := s.mayChange(who, &saved); changes || s.mayRead(img, who, &saved) {
			list = append(list, Search{Name: name, Definition: saved.Definition, Owner: saved.Owner, CanChange: changes})
		}
	}
	if only != "" && len(list) == 0 {
		return nil, reject(index.IndexNotFound, "no such saved search: %.100s", only)
	}
	s.addResults(ctx, img, who.Tenant, list)
	return list, nil
}

var (
	validName = regexp.MustCompile(`^\w([\w. -]{0,98}[\w.-])?$`)
	validTime = regexp.MustCompile(`^(-?\d{1,16}|-\d{1,9}(ms|[smhd]))?$`)
)

// inOneUnit rewrites a duration such as 1h30m as the search API takes it.
func inOneUnit(text string) string {
	d, err := units.Duration(text)
	if _, valid := dsl.ParseDuration(text); valid || err != nil || d%time.Second != 0 {
		return text
	}
	if d%time.Minute == 0 {
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return fmt.Sprintf("%ds", d/time.Second)
}

// Save creates or replaces a search, whose owner the user becomes.
func (s *Service) Save(ctx context.Context, who index.Principal, name string, d Definition) (err error) {
	d.TimeField, d.Columns = cmp.Or(d.TimeField, "@timestamp"), append([]string{}, d.Columns...)
	d.Window = inOneUnit(d.Window)
	_, hasPassword := s.o.Meta.Image().User(who.Tenant, strings.TrimPrefix(who.Name, "User:"))
	saved := stored{d, who.Name, who.Address, hasPassword}
	text, _ := json.Marshal(saved) // strings cannot fail
	defer func() { s.audit(who, "SaveSearch", name, string(text), err) }()
	window, _ := dsl.ParseDuration(d.Window)
	switch {
	case !validName.MatchString(name):
		return reject(dsl.IllegalArgument, "the name of a saved search has up to 100 letters, digits, spaces, '.', '_' and '-'")
	case len(d.Topics) == 0 || len(text) > maxBytes:
		return reject(dsl.IllegalArgument, "a saved search needs [topics], and may have %d bytes", maxBytes)
	case d.Window != "" && (window < minWindow || window > maxWindow):
		return reject(dsl.IllegalArgument, "[window] must be a duration from 1m to 24h, found [%s]", d.Window)
	case !validTime.MatchString(d.From) || !validTime.MatchString(d.To):
		return reject(dsl.IllegalArgument, "[from] and [to] must be milliseconds since the epoch, or a time before now such as -1h")
	}
	check := d.request(who)
	check.Raw.Values.Set("partition", strconv.Itoa(math.MaxInt32)) // no topic has it, so the search ends after planning
	if _, err := s.o.Search(ctx, check, window); err != nil {
		return err
	}
	return s.change(ctx, who, name, string(text), d.Window != "")
}

// Delete deletes a search.
func (s *Service) Delete(ctx context.Context, who index.Principal, name string) error {
	err := s.change(ctx, who, name, "", false)
	s.audit(who, "DeleteSavedSearch", name, "", err)
	return err
}

// UnavailableError is a change that the cluster cannot make now.
type UnavailableError struct{ error }

// change stores the text of a search, or deletes the search if text is empty.
func (s *Service) change(ctx context.Context, who index.Principal, name, text string, evaluated bool) error {
	if err := s.o.Meta.CatchUp(ctx); err != nil {
		return UnavailableError{fmt.Errorf("the metadata cannot be changed now: %w", err)}
	}
	img := s.o.Meta.Image()
	old, oldText := load(img, who.Tenant, name)
	others, windows := 0, 0
	for _, other := range names(img, who.Tenant) {
		if saved, _ := load(img, who.Tenant, other); other != name && saved.Window != "" {
			others, windows = others+1, windows+1
		} else if other != name {
			others++
		}
	}
	switch {
	case oldText == "" && text == "":
		return reject(index.IndexNotFound, "no such saved search: %.100s", name)
	case oldText != "" && !s.mayChange(who, &old):
		return reject(index.Forbidden, "saved search [%s] belongs to another user; changing it needs the ALTER permission on the cluster", name)
	case oldText == "" && others >= maxSearches, evaluated && old.Window == "" && windows >= maxEvaluated:
		return reject(dsl.IllegalArgument, "a tenant may have %d saved searches, %d of them with a window: delete some", maxSearches, maxEvaluated)
	}
	key := keyOf(who.Tenant, name)
	cmd := &raftmeta.SetConfig{Type: key.Type, Name: key.Name, Tenant: key.Tenant}
	cmd.Change = raftmeta.ConfigChange{Replace: true, Ops: []raftmeta.ConfigOp{{Kind: raftmeta.ConfigExpect, Key: valueKey, Value: oldText}}}
	if text != "" {
		cmd.Change.Ops = append(cmd.Change.Ops, raftmeta.ConfigOp{Key: valueKey, Value: text})
	}
	switch _, err := s.o.Meta.Propose(ctx, cmd); {
	case errors.Is(err, raftmeta.ErrLimitExceeded):
		return reject(dsl.IllegalArgument, "%v", err)
	case err != nil:
		return UnavailableError{fmt.Errorf("the change may not have been stored; retry: %w", err)}
	}
	return nil
}

func (s *Service) audit(who index.Principal, act, name, change string, err error) {
	e := audit.Entry{
		Tenant: who.Tenant, Principal: who.Name, Address: who.Address, Act: act,
		Resource: fmt.Sprintf("saved search %.100s", name), Change: fmt.Sprintf("%.500s", change), Outcome: "ok",
	}
	if err != nil {
		e.Outcome = fmt.Sprintf("%.500s", err)
	}
	s.o.Audit.Note(e)
}

type object = map[string]any

// request returns the search that counts the matches in the window.
func (d *Definition) request(who index.Principal) index.Request {
	return d.requestWith(who, d.inWindow(d.TimeField))
}

// undatedRequest returns the search that counts the matches that arrived in the window, and have no plausible date in the time
// field. No window counts those. The bounds rule out numbers that are not times, and no keyword lies between them.
func (d *Definition) undatedRequest(who index.Principal) index.Request {
	dated := object{"range": object{d.TimeField: object{"gte": "now-20y", "lte": "now+20y"}}}
	return d.requestWith(who, append(d.inWindow(mapping.TimestampField), object{"bool": object{"must_not": dated}}))
}

// inWindow returns the filters that apply the window to a field.
func (d *Definition) inWindow(field string) []object {
	window, ok := dsl.ParseDuration(d.Window)
	if !ok {
		return []object{}
	}
	// The clock of a sender may be a little ahead.
	return []object{{"range": object{field: object{"gte": fmt.Sprintf("now-%ds", window/time.Second), "lte": "now+1m"}}}}
}

// reading returns how the query is understood. A query above a limit stays as it is, and the search decides.
func (d *Definition) reading() dsl.Reading {
	reading, err := dsl.Read(d.Query, false, dsl.DefaultLimits(), time.Time{})
	if err != nil {
		return dsl.Reading{Query: d.Query}
	}
	return reading
}

func (d *Definition) requestWith(who index.Principal, filters []object) index.Request {
	if query := d.reading().Query; query != "" {
		filters = append(filters, object{"query_string": object{"query": query, "default_operator": "AND"}})
	}
	body, _ := json.Marshal(object{"query": object{"bool": object{"filter": filters}}}) // strings cannot fail
	values := url.Values{"wait": {"hw"}, "wait_timeout": {"5s"}, "allow_partial_search_results": {"false"}, "allow_no_indices": {"false"}}
	return index.Request{Who: who, Topics: d.Topics, Raw: dsl.Raw{Form: dsl.CountForm, Values: values, Body: body}}
}
