package drills

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/deploy/observe"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// drill is a fault that makes an alert fire.
type drill struct {
	diskBytes int64 // of the victim, if not 0
	buggy     bool  // the nodes run what buildWithBug makes
	warns     bool  // the status has only a warning when the alert pages, because its time does not run faster
	fault     func(*site)
	shows     string      // a pattern for what the runbook prints under "Diagnosis"
	byHand    func(*site) // the step under "Resolution" that has no command, such as a repair; may be nil
}

func TestDrills(t *testing.T) {
	testutil.SkipUnlessFull(t, "drills")
	buggy := buildWithBug(t) // build now, or the compiler would starve other drills
	t.Run("operations", drillOperations)
	t.Run("upgrade", drillUpgrade)
	for name, d := range drills {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check, fix := runbook(t, name)
			broker := binary
			if d.buggy {
				broker = buggy
			}
			s := startSite(t, broker, d.diskBytes)
			s.prometheus.awaitSilence(t, name)
			s.awaitVerdict(name, none)
			d.fault(s)
			fired := s.prometheus.awaitFiring(t, name)
			s.read(fired)
			s.awaitVerdict(name, func(matching []problem) bool {
				return hasError(matching) || len(matching) > 0 && (d.warns || fired.Labels["severity"] != "page")
			})
			if out := s.run(check...); !regexp.MustCompile(d.shows).MatchString(out) {
				t.Errorf("the runbook does not show %q:\n%s", d.shows, out)
			}
			s.prometheus.awaitFiring(t, name) // the alert must still fire
			if d.byHand != nil {
				d.byHand(s)
			}
			s.run(fix...)
			s.prometheus.awaitSilence(t, name)
			s.awaitVerdict(name, none)
			s.awaitWell()
		})
	}
}

// read takes the variables of a runbook from the labels of its alert.
func (s *site) read(a alert) {
	summary := a.Annotations["summary"]
	s.t.Log("fires:", summary)
	if summary != strings.Join(strings.Fields(summary), " ") || strings.Contains(summary, "<") {
		s.t.Error("the summary names a label that the alert lacks")
	}
	for label, value := range a.Labels {
		s.vars[strings.ToUpper(label)] = value
	}
}

var (
	runbookForm = regexp.MustCompile(`(?s)^# \w+\n.*\n## Impact\n.+\n## Diagnosis\n(.+)\n## Resolution\n(.+)\n## Cause\n.+`)
	shellBlock  = regexp.MustCompile("(?s)```sh\n(.*?)\n```")
)

// runbook returns the commands under "Diagnosis" and under "Resolution".
func runbook(t *testing.T, name string) (check, fix []string) {
	t.Helper()
	text, err := os.ReadFile(root + "/docs/runbooks/" + name + ".md")
	must(t, err)
	parts := runbookForm.FindStringSubmatch(string(text))
	if parts == nil {
		t.Fatalf("the runbook of %s is not of the form %v", name, runbookForm)
	}
	commands := func(part string) (lines []string) {
		for _, block := range shellBlock.FindAllStringSubmatch(part, -1) {
			lines = append(lines, strings.Split(block[1], "\n")...)
		}
		return lines
	}
	return commands(parts[1]), commands(parts[2])
}

func TestEveryAlertIsCovered(t *testing.T) {
	for _, a := range observe.Alerts {
		if check, fix := runbook(t, a.Name); len(check) == 0 || len(fix) == 0 {
			t.Errorf("the runbook of %s lacks commands", a.Name)
		}
		if d := drills[a.Name]; d.shows == "" || d.fault == nil {
			t.Errorf("%s lacks a drill", a.Name)
		}
		for _, firing := range []bool{true, false} {
			if !slices.ContainsFunc(ruleCases[a.Name], func(c ruleCase) bool { return c.fires == firing }) {
				t.Errorf("%s lacks a case for promtool in which fires is %v", a.Name, firing)
			}
		}
	}
	pages, err := os.ReadDir(root + "/docs/runbooks")
	must(t, err)
	if n := len(observe.Alerts); len(pages) != n || len(drills) != n || len(ruleCases) != n {
		t.Errorf("%d alerts, but %d runbooks, %d drills, and cases of %d", n, len(pages), len(drills), len(ruleCases))
	}
}
