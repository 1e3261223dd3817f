// Package invariant asserts conditions on Chronik's own state, not on its input. The cheap checks stay on in
// production, because a broker with inconsistent state must stop writing.
package invariant

import "fmt"

// Check panics if cond is false. It is for programming errors, never for bad input or I/O failures.
func Check(cond bool, format string, args ...any) {
	if !cond {
		panic("invariant violated: " + fmt.Sprintf(format, args...))
	}
}
