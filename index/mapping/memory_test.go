package mapping

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
)

// expensiveValues are record values that take the most memory for their size, each in its own way.
func expensiveValues() map[string]string {
	const n = 20_000
	distinct := func(format string) string {
		var all strings.Builder
		for i := range n {
			fmt.Fprintf(&all, format, i)
		}
		return all.String()
	}
	array := func(elements string) string { return `{"a":[` + elements + `1]}` }
	text := func(s string) string { return `{"a":"` + s + `"}` }
	return map[string]string{
		"equal numbers":    array(strings.Repeat("1,", n)),
		"distinct numbers": array(distinct("%d,")),
		"long numbers":     array(strings.Repeat("1e308,", n)),
		"empty strings":    array(strings.Repeat(`"",`, n)),
		"short words":      text(strings.Repeat("a ", n)),
		"letters, digits":  text(strings.Repeat("a1", n)),
		"distinct words":   text(distinct("W%x ")),
		"one word":         text(strings.Repeat("A", 10*n)),
		"Chinese":          text(strings.Repeat("漢字", n)),
		"Russian":          text(strings.Repeat("да ", n)),
		"not UTF-8":        text(strings.Repeat("\xff", n)),
		"keys":             `{` + distinct(`"k%d":1,`) + `"a":1}`,
	}
}

// TestEstimateCoversAllocations indexes each expensive value with each kind of field. Allocated bytes include garbage,
// such as the earlier arrays of a slice that grew, so they may exceed the estimate of what is live by a factor.
func TestEstimateCoversAllocations(t *testing.T) {
	pool := budget.New(budget.Options{}).NewPool("test", 1<<40)
	for _, fields := range []string{
		"_value:text,*", "a:long", "a:double", "a:date", "a:keyword", "a:text(positions=true)",
		"a:text(analyzer=simple)", "a:text(analyzer=cjk)", "a:text(analyzer=standard)",
	} {
		config, err := ParseConfig(map[string]string{KeyFields: fields})
		if err != nil {
			t.Fatal(err)
		}
		for name, value := range expensiveValues() {
			r, memory, b := &Record{Value: []byte(value)}, pool.Meter(""), NewMapping(config).NewBuilder()
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			indextest.Segment(t, func(batch *writer.Batch) {
				if _, err := b.AddTo(batch, r, memory); err != nil {
					t.Fatal(err)
				}
			})
			runtime.ReadMemStats(&after)
			if allocated := int64(after.TotalAlloc - before.TotalAlloc); allocated > 3*memory.Used()+64<<10 {
				t.Errorf("%s as %s: %d bytes allocated, %d estimated", name, fields, allocated, memory.Used())
			}
			memory.Release()
		}
	}
}
