package alerts

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/internal/testkit/webhook"
)

// Every node is killed and then restarted gracefully, while alerts change and three of four targets accept nothing.
func TestEveryChangeArrivesThroughFaults(t *testing.T) {
	t.Parallel()
	faults := map[string]int{"sound": 0, "fails": http.StatusInternalServerError, "hangs": webhook.Hang, "limits": http.StatusTooManyRequests}
	s := newSite(t, "sound", "fails", "hangs", "limits")
	s.start(3)
	s.chronik("topic create logs --partitions 3 --replication-factor 3 -c search.enable=true")
	s.log("steady", 0)
	s.log("brief", 10*time.Minute-20*time.Second)
	for target, status := range faults {
		s.Fail(target, status)
		s.chronik("saved-search save " + target + " logs level:error --window 10m --by service --notify " + target)
	}
	s.gets(2, "sound")
	s.eventually(func() error {
		if len(s.Rejected("limits")) < 2 || len(s.Rejected("fails")) < 2 || len(s.Rejected("hangs")) == 0 {
			return errors.New("not every target has been tried")
		}
		return nil
	})
	if tried := s.Rejected("limits"); tried[1].Sub(tried[0]) < 3*time.Second {
		t.Errorf("Retry-After was not obeyed: %v", tried)
	}

	want := map[string]string{"steady": "firing", "brief": "firing resolved"}
	healthy := func() error {
		_, err := s.try("status --check")
		return err
	}
	restarts := 0
	for _, killed := range []bool{true, false} {
		for _, n := range s.Nodes() {
			service := fmt.Sprint("new-", restarts)
			s.log(service, 0)
			want[service] = "firing"
			restarts++
			if killed {
				testutil.Must(t, n.Kill())
			} else {
				testutil.Must(t, n.Stop(s.bounded()))
			}
			time.Sleep(4 * time.Second) // for another node to take over
			testutil.Must(t, n.Start(s.bounded()))
			s.eventually(healthy)
		}
	}
	for target := range faults {
		s.Fail(target, 0)
	}

	for target := range faults {
		for service, changes := range want {
			var got []string
			s.eventually(func() error {
				got = strings.Fields(s.Statuses(target, "service", service))
				if strings.Join(slices.Compact(slices.Clone(got)), " ") != changes {
					return fmt.Errorf("%s has %v for %s, want %s", target, got, service, changes)
				}
				return nil
			})
			if repeated := len(got) - len(strings.Fields(changes)); repeated > restarts {
				t.Errorf("%s has %v for %s after %d faults", target, got, service, restarts)
			}
		}
		// A fault repeats at most the one message that was under way, and none was to a target that accepted nothing.
		repeated := len(s.Accepted(target)) - len(want) - 1
		t.Logf("%s: %d messages were repeated, and %d requests failed", target, repeated, len(s.Rejected(target)))
		if repeated > restarts || faults[target] != 0 && repeated > 1 {
			t.Errorf("%s has %d messages too many", target, repeated)
		}
	}
}

func TestAlertsContinueAfterARestore(t *testing.T) {
	t.Parallel()
	s, store := newSite(t, "oncall"), t.TempDir()
	s.start(1, "--object-store", store)
	s.log("api", 0)
	s.chronik("saved-search targets", "oncall")
	s.chronik("saved-search test oncall", "has accepted a test message")
	s.chronik("saved-search save errors logs level:error --window 1h --notify oncall")
	fired := s.gets(1, "oncall", "search", "errors")[0]
	s.chronik("saved-search silence errors --for 2h", "is silenced until")
	s.chronik("backup now")
	testutil.Must(t, s.Stop(s.bounded()))

	s.start(1, "--restore", store)
	s.eventually(func() error {
		out, err := s.try("saved-search list")
		if err == nil && !strings.Contains(out, " 1        firing, silenced until") {
			err = fmt.Errorf("the list is %s", out)
		}
		return err
	})
	s.chronik("saved-search unsilence errors", "is not silenced")
	s.chronik("saved-search save errors logs level:error --window 1h --above 1 --notify oncall")
	if next := s.gets(2, "oncall", "search", "errors")[1]; next.Status != "resolved" || !next.Alerts[0].StartsAt.Equal(fired.Alerts[0].StartsAt) {
		t.Errorf("%s does not resolve %s", next.Body, fired.Body)
	}
	s.chronik("saved-search rule errors", "last_over_time(chronik_saved_search_firing{")
	s.chronik("saved-search save errors logs level:error --window 1h", "its messages have now stopped", "--above 1 --notify oncall")
}
