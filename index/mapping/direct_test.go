package mapping

import (
	"fmt"
	"math/big"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestNumberTermsSortLikeNumbers(t *testing.T) {
	text := rapid.OneOf(
		rapid.Map(rapid.Int64(), func(v int64) string { return fmt.Sprint(v) }),
		rapid.Map(rapid.Uint64(), func(v uint64) string { return fmt.Sprint(v) }),
		rapid.Map(rapid.Int64Range(-3, 3), func(v int64) string { return fmt.Sprint(1<<62 + v) }),
		rapid.Map(rapid.Int64Range(-3, 3), func(v int64) string { return fmt.Sprint(-1<<62 + v) }),
		rapid.Map(rapid.Int32(), func(v int32) string { return fmt.Sprint(float64(v) / 8) }),
	)
	rapid.Check(t, func(t *rapid.T) {
		a, b := text.Draw(t, "a"), text.Draw(t, "b")
		exactA, _ := new(big.Rat).SetString(a)
		exactB, _ := new(big.Rat).SetString(b)
		termA, _ := ScalarTerm(a)
		termB, _ := ScalarTerm(b)
		if got, want := strings.Compare(termA, termB), exactA.Cmp(exactB); got != want {
			t.Fatalf("%s and %s compare as %d, want %d", termA, termB, got, want)
		}
		back, _ := Spelling([]byte(termA))
		if again, _ := new(big.Rat).SetString(back); again == nil || again.Cmp(exactA) != 0 {
			t.Fatalf("%s comes back as %s", a, back)
		}
		quoted, _, _ := Field{Kind: Dynamic}.Term(a)
		for _, exclusive := range []bool{false, true} {
			numbers, strings, _ := NumberRanges(nil, &Bound{b, exclusive})
			want := exactA.Cmp(exactB) < 0 || exactA.Cmp(exactB) == 0 && !exclusive
			if numbers.Contains([]byte(termA)) != want || strings.Contains([]byte(quoted)) != want {
				t.Fatalf("%s up to %s, exclusive %t: want %t", a, b, exclusive, want)
			}
		}
	})
}

func TestSourceFilterOfDottedKeys(t *testing.T) {
	source := []byte(`{"user.email":"e","user":{"id":7},"username":"n","a":{"b.c.d":1,"bc":2}}`)
	for _, c := range []struct{ include, exclude, want string }{
		{"user", "", `{"user.email":"e","user":{"id":7}}`},
		{"", "user", `{"username":"n","a":{"b.c.d":1,"bc":2}}`},
		{"a.b.c", "", `{"a":{"b.c.d":1}}`},
		{"a", "*.b", `{"a":{"bc":2}}`},
	} {
		if got := FilterSource(source, strings.Fields(c.include), strings.Fields(c.exclude)); string(got) != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
