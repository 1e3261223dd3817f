package elastic

import "strings"

// Endpoints returns a method and the path of each endpoint, so that a test can cover them all. No product code calls it.
func Endpoints() []string {
	var patterns []string
	for _, e := range endpoints {
		patterns = append(patterns, strings.Fields(e.methods)[0]+" "+e.path)
	}
	return patterns
}
