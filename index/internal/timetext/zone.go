package timetext

import (
	"fmt"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // time zones by name, also in an image without them
)

// Zone returns the time zone for a name: empty for UTC, an offset like +01:00 or GMT+8, or a region like Europe/Berlin.
func Zone(name string) (*time.Location, bool) {
	if name == "" || strings.EqualFold(name, "utc") || strings.EqualFold(name, "z") {
		return time.UTC, true
	}
	r := reader{rest: name}
	named := r.skip("UTC") || r.skip("GMT") || r.skip("UT")
	if !strings.HasPrefix(r.rest, "+") && !strings.HasPrefix(r.rest, "-") {
		return region(name)
	}
	r.offset(named)
	if r.failed || r.rest != "" {
		return nil, false
	}
	if r.Offset == 0 {
		return time.UTC, true
	}
	sign, minutes := '+', r.Offset/60
	if minutes < 0 {
		sign, minutes = '-', -minutes
	}
	return time.FixedZone(fmt.Sprintf("%c%02d:%02d", sign, minutes/60, minutes%60), r.Offset), true
}

// regions has the zones that were loaded, by name. Loading one reads a file, and each record of a topic may name it.
var regions sync.Map

func region(name string) (*time.Location, bool) {
	if zone, known := regions.Load(name); known {
		return zone.(*time.Location), true
	}
	// The local zone would differ between nodes. A file has many paths, such as Europe//Paris, which would fill regions.
	if name[0] < 'A' || name[0] > 'Z' || strings.EqualFold(name, "local") || strings.Contains(name, "//") || strings.Contains(name, ".") {
		return nil, false
	}
	name = strings.Clone(name) // the caller may reuse its bytes
	zone, err := time.LoadLocation(name)
	if err == nil {
		regions.Store(name, zone)
	}
	return zone, err == nil
}
