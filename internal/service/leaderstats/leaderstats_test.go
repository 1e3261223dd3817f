package leaderstats

import (
	"encoding/json"
	"testing"
)

// The strings are those of release 0.4, with which this one exchanges surveys during a rolling upgrade.
func TestMessagesKeepTheirJSON(t *testing.T) {
	for want, value := range map[string]any{
		`{"survey":{"tenant":"acme","by":"topic","topics":null,"groups":null}}`: message{&Request{Tenant: "acme", By: ByTopic}},
		`{"survey":{"tenant":"","by":"partition","topics":[],"groups":null}}`:   message{&Request{By: ByPartition, Topics: []string{}}},
		`{"survey":{"tenant":"","by":"group","topics":null,"groups":{"14774807917870167749":true}}}`: message{
			&Request{By: ByGroup, Groups: map[Key]bool{KeyOf("g"): true}},
		},
		`{"12697446789348697094":{"n":1,"s":2,"t":3,"e":4,"b":5,"l":6}}`: Tally{
			PartitionKey("t", 7): {Partitions: 1, Start: 2, Stable: 3, End: 4, Bytes: 5, Lag: 6},
		},
	} {
		if got, err := json.Marshal(value); err != nil || string(got) != want {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
	}
}
