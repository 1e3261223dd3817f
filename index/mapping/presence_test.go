package mapping

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// fieldSetsOf are the terms of FieldsField of a record.
func fieldSetsOf(b *Builder, value string) (terms []string) {
	doc, _ := b.Build(&Record{Timestamp: 1, Value: []byte(value)})
	for _, f := range doc.Fields {
		if f.Name() == FieldsField {
			f.Analyze()
			for term := range f.AnalyzedTokenFrequencies() {
				terms = append(terms, term)
			}
		}
	}
	return terms
}

// Each field of a document is in exactly one term, so documents can be counted by it, and the terms have no other
// fields. The terms are few, however many sets of fields a topic has.
func TestFieldSetsNameEachFieldOnce(t *testing.T) {
	paths := strings.Fields("a b ab a.b abc level msg user.id c d e f")
	rapid.Check(t, func(t *rapid.T) {
		b := newMapping(t, map[string]string{KeyFields: strings.Join(paths, ":keyword,") + ":long"}).NewBuilder()
		known := map[string]bool{}
		for range rapid.IntRange(1, 200).Draw(t, "records") {
			has := map[string]bool{}
			var leaves []string
			for _, path := range rapid.Permutation(paths).Draw(t, "order")[:rapid.IntRange(0, len(paths)).Draw(t, "fields")] {
				has[path] = true
				leaves = append(leaves, fmt.Sprintf("%q:1", path))
			}
			sets := fieldSetsOf(b, "{"+strings.Join(leaves, ",")+"}")
			for _, path := range paths {
				n := 0
				for _, set := range sets {
					known[set] = true
					if HasField(set, path) {
						n++
					}
				}
				if want := int(oneIf(has[path])); n != want {
					t.Fatalf("%v: %d terms of %q name %s", leaves, n, sets, path)
				}
			}
		}
		if len(known) > maxSets+len(paths) {
			t.Fatalf("%d terms", len(known))
		}
	})
}

// Names too long for one term are terms by themselves.
func TestFieldSetsAreShort(t *testing.T) {
	var leaves []string
	fields := "_value:text"
	for i := range 10 {
		leaves = append(leaves, fmt.Sprintf(`"%s%d":1`, strings.Repeat("k", 200), i))
		fields += fmt.Sprintf(",%s%d:long", strings.Repeat("k", 200), i)
	}
	b := newMapping(t, map[string]string{KeyFields: fields}).NewBuilder()
	if sets := fieldSetsOf(b, "{"+strings.Join(leaves, ",")+"}"); len(sets) != 11 { // and _value
		t.Errorf("%d terms", len(sets))
	}
}
