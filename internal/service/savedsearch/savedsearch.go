// Package savedsearch stores named searches in the metadata, and counts the matches of those that have a window. One
// with a Rule is an alert, whose state and messages package notify keeps. Invariants:
//
//   - A count is exact. An evaluation that fails or is incomplete has an error and no count, so it cannot pass for 0.
//   - An alert with Above checks every window, even after a gap in its evaluations, or tells its target that it could not.
//   - An evaluation has the permissions that the owner has at that moment, and uses the tenant's search quota.
//   - One node evaluates each search: the one that would coordinate a consumer group with its name.
//   - A user sees only the searches whose topics it may read, and the values of their alerts only if it may read what was counted.
package savedsearch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/netip"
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
	"github.com/chronik-stream/chronik/internal/service/notify"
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

// defaultWindow is that of a search with a Rule.
const defaultWindow = "5m"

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
	Rule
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
	// State is firing, ok or unknown, for a search with a Rule.
	State         string    `json:"state,omitempty"`
	SilencedUntil time.Time `json:"silenced_until,omitzero"`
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
	Stale    func() bool // the cluster may have given the searches of this node to another
	Notify   *notify.Service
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
	silenceKey = "silenced.until"
)

func keyOf(tenant, name string) raftmeta.ConfigKey {
	return raftmeta.ConfigKey{Type: raftmeta.SearchResource, Tenant: tenant, Name: namePrefix + name}
}

func names(img *raftmeta.Image, tenant string) (all []string) {
	for _, name := range img.ConfigNames(tenant, raftmeta.SearchResource) {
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
	some := false
	for t := range img.Topics(who.Tenant) {
		if slices.ContainsFunc(saved.Topics, func(pattern string) bool { return mapping.Matches(strings.Trim(pattern, `"`), t.Name) }) {
			if !s.mayReadTopic(who, t.Name) {
				return false
			}
			some = true
		}
	}
	return some
}

func (s *Service) mayReadTopic(who index.Principal, topic string) bool {
	may := s.rightsOf(who)
	return who.Scope.Reads(topic) && (may.Super() || may.Has(acl.Read, acl.Topic, topic))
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
			one := Search{Name: name, Definition: saved.Definition, Owner: saved.Owner, CanChange: changes}
			if until := silencedUntil(img, who.Tenant, name); until.After(s.o.Now()) {
				one.SilencedUntil = until
			}
			list = append(list, one)
		}
	}
	if only != "" && len(list) == 0 {
		return nil, noSuchSearch(only)
	}
	s.addResults(ctx, img, who, list)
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

// prepare fills in the defaults of a definition, and checks it.
func (d *Definition) prepare() error {
	d.TimeField = cmp.Or(d.TimeField, "@timestamp")
	d.Columns = append([]string{}, d.Columns...)
	d.Window = inOneUnit(d.Window)
	if d.isSet() {
		d.Window = cmp.Or(d.Window, defaultWindow)
	}
	if d.isSet() && d.Above == nil && d.Below == nil {
		d.Above = new(int64(0))
	}
	switch {
	case len(d.Topics) == 0:
		return reject(dsl.IllegalArgument, "a saved search needs [topics]")
	case d.Window != "" && (d.window() < minWindow || d.window() > maxWindow):
		return reject(dsl.IllegalArgument, "[window] must be a duration from 1m to 24h, found [%.100s]", d.Window)
	case !validTime.MatchString(d.From) || !validTime.MatchString(d.To):
		return reject(dsl.IllegalArgument, "[from] and [to] must be milliseconds since the epoch, or a time before now such as -1h")
	case d.Above != nil && d.Below != nil:
		return reject(dsl.IllegalArgument, "an alert has either [above] or [below]: save a second search for the other")
	case d.Above != nil && *d.Above < 0:
		return reject(dsl.IllegalArgument, "[above] must be at least 0, which alerts on any match")
	case d.Below != nil && *d.Below < 1:
		return reject(dsl.IllegalArgument, "[below] must be at least 1, which alerts when nothing matches")
	case len(d.By) > maxValueBytes:
		return reject(dsl.IllegalArgument, "[by] must be the name of a field, with up to %d bytes", maxValueBytes)
	}
	return nil
}

// Save creates or replaces a search, whose owner the user becomes.
func (s *Service) Save(ctx context.Context, who index.Principal, name string, d Definition) error {
	return s.save(ctx, who, name, d, true)
}

// Create is like Save, but fails if there is a search with that name.
func (s *Service) Create(ctx context.Context, who index.Principal, name string, d Definition) error {
	return s.save(ctx, who, name, d, false)
}

func (s *Service) save(ctx context.Context, who index.Principal, name string, d Definition, mayReplace bool) (err error) {
	invalid := d.prepare()
	_, hasPassword := s.o.Meta.Image().User(who.Tenant, strings.TrimPrefix(who.Name, "User:"))
	text, _ := json.Marshal(stored{d, who.Name, who.Address, hasPassword}) // strings cannot fail
	defer func() { s.audit(who, "SaveSearch", "saved search "+name, string(text), err) }()
	switch {
	case !validName.MatchString(name):
		return reject(dsl.IllegalArgument, "the name of a saved search has up to 100 letters, digits, spaces, '.', '_' and '-'")
	case invalid != nil:
		return invalid
	case len(text) > maxBytes:
		return reject(dsl.IllegalArgument, "a saved search may have %d bytes", maxBytes)
	}
	check := d.request(who)
	check.Raw.Values.Set("partition", strconv.Itoa(math.MaxInt32)) // no topic has it, so the search ends after planning
	if _, err := s.o.Search(ctx, check, d.window()); err != nil {
		return err
	}
	if d.Notify != "" {
		if err := s.o.Notify.CheckTarget(who.Tenant, d.Notify); err != nil {
			return reject(dsl.IllegalArgument, "%v", err)
		}
	}
	old, oldText, err := s.loadForChange(ctx, who, name)
	if err != nil {
		return err
	}
	if oldText != "" && !mayReplace {
		return reject(dsl.IllegalArgument, "the saved search %s exists already", name)
	}
	if all, windows := s.countOthers(who.Tenant, name); oldText == "" && all >= maxSearches || d.Window != "" && old.Window == "" && windows >= maxEvaluated {
		return reject(dsl.IllegalArgument, "a tenant may have %d saved searches, %d of them with a window: delete some", maxSearches, maxEvaluated)
	}
	return s.propose(ctx, keyOf(who.Tenant, name), oldText, raftmeta.ConfigOp{Key: valueKey, Value: string(text)})
}

// countOthers counts the searches of a tenant with another name, and those of them that have a window.
func (s *Service) countOthers(tenant, name string) (all, windows int) {
	img := s.o.Meta.Image()
	for _, other := range names(img, tenant) {
		if other == name {
			continue
		}
		all++
		if saved, _ := load(img, tenant, other); saved.Window != "" {
			windows++
		}
	}
	return all, windows
}

// Delete deletes a search.
func (s *Service) Delete(ctx context.Context, who index.Principal, name string) (err error) {
	defer func() { s.audit(who, "DeleteSavedSearch", "saved search "+name, "", err) }()
	_, oldText, err := s.loadForChange(ctx, who, name)
	switch {
	case err != nil:
		return err
	case oldText == "":
		return noSuchSearch(name)
	}
	return s.propose(ctx, keyOf(who.Tenant, name), oldText,
		raftmeta.ConfigOp{Kind: raftmeta.ConfigDelete, Key: valueKey}, raftmeta.ConfigOp{Kind: raftmeta.ConfigDelete, Key: silenceKey})
}

func noSuchSearch(name string) error {
	return reject(index.IndexNotFound, "no such saved search: %.100s", name)
}

// UnavailableError is a change that the cluster cannot make now.
type UnavailableError struct{ error }

// loadForChange is load with the current metadata. It fails if the search exists, and the user may not change it.
func (s *Service) loadForChange(ctx context.Context, who index.Principal, name string) (old stored, text string, _ error) {
	if err := s.o.Meta.CatchUp(ctx); err != nil {
		return old, "", UnavailableError{fmt.Errorf("the metadata cannot be changed now: %w", err)}
	}
	old, text = load(s.o.Meta.Image(), who.Tenant, name)
	if text != "" && !s.mayChange(who, &old) {
		return old, "", reject(index.Forbidden, "saved search [%s] belongs to another user; changing it needs the ALTER permission on the cluster", name)
	}
	return old, text, nil
}

// propose changes the config of a search, unless its definition is no longer oldText.
func (s *Service) propose(ctx context.Context, key raftmeta.ConfigKey, oldText string, ops ...raftmeta.ConfigOp) error {
	cmd := &raftmeta.SetConfig{Type: key.Type, Name: key.Name, Tenant: key.Tenant}
	cmd.Change.Ops = append([]raftmeta.ConfigOp{{Kind: raftmeta.ConfigExpect, Key: valueKey, Value: oldText}}, ops...)
	switch _, err := s.o.Meta.Propose(ctx, cmd); {
	case errors.Is(err, raftmeta.ErrLimitExceeded):
		return reject(dsl.IllegalArgument, "%v", err)
	case err != nil:
		return UnavailableError{fmt.Errorf("the change may not have been stored; retry: %w", err)}
	}
	return nil
}

func (s *Service) audit(who index.Principal, act, resource, change string, err error) {
	e := audit.Entry{
		Tenant: who.Tenant, Principal: who.Name, Address: who.Address, Act: act,
		Resource: fmt.Sprintf("%.120s", resource), Change: fmt.Sprintf("%.500s", change), Outcome: "ok",
	}
	if err != nil {
		e.Outcome = fmt.Sprintf("%.500s", err)
	}
	s.o.Audit.Note(e)
}
