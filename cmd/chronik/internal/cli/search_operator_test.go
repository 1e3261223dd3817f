package cli

import "testing"

func TestQueriesThatDependOnTheOperator(t *testing.T) {
	for query, want := range map[string]bool{
		"": false, "a": false, "web-1": false, `"a b"`: false, "a AND b": false, "a OR b": false, "a AND NOT b": false, "level:(a OR b)": false,
		"ms:[1 TO 5]": false, "(a": false, "+a -b": false, "a NOT b": false,
		"a b": true, "level:error host:a": true, "level:(a b)": true, "+a b": true, "a b*": true,
	} {
		if got := dependsOnOperator(query); got != want {
			t.Errorf("%q: %t", query, got)
		}
	}
}
