package deadline

import "time"

// ExpiryTime returns the time by which stored data expires, so that a clock that is known to be ahead deletes nothing early.
// ahead may be nil.
func ExpiryTime(now time.Time, ahead func() time.Duration) time.Time {
	if ahead == nil {
		return now
	}
	return now.Add(-ahead())
}
