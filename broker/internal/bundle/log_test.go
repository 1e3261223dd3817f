package bundle

import (
	"fmt"
	"strings"
	"testing"
)

func TestLogKeepsTheLastLines(t *testing.T) {
	const written = 3 * maxLines
	for width, kept := range map[int]int{10: maxLines, 1024: maxBytes / 1024} {
		var l Log
		var got, want strings.Builder
		for i := range written {
			fmt.Fprintf(&l, "%*d\n", width-1, i)
			if i >= written-kept {
				fmt.Fprintf(&want, "%*d\n", width-1, i)
			}
		}
		if err := l.copyTo(&got); err != nil || got.String() != want.String() {
			t.Errorf("lines of %d bytes: kept %d, want the last %d: %v", width, got.Len()/width, kept, err)
		}
	}
}
