//go:build !mutant

package mutant

// On reports whether bug is enabled. In a normal build it is the constant false and costs nothing.
func On(Bug) bool { return false }
