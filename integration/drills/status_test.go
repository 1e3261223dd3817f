package drills

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// problem is an entry of the list that `status` and the console's banner show.
type problem struct {
	Severity, Summary, Runbook string
}

// awaitVerdict waits until `status --check` and the route of the console's banner both agree with a test of the problems that
// have the given runbook. The command must fail exactly if it lists an error.
func (s *site) awaitVerdict(runbook string, holds func(matching []problem) bool) {
	s.t.Helper()
	check := func(where string, problems []problem) error {
		if matching := slices.DeleteFunc(slices.Clone(problems), func(p problem) bool { return p.Runbook != runbook }); !holds(matching) {
			return fmt.Errorf("%s shows %+v", where, problems)
		}
		return nil
	}
	await(s.t, "the verdict on "+runbook, func() error {
		var status, banner struct{ Problems []problem }
		out, failed := s.try("chronik status --check --json --timeout 5s 2>/dev/null")
		if err := json.NewDecoder(strings.NewReader(out)).Decode(&status); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		if hasError(status.Problems) != (failed != nil) {
			s.t.Fatalf("status --check ends with %v, and shows %+v", failed, status.Problems)
		}
		if err := check("status", status.Problems); err != nil {
			return err
		}
		if err := s.Node(1).Get(s.t.Context(), "/console/api/cluster", &banner); err != nil {
			return err
		}
		return check("the console", banner.Problems)
	})
}

func hasError(problems []problem) bool {
	return slices.ContainsFunc(problems, func(p problem) bool { return p.Severity == "error" })
}

func none(problems []problem) bool { return len(problems) == 0 }
