package cluster

import (
	"strings"
	"testing"
)

// TestPlans checks that an ambiguous or partly valid plan moves nothing.
func TestPlans(t *testing.T) {
	if got, err := parsePlan([]byte(`{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[2,1],"log_dirs":["any","any"]},{"topic":"t","partition":1,"replicas":[1]}]}`)); err != nil || len(got) != 2 || got[0].Replicas[0] != 2 {
		t.Errorf("a plan as Kafka's tool writes it: %v, %v", got, err)
	}
	for text, says := range map[string]string{
		`{"version":1,"partitions":[{"topic":"t","replicas":[2,1]}]}`:                                                                       "entry 1 lacks",
		`{"version":1,"partitions":[{"topic":"t","partition":1,"replicas":[2]},{"topic":"t","partition":1,"replicas":[3]}]}`:                "t:1 is there twice",
		`{"version":1,"partitions":[{"topic":"t","partition":1,"Partition":2,"replicas":[2]}]}`:                                             `"partition" is there twice`,
		`{"version":1,"partitions":[{"topic":"t","partition":1,"replicas":[2]}],"partitions":[{"topic":"u","partition":1,"replicas":[2]}]}`: `"partitions" is there twice`,
		`{"version":1,"partitions":[{"topic":"t","partition":1,"replicas":[2,2]}]}`:                                                         "names a broker twice",
		`{"version":1,"partitions":[{"topic":"t","partition":"1","replicas":[2]}]}`:                                                         "is a string, not a number",
		`{"version":1,"partitions":[{"topic":"t","partition":1,"replicas":[2]}]}{}`:                                                         "after top-level value",
		"Current partition replica assignment\n{}":                                                                                          "want {",
		`{"partitions":[]}`: "want {",
	} {
		if got, err := parsePlan([]byte(text)); err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "int32") {
			t.Errorf("%s: %v, %v, want %q", text, got, err, says)
		}
	}
}
