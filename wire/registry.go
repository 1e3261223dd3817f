package wire

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// API is one Kafka API as this broker serves it: every version of [Min, Max], both ends included.
type API struct {
	Key, Min, Max int16

	// Waits marks a Handle that returns only when a change is on disk or replicated. Pending replies to earlier
	// requests are sent before it is called.
	Waits bool

	// Raw means that Handle decodes the body itself. Request.Raw then has the bytes, and Request.Body is nil.
	Raw bool

	// ElementBytes is the most memory that one array element of a request takes, decoded, in the handler and in the
	// response. It is reserved before the request is decoded. Handle reserves whatever else the response can hold: see
	// Request.Reserve. Default 1 KiB.
	ElementBytes int

	// Handle is called on the connection's reader goroutine, one request at a time. When it returns, the request's
	// effects are ordered (a Produce is appended). The response may be given inside Handle, or later from any
	// goroutine. Handle must not wait for anything slower than an append: until it returns, nothing else is read from
	// the connection, and responses from earlier calls may be held back to be written together with this one, unless
	// Waits is set.
	//
	// It must ensure that the request is completed exactly once: see Request.
	Handle func(*Request)
}

// Range is the inclusive range of served versions for an API key.
type Range struct{ Key, Min, Max int16 }

// Registry holds the served APIs. It is immutable after NewRegistry, and may be shared by servers and goroutines. The
// ApiVersions response is generated from it, so the advertised APIs cannot drift from the handled ones.
type Registry struct {
	apis   []API // sorted by key
	byKey  [kmsg.MaxKey + 1]*API
	ranges []Range
}

// NewRegistry checks the APIs and sorts them by key. A key twice, a missing handler, and a version
// that kmsg cannot decode are errors.
func NewRegistry(apis []API) (*Registry, error) {
	r := &Registry{apis: slices.Clone(apis)}
	slices.SortFunc(r.apis, func(a, b API) int { return int(a.Key) - int(b.Key) })
	for i := range r.apis {
		a := &r.apis[i]
		if err := checkAPI(a); err != nil {
			return nil, err
		}
		if r.byKey[a.Key] != nil {
			return nil, fmt.Errorf("api key %d is registered twice", a.Key)
		}
		r.byKey[a.Key] = a
		r.ranges = append(r.ranges, Range{a.Key, a.Min, a.Max})
	}
	return r, nil
}

func checkAPI(a *API) error {
	body := kmsg.RequestForKey(a.Key)
	switch {
	case body == nil:
		return fmt.Errorf("api key %d is unknown to kmsg", a.Key)
	case a.Handle == nil:
		return fmt.Errorf("api key %d has no handler", a.Key)
	case a.Min < 0 || a.Min > a.Max:
		return fmt.Errorf("api key %d: versions %d to %d are not a range", a.Key, a.Min, a.Max)
	case a.Max > body.MaxVersion():
		return fmt.Errorf("api key %d: version %d is above %d, the newest kmsg decodes", a.Key, a.Max, body.MaxVersion())
	}
	return nil
}

// Ranges lists the served versions, sorted by key. The caller must not modify the result.
func (r *Registry) Ranges() []Range { return r.ranges }

// Lookup finds an API by its key.
func (r *Registry) Lookup(key int16) (API, bool) {
	if key < 0 || int(key) >= len(r.byKey) || r.byKey[key] == nil {
		return API{}, false
	}
	return *r.byKey[key], true
}
