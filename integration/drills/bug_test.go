package drills

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// buildWithBug builds a broker that panics when a client lists the groups in the state "bug". The line exists only in
// this build, because the broker has no hook for faults.
func buildWithBug(t *testing.T) string {
	const (
		handler = "internal/api/kafka/16_list_groups.go"
		line    = "req := r.Body.(*kmsg.ListGroupsRequest)\n"
		bug     = `if len(req.StatesFilter) == 1 && req.StatesFilter[0] == "bug" { panic("planted by a drill") }` + "\n"
	)
	source, err := os.ReadFile(filepath.Join(root, handler))
	must(t, err)
	before, after, found := strings.Cut(string(source), line)
	if !found {
		t.Fatalf("%s has no line %q: find the bug another place", handler, line)
	}
	dir := t.TempDir()
	planted, overlay, built := filepath.Join(dir, "planted.go"), filepath.Join(dir, "overlay.json"), filepath.Join(dir, "chronik")
	replace, err := json.Marshal(map[string]map[string]string{"Replace": {handler: planted}})
	must(t, err)
	must(t, os.WriteFile(overlay, replace, 0o600))
	must(t, os.WriteFile(planted, []byte(before+line+bug+after), 0o600))
	cmd := exec.CommandContext(t.Context(), "go", "build", "-C", root, "-overlay", overlay, "-o", built, "./cmd/chronik")
	cmd.Env, cmd.Stderr = append(os.Environ(), "CGO_ENABLED=0"), t.Output()
	must(t, cmd.Run())
	return built
}

// meetBug also checks what the runbook says: one client loses its connection, others are served, and the log has the stack.
func meetBug(s *site) {
	s.create("3", "")
	if _, err := s.client.Broker(int(s.victim.ID)).Request(s.bounded(), &kmsg.ListGroupsRequest{StatesFilter: []string{"bug"}}); err == nil {
		s.t.Fatal("the request has not met the bug")
	}
	s.produce(10)
	s.vars["LOG"] = s.victim.Process().Log()
	s.run(`grep 'planted by a drill.*listGroups' "$LOG"`)
}
