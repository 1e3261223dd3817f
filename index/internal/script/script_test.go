package script

import (
	"strings"
	"testing"
)

func TestExpressions(t *testing.T) {
	variables, values, constants := []string{"a", "b"}, []float64{3, 4}, map[string]string{"n": "2"}
	for source, want := range map[string]float64{
		"params.a / params.b * 100": 75, "return 1 + 2 * -params['a'];": -5, "7 / params.n": 3, "7.0 / 2": 3.5, "1e2 % 7": 2,
		"params.b != 0 && !(params.a > 3) ? params.a : null": 3, "params.a == null ? 0 : Math.max(params.a, 9)": 9,
		"Math.round(params.a / 7 * 100) / 100.0": 0.43, "10 - 2 - 3": 5,
	} {
		e, err := Parse(source, variables, constants, false)
		if err != nil || e.Eval(values) != want {
			t.Errorf("%s: want %v; error %v", source, want, err)
		}
	}
	for _, source := range []string{
		"", "params.c", "params.a > 1", "1 +", "(1", "1 2", "while (true) {}", "doc['a'].value", "Math.random()", "1 ? 2 : 3",
		"true + 1", "1; 2", "Math.min(1)", strings.Repeat("(", maxBytes), strings.Repeat("1+", maxBytes) + "1",
	} {
		if _, err := Parse(source, variables, constants, false); err == nil {
			t.Errorf("%.40q is accepted", source)
		}
	}
}
