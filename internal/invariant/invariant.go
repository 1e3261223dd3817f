// Package invariant asserts conditions on Chronik's own state, not on its input. The cheap checks stay on in
// production, because a broker with inconsistent state must stop writing.
package invariant

import "fmt"

// Check panics if cond is false. It is for our own mistakes, never for bad input or a failing world.
func Check(cond bool, format string, args ...any) {
	if !cond {
		panic("invariant violated: " + fmt.Sprintf(format, args...))
	}
}
