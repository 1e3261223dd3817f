package preview

import (
	"fmt"
	"strings"
	"testing"
)

// Whatever the other partitions have, a lag that is unknown is never shown as none, or as part of an exact number.
func TestAnUnknownLagIsNotNone(t *testing.T) {
	lags := []int64{-1, 0, 3}
	for _, first := range lags {
		for _, second := range lags {
			for owed := range int64(2) {
				var q Queues
				q.Add("workers", first, owed)
				q.Add("workers", second, 0)
				known := max(first, 0) + max(second, 0)
				for _, sentences := range [][]string{q.lost(), q.atRisk()} {
					text := strings.Join(sentences, " ")
					if strings.Contains(text, "unknown") != (min(first, second) < 0) || strings.Contains(text, fmt.Sprint(known, " unfinished")) != (known > 0) {
						t.Errorf("lags %d and %d: %q", first, second, text)
					}
				}
			}
		}
	}
	if got := (Queues{Incomplete: true}).lost(); len(got) != 1 {
		t.Errorf("without the list of groups: %q", got)
	}
}
