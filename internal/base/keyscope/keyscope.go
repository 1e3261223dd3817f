// Package keyscope describes what an API key is limited to. A scope only restricts: a request must be allowed both by
// the scope and by the permissions of the key's owner. A key with a scope never changes anything.
package keyscope

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Scope is a list of grants, separated by spaces so that callers stay comparable. The zero value has no limits. A
// grant that this release does not know allows nothing.
type Scope string

// SessionName is the name of the keys that are sessions of the console. No client can give a key this name, because it
// begins with an underscore.
const SessionName = "_console"

const (
	monitorGrant = "monitor" // metrics and status
	readGrant    = "read:"   // followed by a topic pattern
	maxPatterns  = 100
)

// validPattern has the characters of topic names and *. None of the others means anything to path.Match.
var validPattern = regexp.MustCompile(`^[a-zA-Z0-9._*-]+$`)

// New returns the scope that reads the topics matching some patterns, in which * is any text.
func New(topics []string, monitor bool) (Scope, error) {
	var grants []string
	if monitor {
		grants = append(grants, monitorGrant)
	}
	for _, pattern := range slices.Compact(slices.Sorted(slices.Values(topics))) {
		if len(pattern) > 249 || !validPattern.MatchString(pattern) {
			return "", fmt.Errorf("%.260q can match no topic: use letters, digits, '.', '_', '-' and the wildcard *", pattern)
		}
		grants = append(grants, readGrant+pattern)
	}
	switch {
	case len(grants) == 0:
		return "", errors.New("the key would be allowed nothing")
	case len(topics) > maxPatterns:
		return "", fmt.Errorf("a key can have at most %d topic patterns", maxPatterns)
	}
	return Of(grants), nil
}

// Of is the inverse of Grants.
func Of(grants []string) Scope { return Scope(strings.Join(grants, " ")) }

// Grants is the form in which the metadata stores a scope.
func (s Scope) Grants() []string { return slices.Collect(strings.FieldsSeq(string(s))) }

// Limited reports whether there is a scope at all.
func (s Scope) Limited() bool { return s != "" }

// Monitors reports whether metrics and status may be read.
func (s Scope) Monitors() bool { return !s.Limited() || slices.Contains(s.Grants(), monitorGrant) }

// Topics returns the patterns of a limited scope.
func (s Scope) Topics() (patterns []string) {
	for grant := range strings.FieldsSeq(string(s)) {
		if pattern, ok := strings.CutPrefix(grant, readGrant); ok {
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

// Reads reports whether a topic may be searched.
func (s Scope) Reads(topic string) bool {
	return !s.Limited() || slices.ContainsFunc(s.Topics(), func(pattern string) bool {
		matched, _ := path.Match(pattern, topic) // a malformed pattern matches nothing
		return matched
	})
}
