package ingest

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/service/admin"
)

var phases = []string{"hot", "warm", "cold", "frozen", "delete"}

// readPolicy reads a lifecycle policy. Elasticsearch counts the min_age of the delete phase from the rollover of an index,
// whose oldest document is then as old as the rollover's max_age. Segments roll by themselves, so the sum of the two is all
// that applies.
func (q *request) readPolicy() (*template, error) {
	const rollover = "policy.phases.hot.actions.rollover"
	deletes := false
	t, err := q.read(func(r *reading, path string, value []byte) (err error) {
		switch path {
		case "policy", "policy.phases", "policy.phases.delete", "policy.phases.delete.actions",
			"policy.phases.hot", "policy.phases.hot.actions", rollover:
			return errNested
		case rollover + ".max_age", rollover + ".min_age": // min_age postpones a rollover
			wait, err := age(path, value)
			r.rollover = max(r.rollover, wait)
			return err
		case "policy.phases.delete.min_age":
			r.retention, err = age(path, value)
		case "policy.phases.delete.actions.delete":
			deletes = true
		case "policy.phases.delete.actions.wait_for_snapshot":
			return invalid("[wait_for_snapshot] is not supported: Chronik would delete records without waiting for a backup")
		case "policy._meta", "policy.deprecated":
		default:
			inPhases, is := strings.CutPrefix(path, "policy.phases.")
			if phase, _, _ := strings.Cut(inPhases, "."); !is || phase == "delete" || !slices.Contains(phases, phase) {
				return invalid("unknown key [%s]", path)
			}
			return r.ignore(path)
		}
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case !deletes:
		t.retention = 0
	case t.retention > math.MaxInt64-t.rollover:
		return nil, invalid("the policy would delete after more than 292 years: remove its delete phase")
	case t.retention+t.rollover == 0:
		return nil, invalid("the policy would delete records at once: set [min_age] in its delete phase, or [max_age] in its rollover")
	default:
		t.retention += t.rollover
	}
	return t, nil
}

// policyValues is the form in which the metadata holds a policy that replaces stored, which may be nil.
func (t *template) policyValues(stored admin.Policy) admin.Policy {
	next := admin.Policy(t.values())
	next[admin.PolicyRollover] = milliseconds(t.rollover)
	// Release 0.6 stored only min_age, and took 0 to mean that the policy never deletes.
	_, exact := stored[admin.PolicyRollover]
	misread := !exact && stored[retentionKey] == "0" && t.retention > 0 && t.retention == t.rollover
	if misread || stored.NeverShortens() && stored[retentionKey] == next[retentionKey] {
		next[admin.PolicyNeverShortens] = "true"
	}
	return next
}

func describePolicies(_ []string, found map[string]*template) object {
	all := object{}
	for name, t := range found {
		phases := object{}
		if t.rollover > 0 {
			phases["hot"] = object{"min_age": "0ms", "actions": object{"rollover": object{"max_age": ageText(t.rollover)}}}
		}
		if t.retention > 0 {
			phases["delete"] = object{"min_age": ageText(t.retention - t.rollover), "actions": object{"delete": object{}}}
		}
		all[name] = object{"version": 1, "modified_date": unknownDate, "policy": object{"phases": phases}}
	}
	return all
}

func milliseconds(d time.Duration) string { return fmt.Sprint(d.Milliseconds()) }

func ageText(d time.Duration) string { return milliseconds(d) + "ms" }
