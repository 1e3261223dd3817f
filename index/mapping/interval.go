package mapping

// Interval is the set of terms t with Lo <= t < End. An empty End means no upper bound.
type Interval struct{ Lo, End string }

// Empty reports whether no term lies in i.
func (i Interval) Empty() bool { return i.End != "" && i.Lo >= i.End }

// Contains reports whether term lies in i.
func (i Interval) Contains(term []byte) bool {
	return string(term) >= i.Lo && (i.End == "" || string(term) < i.End)
}
