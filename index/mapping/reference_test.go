package mapping

import (
	"fmt"
	"testing"
)

func TestFilterSourceDropsEmptiedElements(t *testing.T) {
	const source = `{"a":[{"x":1},{"x":2,"y":3},{}],"b":[{}]}`
	for exclude, want := range map[string]string{
		"a.x": `{"a":[{"y":3}],"b":[{}]}`,
		"*.x": `{"a":[{"y":3}],"b":[]}`,
		"c":   source,
	} {
		if got := FilterSource([]byte(source), nil, []string{exclude}); string(got) != want {
			t.Errorf("without %s: %s, want %s", exclude, got, want)
		}
	}
}

func TestDocValuesAreSorted(t *testing.T) {
	x := NewMapping(DefaultConfig()).NewExtractor("n", "s.keyword")
	x.Read(&Record{Value: []byte(`{"n":[10,9,-1.5,9],"s":["b","9","10","b","9"]}`)})
	if got, want := fmt.Sprint(x.DocValues("n"), x.DocValues("s.keyword")), "[-1.5 9 9 10] [10 9 b]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
