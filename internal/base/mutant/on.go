//go:build mutant

package mutant

import "os"

// active is the bug that CHRONIK_MUTANT names, until Select names another.
var active = Bug(os.Getenv("CHRONIK_MUTANT"))

// On reports whether bug is enabled.
func On(bug Bug) bool { return active == bug }

// Select enables a bug in place of the previous one; "" disables it. It must not run concurrently with On.
func Select(bug Bug) { active = bug }
