// Package principal implements Kafka's ssl.principal.mapping.rules, which map the subject of a certificate to a user
// name, and the rules for new names.
package principal

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/re2"
)

// Rules are tried in their order.
type Rules []rule

type rule struct {
	subject *regexp.Regexp // nil keeps every subject unchanged
	name    string         // as Regexp.Expand takes it
	letters string         // L, U or nothing
}

// field matches the text between two slashes.
const field = `((?:[^/\\]|\\.)*)`

var (
	firstRule = regexp.MustCompile(`^\s*(DEFAULT|RULE:` + field + `/` + field + `/([LU]?))\s*(?:,|$)`)
	special   = regexp.MustCompile(`\\.|\$\{\w+\}|\$\d*`)
)

// Parse parses comma-separated rules. Each is DEFAULT or RULE:PATTERN/NAME/, optionally followed by L or U.
func Parse(text string) (rules Rules, err error) {
	for len(rules) == 0 || strings.TrimSpace(text) != "" {
		found := firstRule.FindStringSubmatch(text)
		if found == nil {
			return nil, fmt.Errorf("%q is neither DEFAULT nor RULE:PATTERN/NAME/", text)
		}
		var r rule
		if found[1] != "DEFAULT" {
			r.subject, err = re2.Whole(found[2])
			if err != nil {
				return nil, err
			}
			r.name, r.letters = template(found[3], r.subject.NumSubexp()), found[4]
		}
		rules, text = append(rules, r), text[len(found[0]):]
	}
	return rules, nil
}

// template translates from Java, where $1x is the first group and an x, and $12 is the first group and a 2 unless there are twelve.
func template(java string, groups int) string {
	return special.ReplaceAllStringFunc(java, func(s string) string {
		switch {
		case s[0] == '\\':
			return strings.ReplaceAll(s[1:], "$", "$$")
		case strings.HasPrefix(s, "${"):
			return s
		}
		for end := len(s); end > 1; end-- {
			if n, err := strconv.Atoi(s[1:end]); err == nil && n <= groups {
				return fmt.Sprintf("${%d}%s", n, s[end:])
			}
		}
		return "$" + s
	})
}

// Name maps a subject to a name, using the first rule that matches the whole subject. If no rule matches, ok is false
// and the client must be rejected.
func (rules Rules) Name(subject string) (name string, ok bool) {
	for _, r := range rules {
		if r.subject == nil {
			return subject, true
		}
		found := r.subject.FindStringSubmatchIndex(subject)
		if found == nil {
			continue
		}
		name = string(r.subject.ExpandString(nil, r.name, subject, found))
		switch r.letters {
		case "L":
			name = strings.ToLower(name)
		case "U":
			name = strings.ToUpper(name)
		}
		return name, name != "" && name[0] != '@' // names with @ are reserved for operators and the owner of the data directory
	}
	return "", false
}
