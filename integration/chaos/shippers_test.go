package chaos

import "testing"

func TestCheckShippedSeesEveryFault(t *testing.T) {
	topic := Topic{"t", 1}
	acked, unknown := ID{1, 0}, ID{1, 1}
	shippers := []*shipper{{acked: map[ID]place{acked: {0, 0}}}}
	for name, test := range map[string]struct {
		log   []ID
		sound bool
	}{
		"only the acknowledged line": {[]ID{acked}, true},
		"both lines":                 {[]ID{acked, unknown}, true},
		"lost":                       {nil, false},
		"moved":                      {[]ID{unknown, acked}, false},
		"twice":                      {[]ID{acked, acked}, false},
		"twice without a response":   {[]ID{acked, unknown, unknown}, false},
	} {
		var log []Read
		for offset, id := range test.log {
			log = append(log, Read{Offset: int64(offset), ID: id})
		}
		if found := checkShipped(topic, map[Partition][]Read{{"t", 0}: log}, shippers); (len(found) == 0) != test.sound {
			t.Errorf("%s: %v", name, found)
		}
	}
}
