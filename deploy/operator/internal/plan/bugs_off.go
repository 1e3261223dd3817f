//go:build !mutant

package plan

func seeded(bug) bool { return false }
