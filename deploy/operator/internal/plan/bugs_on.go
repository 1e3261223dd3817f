//go:build mutant

package plan

var activeBug bug

func seeded(b bug) bool { return b == activeBug }
