package savedsearch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/internal/service/notify"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// interval is the longest time between two evaluations of a search.
	interval = time.Minute
	// tick is how often a node looks for due searches, which include new ones and those taken over from a failed node.
	tick = 2 * time.Second
	// tenantTime is how long the evaluations of one tenant may take on a node in each interval. The rest fail.
	tenantTime = 20 * time.Second
	// tenantsAtOnce bounds the evaluations that a node runs at a time.
	tenantsAtOnce = 4
	// staleAfter is the age at which a count no longer stands for the present.
	staleAfter = 3 * interval
)

// Result is the outcome of an evaluation: a count or an error.
type Result struct {
	At    time.Time `json:"time,omitzero"`
	Count *int64    `json:"count"`
	Error string    `json:"error,omitempty"`
	// Warning says why the search may not mean what its author meant. The count is right for the search as it is.
	Warning string `json:"warning,omitempty"`

	Alerts   []Alert         `json:"alerts,omitempty"` // that are firing; a failed evaluation keeps them
	Delivery notify.Delivery `json:"delivery,omitzero"`
	Topics   []string        `json:"topics,omitempty"` // that the values of Alerts come from; only for other nodes
}

type result struct {
	Result
	definition string // that was evaluated
	silence    string // that it was judged with
	configs    string // see configsOf; from before the search, so never newer than those that it has used
	took       time.Duration
	continues  bool      // this node has made the evaluation before, and that had a count
	trustAt    time.Time // see followsGap
}

func evaluatorOf(img *raftmeta.Image, tenant, name string) int32 {
	return img.Shard(raftmeta.ShardOf(tenant, name)).Owner
}

// Run evaluates the searches of this node until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var running errgroup.Group
	running.SetLimit(tenantsAtOnce)
	var busy sync.Map // the tenants that are being evaluated
	for deadline.Sleep(ctx, tick) == nil {
		if s.o.Ready() == nil {
			s.endAlerts(ctx)
		}
		for tenant, due := range s.due() { // in random order, so that no tenant is always last
			if _, taken := busy.LoadOrStore(tenant, true); taken {
				continue
			}
			started := running.TryGo(func() error {
				defer busy.Delete(tenant)
				for _, name := range due {
					s.evaluate(ctx, tenant, name)
				}
				return nil
			})
			if !started {
				busy.Delete(tenant)
			}
		}
	}
	return running.Wait()
}

func tenantsOf(img *raftmeta.Image) []string {
	tenants := []string{""}
	for t := range img.Tenants() {
		tenants = append(tenants, t.Name)
	}
	return slices.Compact(tenants)
}

// due returns the searches to evaluate now, by tenant, and drops the results of those that this node no longer has.
func (s *Service) due() map[string][]string {
	img, now := s.o.Meta.Image(), s.o.Now()
	due, kept := map[string][]string{}, map[raftmeta.ConfigKey]bool{}
	ready := s.o.Ready() == nil
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, tenant := range tenantsOf(img) {
		for _, name := range names(img, tenant) {
			key := keyOf(tenant, name)
			text := img.ConfigOf(key)[valueKey]
			if evaluatorOf(img, tenant, name) != s.o.NodeID || !strings.Contains(text, `"window":`) {
				continue
			}
			last := s.results[key]
			kept[key] = true
			if ready && (last.definition != text || last.silence != img.ConfigOf(key)[silenceKey] || now.Sub(last.At).Abs() >= last.pause()) {
				due[tenant] = append(due[tenant], name)
			}
		}
		// The quickest come first, so that a slow search uses up the time only for slower ones.
		slices.SortStableFunc(due[tenant], func(a, b string) int {
			return cmp.Compare(s.results[keyOf(tenant, a)].took, s.results[keyOf(tenant, b)].took)
		})
	}
	maps.DeleteFunc(s.results, func(key raftmeta.ConfigKey, _ result) bool { return !kept[key] })
	return due
}

// pause returns the time until the next evaluation. A quick failure, as during a failover, is retried sooner.
func (r *result) pause() time.Duration {
	if r.Count == nil && r.took < time.Second {
		return interval / 6
	}
	return interval - tick
}

func (s *Service) evaluate(life context.Context, tenant, name string) {
	img := s.o.Meta.Image()
	saved, text := load(img, tenant, name)
	r := result{Result: Result{At: s.o.Now()}, definition: text, silence: img.ConfigOf(keyOf(tenant, name))[silenceKey]}
	if saved.Window == "" { // it has just been changed
		return
	}
	ctx, cancel := context.WithTimeout(life, s.timeLeft(tenant, name))
	defer cancel()
	found, err := s.count(ctx, tenant, &saved, r.At)
	undated := ""
	if err == nil {
		undated, err = s.checkTimeField(ctx, tenant, &saved, found.Total)
	}
	if err == nil && undated == "" && saved.isSet() {
		undated = s.checkTimes(ctx, tenant, &saved, r.At)
	}
	r.took = s.o.Now().Sub(r.At)
	switch {
	case life.Err() != nil:
		return
	case err == nil:
		r.Topics = topicsOf(found)
		r.configs = configsOf(img, tenant, r.Topics)
		r.Count, r.Warning = new(found.Total), cmp.Or(undated, strings.Join(saved.reading().Notices, " "), saved.warningOf(found))
	case ctx.Err() != nil:
		r.Error = fmt.Sprintf("the saved searches of this tenant take more than %v a minute: make them narrower, or delete some", tenantTime)
	default:
		r.Error = fmt.Sprintf("%.500s", err)
	}
	s.mu.Lock()
	last := s.results[keyOf(tenant, name)]
	s.mu.Unlock()
	r.continues = last.Count != nil
	if last.definition == text { // a new threshold applies at once
		r.trustAt = last.trustAt
	}
	if saved.isSet() {
		s.judge(life, tenant, name, &saved, &r, found)
	}
	if r.Count == nil && last.definition == text {
		r.Topics = last.Topics
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.results[keyOf(tenant, name)] = r
}

func topicsOf(found *index.Answer) (topics []string) {
	for _, shard := range found.Shards {
		topics = append(topics, shard.Topic)
	}
	return slices.Compact(topics)
}

func (d *Definition) warningOf(found *index.Answer) string {
	if objects := withoutValue(found).DocCount - aggOf(found, missingAgg).DocCount; objects > 0 {
		return fmt.Sprintf("[%s] is an object in %d of the matches, so they count as %s: count by a field in it, such as %[1]s.name", d.By, objects, noValue)
	}
	if len(found.Unknown) > 0 {
		return fmt.Sprintf("no record has the field [%.200s]: check its name", strings.Join(found.Unknown, ", "))
	}
	return cmp.Or(found.Search.Reading, strings.Join(found.Hints, "; "))
}

// timeLeft returns what the tenant's other searches have left of tenantTime.
func (s *Service) timeLeft(tenant, name string) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	left := tenantTime
	for key, r := range s.results {
		if key.Tenant == tenant && key != keyOf(tenant, name) && s.o.Now().Sub(r.At) < interval-tick {
			left -= r.took
		}
	}
	return left
}

// searchAsOwner runs a search unless the owner of a saved search has lost its access to the cluster.
func (s *Service) searchAsOwner(ctx context.Context, tenant string, saved *stored, r index.Request) (*index.Answer, error) {
	img := s.o.Meta.Image()
	t, isTenant := img.Tenant(tenant)
	_, isUser := img.User(tenant, strings.TrimPrefix(saved.Owner, "User:"))
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case s.o.Isolated():
		return nil, errors.New("the node that evaluates this search has no contact with the cluster")
	case isTenant && t.State != raftmeta.TenantActive:
		return nil, errors.New("the tenant is suspended")
	case saved.HasPassword && !isUser:
		return nil, fmt.Errorf("its owner %s was deleted: save the search again as another user", saved.Owner)
	}
	return s.o.Search(ctx, r, saved.window())
}

func (s *Service) count(ctx context.Context, tenant string, saved *stored, at time.Time) (*index.Answer, error) {
	request := saved.request(saved.owner(tenant))
	request.Now = at
	found, err := complete(s.searchAsOwner(ctx, tenant, saved, request))
	switch {
	case err != nil:
		return nil, err
	case slices.Contains(found.Unknown, saved.TimeField):
		return nil, fmt.Errorf("no record has the time field [%s]", saved.TimeField)
	}
	return found, nil
}

// complete turns a warning of a search into an error: hits may be missing, and an alert reads no warnings.
func complete(found *index.Answer, err error) (*index.Answer, error) {
	if err == nil && len(found.Warnings) > 0 {
		return nil, errors.New(found.Warnings[0])
	}
	return found, err
}

func (saved *stored) owner(tenant string) index.Principal {
	return index.Principal{Tenant: tenant, Name: saved.Owner, Address: saved.Address}
}

// checkTimeField warns of new matches that have no date in the time field. They are an error if nothing else was counted.
func (s *Service) checkTimeField(ctx context.Context, tenant string, saved *stored, counted int64) (warning string, _ error) {
	if saved.TimeField == "@timestamp" || saved.TimeField == mapping.TimestampField { // every record has these
		return "", nil
	}
	undated, err := complete(s.o.Search(ctx, saved.undatedRequest(saved.owner(tenant)), saved.window()))
	if err != nil || undated.Total == 0 {
		return "", err
	}
	warning = fmt.Sprintf("%d new matches are not counted, because they have no date in the time field [%s]: "+
		"map it as a date, or use another one", undated.Total, saved.TimeField)
	if counted == 0 {
		return "", errors.New(warning)
	}
	return warning, nil
}

// checkTimes warns of new matches whose time is so far from their arrival that no window counts them, or only a much later one.
func (s *Service) checkTimes(ctx context.Context, tenant string, saved *stored, at time.Time) (warning string) {
	if saved.TimeField == mapping.TimestampField {
		return ""
	}
	request := saved.mistimedRequest(saved.owner(tenant))
	request.Now = at
	found, err := s.o.Search(ctx, request, saved.window())
	if err != nil || found.Total == 0 { // the count is right without this
		return ""
	}
	count := fmt.Sprint(found.Total)
	if found.AtLeast {
		count = "at least " + count
	}
	return fmt.Sprintf("%s of the new matches are not counted, because their [%s] is outside the window: "+
		"if it is a local time, set the topic's search.time.zone; if they arrive late, make the window longer", count, saved.TimeField)
}

// current returns the results that this node has for the present definitions.
func (s *Service) current() map[raftmeta.ConfigKey]Result {
	img, all := s.o.Meta.Image(), map[raftmeta.ConfigKey]Result{}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, r := range s.results {
		if s.o.Now().Sub(r.At) > staleAfter {
			r.Count, r.Error = nil, "the evaluation is overdue"
		}
		if img.ConfigOf(key)[valueKey] == r.definition {
			all[key] = r.Result
		}
	}
	return all
}

// Inspect adds the saved searches whose last evaluation on this node has failed.
func (s *Service) Inspect(report finding.Report) {
	var failing []string
	for key, r := range s.current() {
		if r.Error != "" {
			failing = append(failing, path.Join(key.Tenant, strings.TrimPrefix(key.Name, namePrefix)))
		}
	}
	if len(failing) > 0 {
		report.Explain(finding.SavedSearchFails, slices.Min(failing))
	}
}
