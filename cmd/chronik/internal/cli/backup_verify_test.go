package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// A verification stores its result a moment before it stops running, and the command may look in between.
func TestRepairFollowsAVerificationToItsEnd(t *testing.T) {
	const state = `{"running": %t, "finished": "2026-01-0%dT00:00:00Z"}`
	for last, want := range map[int]string{2: "Checked", 1: "the controller changed"} {
		states := []string{fmt.Sprintf(state, true, 1), fmt.Sprintf(state, true, last), fmt.Sprintf(state, false, last)}
		var asked atomic.Int32
		controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/backups/verification" {
				http.NotFound(w, r)
				return
			}
			fmt.Fprint(w, states[asked.Add(1)-1])
		}))
		r := command(t, "", "backup", "verify", "--repair", "--http", controller.URL)
		controller.Close()
		if !strings.Contains(r.stdout+r.stderr, want) {
			t.Errorf("%v: %+v, want %q", states, r, want)
		}
	}
}
