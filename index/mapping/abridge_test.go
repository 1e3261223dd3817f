package mapping

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// An abridged record is small, and each value of the original is either in it or named in LeftOut.
func TestAbridgedNamesAllThatItLeavesOut(t *testing.T) {
	var object func(t *rapid.T, depth int) map[string]any
	object = func(t *rapid.T, depth int) map[string]any {
		members := map[string]any{}
		for i := range rapid.SampledFrom([]int{0, 1, 3, 30 / (1 + depth*depth*2)}).Draw(t, "members") {
			name := fmt.Sprint(`k"`, i)
			switch size := rapid.SampledFrom([]int{1, 4000, 5000}).Draw(t, "size"); rapid.IntRange(0, 3-depth/2).Draw(t, "kind") {
			case 0:
				members[name] = slices.Repeat([]any{1.0}, size)
			case 3:
				members[name] = object(t, depth+1)
			default:
				members[name] = strings.Repeat("a", size)
			}
		}
		return members
	}
	rapid.Check(t, func(t *rapid.T) {
		whole := object(t, 0)
		text, _ := json.Marshal(whole)
		text = slices.Concat([]byte(`{"o":`), text, []byte(`,"@timestamp":"2026-01-15"}`))
		short := Record{Value: text}.abridged()
		var got map[string]any
		if err := json.Unmarshal(short.Value, &got); err != nil || len(short.Value) > 2*abridgedRecord || got["@timestamp"] != "2026-01-15" {
			t.Fatalf("%d bytes, time %v: %v", len(short.Value), got["@timestamp"], err)
		}
		var compare func(path string, whole, got any)
		compare = func(path string, whole, got any) {
			members, isObject := got.(map[string]any)
			switch {
			case got == nil && (slices.Contains(short.LeftOut, path) || slices.Contains(short.LeftOut, AnyPath)):
			case isObject:
				for name, value := range whole.(map[string]any) {
					compare(path+"."+name, value, members[name])
				}
			case !reflect.DeepEqual(whole, got):
				t.Fatalf("%s is %.20v, and %v are left out", path, got, short.LeftOut)
			}
		}
		compare("o", whole, got["o"])
	})
}
