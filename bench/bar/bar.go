// Package bar compares benchmark results with their targets.
package bar

import "fmt"

// Bar is the target for a result.
type Bar struct {
	Value   float64 `json:"value"`
	Stretch float64 `json:"stretch,omitempty"` // a more ambitious target; 0 if there is none
	AtLeast bool    `json:"at_least"`          // Value is a minimum; otherwise it is a maximum
	Met     bool    `json:"met"`               // see Judge
}

// AtMost returns an upper limit without a stretch target.
func AtMost(value float64) *Bar { return &Bar{Value: value} }

// AtLeast returns a lower limit without a stretch target.
func AtLeast(value float64) *Bar { return &Bar{Value: value, AtLeast: true} }

// Judge records whether v meets the target, and returns the target and the verdict as text. Both are empty for a nil
// Bar.
func (b *Bar) Judge(v float64) (limit, verdict string) {
	if b == nil {
		return "", ""
	}
	b.Met = b.reached(v, b.Value)
	limit, verdict = "at most ", "missed"
	if b.AtLeast {
		limit = "at least "
	}
	limit += Number(b.Value)
	if b.Met {
		verdict = "met"
	}
	if b.Stretch != 0 {
		limit += ", better " + Number(b.Stretch)
		if b.reached(v, b.Stretch) {
			verdict = "met, the better one too"
		}
	}
	return limit, verdict
}

func (b *Bar) reached(v, limit float64) bool {
	if b.AtLeast {
		return v >= limit
	}
	return v <= limit
}

// Number formats three significant digits, or the whole integer part.
func Number(v float64) string {
	if v >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}
