package re2

import (
	"errors"
	"regexp/syntax"
	"strings"
	"testing"
)

func TestWhole(t *testing.T) {
	for _, c := range []struct {
		pattern, text string
		matches       bool
	}{{"a|ab", "ab", true}, {"a|b", "ab", false}, {"b", "ab", false}, {"a.*", "a\n", false}, {`\Qa.`, "a.", true}, {"", "", true}} {
		if re, err := Whole(c.pattern); err != nil || re.MatchString(c.text) != c.matches {
			t.Errorf("%q on %q: want %v, %v", c.pattern, c.text, c.matches, err)
		}
	}
	if _, err := Whole("a)|(b"); err == nil {
		t.Error("unbalanced parentheses were compiled")
	}
	for _, large := range []string{strings.Repeat("(a{1000})", 40), strings.Repeat(`\pL`, 65), strings.Repeat("a|", maxBytes)} {
		_, err := Whole(large)
		if e, ok := errors.AsType[*syntax.Error](err); !ok || e.Code != syntax.ErrLarge || len(err.Error()) > 200 {
			t.Errorf("%.20s: %.200v", large, err)
		}
	}
}
