package notify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/internal/security/audit"
)

const (
	tick           = time.Second
	reloadInterval = 10 * time.Second
	maxBackoff     = time.Minute
	maxRetryAfter  = 15 * time.Minute
	// failingAfter is how long a target must fail, or a message wait, before that is a problem of the cluster.
	failingAfter = time.Minute
	testInterval = time.Second
	// delayedAfter is the age at which a message states its time.
	delayedAfter = time.Minute
	// maxNamed bounds the failing targets that a finding names.
	maxNamed = 5
)

// lane is the delivery to one target from this node. Service.mu guards it.
type lane struct {
	busy     bool // a goroutine is sending
	turn     int  // rotates the groups, so that the target's rejection of one message blocks no other group
	lastBeat time.Time
	lastTest time.Time

	// Since the last success:
	err          error
	failingSince time.Time
	backoff      time.Duration
	retryAt      time.Time
}

// parcel is a message on its way.
type parcel struct {
	Message
	group *group // nil for a heartbeat
	watch Watch
}

// Run sends messages, and watches the cluster's problems, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	if s.o.Dir != "" {
		running.Go(func() { s.watchCluster(ctx) })
		running.Go(func() {
			for deadline.Sleep(ctx, reloadInterval) == nil {
				s.reload()
			}
		})
	}
	for deadline.Sleep(ctx, tick) == nil {
		for _, name := range s.claimLanes() {
			running.Go(func() { s.drain(ctx, name) })
		}
	}
	return nil
}

// claimLanes marks as busy the targets that are due for a message, and returns them. It forgets the groups that this node no longer
// owns, or that have ended.
func (s *Service) claimLanes() (due []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wanted := map[string]bool{}
	for key, g := range s.groups {
		if !g.watch.Owned() || g.watch.Subject == "" && len(g.view.Alerts)+len(g.view.Queue) == 0 {
			delete(s.groups, key)
			continue
		}
		for _, m := range g.view.Queue {
			wanted[m.Target] = true
		}
	}
	for name := range s.targets.byName {
		if s.beatIsDueLocked(name) {
			wanted[name] = true
		}
	}
	for name, l := range s.lanes {
		if !wanted[name] && !l.busy {
			l.recover()
		}
	}
	for name := range wanted {
		if l := s.laneLocked(name); !l.busy && !s.o.Now().Before(l.retryAt) {
			l.busy = true
			due = append(due, name)
		}
	}
	return due
}

func (s *Service) laneLocked(name string) *lane {
	if s.lanes[name] == nil {
		s.lanes[name] = new(lane)
	}
	return s.lanes[name]
}

func (l *lane) recover() {
	*l = lane{busy: l.busy, turn: l.turn, lastBeat: l.lastBeat, lastTest: l.lastTest}
}

func (l *lane) fail(err error, now time.Time) {
	if l.err == nil {
		l.failingSince = now
	}
	l.err = err
	l.backoff = min(max(2*l.backoff, time.Second), maxBackoff)
	l.retryAt = now.Add(l.backoff)
	if rejected, ok := errors.AsType[*statusError](err); ok && rejected.retryAfter > l.backoff {
		l.retryAt = now.Add(min(rejected.retryAfter, maxRetryAfter))
	}
}

// beatIsDueLocked is true only on the controller, so that the heartbeat stops when the cluster has none.
func (s *Service) beatIsDueLocked(name string) bool {
	t := s.targets.byName[name]
	return t != nil && t.heartbeat > 0 && s.isController() && s.o.Now().Sub(s.laneLocked(name).lastBeat).Abs() >= t.heartbeat
}

func (s *Service) isController() bool { return s.o.Controller() == s.o.NodeID }

// drain sends a target its messages until none is left or one fails.
func (s *Service) drain(ctx context.Context, name string) {
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.lanes[name].busy = false
	}()
	for p := s.nextFor(name); p != nil; p = s.nextFor(name) {
		err := s.deliver(ctx, p)
		if ctx.Err() != nil {
			return
		}
		s.settle(name, p, err)
		if err != nil {
			return
		}
	}
}

func (s *Service) nextFor(name string) *parcel {
	s.mu.Lock()
	defer s.mu.Unlock()
	var waiting []*parcel
	for _, g := range s.groups {
		if m := g.view.next(name); m != nil && g.watch.Owned() {
			waiting = append(waiting, &parcel{*m, g, g.watch})
		}
	}
	slices.SortFunc(waiting, func(a, b *parcel) int { return a.group.key.compare(b.group.key) })
	if s.beatIsDueLocked(name) {
		waiting = append(waiting, &parcel{Message: s.notice(name, "ChronikHeartbeat", "The cluster is running. This message is sent regularly.")})
	}
	if len(waiting) == 0 {
		return nil
	}
	l := s.lanes[name]
	l.turn++
	return waiting[l.turn%len(waiting)]
}

// notice returns a message that belongs to no group.
func (s *Service) notice(target, alertName, summary string) Message {
	now := s.o.Now().UTC().Truncate(time.Millisecond)
	return Message{Target: target, Alert: Alert{Labels: Labels{NameLabel: alertName, SeverityLabel: "none"}, Since: now, Sent: now, Summary: summary}}
}

// deliver sends a message, and removes it from its queue.
func (s *Service) deliver(ctx context.Context, p *parcel) error {
	all, tenant := s.currentTargets(), ""
	if p.group != nil {
		tenant = p.group.key.Tenant
	}
	t := all.byName[p.Target]
	if _, err := all.find(tenant, p.Target); err != nil && (t == nil || p.group != nil && !p.watch.ofCluster) {
		return err
	}
	var evidence Evidence
	if p.watch.Evidence != nil && p.Subject == p.watch.Subject {
		evidence = p.watch.Evidence(ctx, &p.Message)
	}
	if s.o.Now().Sub(p.Sent) >= delayedAfter {
		evidence.Note = strings.TrimSpace("This message was delayed: it is from " + Minute(p.Sent) + ". " + evidence.Note)
	}
	err := s.send(ctx, t, tenant, &p.Message, evidence)
	if rejected, ok := errors.AsType[*statusError](err); ok && rejected.mayBeForBody() && len(evidence.Lines) > 0 {
		evidence.Lines = nil
		evidence.Note = strings.TrimSpace(fmt.Sprintf("%s The lines are left out, because the target rejected them with status %d.", evidence.Note, rejected.status))
		err = s.send(ctx, t, tenant, &p.Message, evidence)
	}
	if err != nil || p.group == nil {
		return err
	}
	if len(evidence.Lines) > 0 {
		s.o.Audit.Note(audit.Entry{
			Tenant: tenant, Principal: p.watch.Principal, Act: "Notify", Resource: "target " + t.name,
			Change: fmt.Sprintf("%d lines of %s", len(evidence.Lines), p.group.key.Name), Outcome: "ok",
		})
	}
	s.update(ctx, p.group, p.watch.local, func(state State) State { return state.without(&p.Message) })
	return nil
}

func (s *Service) send(ctx context.Context, t *target, tenant string, m *Message, evidence Evidence) error {
	from := sender{cluster: s.o.Meta.Image().ClusterIDOf(tenant).String(), tenant: tenant, console: consoleOf(t.consoleURL, s.o.ConsoleURL)}
	if err := s.post(ctx, t, bodyOf(from, m, evidence)); err != nil {
		s.metrics.requests.WithLabelValues(t.name, "failed").Inc()
		return fmt.Errorf("target %s: %w", t.name, err)
	}
	s.metrics.requests.WithLabelValues(t.name, "delivered").Inc()
	s.metrics.dropped.WithLabelValues(t.name).Add(float64(m.Dropped))
	return nil
}

// settle records the outcome of a delivery.
func (s *Service) settle(name string, p *parcel, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.lanes[name]
	if p.group != nil {
		p.group.err = err
	}
	if err != nil {
		if l.err == nil || l.err.Error() != err.Error() {
			s.o.Logger.Warn("failed to send a notification; will retry", "err", err)
		}
		l.fail(err, s.o.Now())
		return
	}
	if l.err != nil {
		s.o.Logger.Info("a notification target accepts messages again", "target", name)
	}
	l.recover()
	if p.group == nil {
		l.lastBeat = p.Sent
	}
}

// ErrTooManyTests is a test message that follows another too soon.
var ErrTooManyTests = errors.New("this target has just got a test message: try again in a second")

// Test sends a test message for a user, at once and only once. The target must have passed CheckTarget.
func (s *Service) Test(ctx context.Context, tenant, principal, name string) error {
	t, err := s.currentTargets().find(tenant, name)
	if err != nil {
		return err
	}
	if !s.takeTest(name) {
		return ErrTooManyTests
	}
	m := s.notice(name, "ChronikTest", fmt.Sprintf("This is a test message from %s. Nothing is wrong.", principal))
	return s.send(ctx, t, tenant, &m, Evidence{})
}

func (s *Service) takeTest(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.laneLocked(name)
	if s.o.Now().Sub(l.lastTest).Abs() < testInterval {
		return false
	}
	l.lastTest = s.o.Now()
	return true
}

// failing says, by target, why messages from this node do not arrive or would not.
func (s *Service) failing() map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	why := map[string]string{}
	for name, l := range s.lanes {
		if l.err != nil && s.o.Now().Sub(l.failingSince) >= failingAfter {
			why[name] = l.err.Error()
		}
	}
	for key, g := range s.groups {
		if err := s.obstacleLocked(g); err != nil && s.o.Now().Sub(g.view.next(g.watch.Target).Sent) >= failingAfter {
			why[g.watch.Target] = err.Error()
		}
		if _, err := s.targets.find(key.Tenant, g.watch.Target); err != nil && g.watch.Target != "" && !g.watch.ofCluster {
			why[g.watch.Target] = fmt.Sprintf("%s: %v", key, err)
		}
	}
	if s.o.Dir != "" {
		maps.Copy(why, s.targets.faults())
	}
	return why
}

// Inspect adds the targets that fail on this node.
func (s *Service) Inspect(report finding.Report) {
	why := slices.Sorted(maps.Values(s.failing()))
	if len(why) == 0 {
		return
	}
	detail := strings.Join(why[:min(len(why), maxNamed)], "; ")
	if len(why) > maxNamed {
		detail += "; and more"
	}
	if len(why) > 1 {
		detail = fmt.Sprintf("%d targets fail: %s", len(why), detail)
	}
	report.Explain(finding.NotificationsFail, detail)
}
