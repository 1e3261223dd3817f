package rest

// Routes returns the patterns of all routes that need a permission, so that a test can cover them all. No product code
// calls it.
func Routes() []string {
	var patterns []string
	for _, r := range routes {
		patterns = append(patterns, r.pattern)
	}
	return patterns
}
