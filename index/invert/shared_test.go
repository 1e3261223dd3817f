package invert_test

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	segment "github.com/blevesearch/scorch_segment_api/v2"

	"github.com/chronik-stream/chronik/index/invert"
	"github.com/chronik-stream/chronik/index/inverted"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// Shared lists change only the size of a segment, whether it is built or merged, and from whichever format.
func TestSharedListsHaveTheSameContent(t *testing.T) {
	var values []map[string]any
	for i := range 1500 {
		n := i * i * 31 % 1009
		statement := []string{"disk is full", "disk gone gone", fmt.Sprintf("user%d left%[1]d", n%40)}[n%3]
		values = append(values, map[string]any{"text": statement, "tag": fmt.Sprint("t", n%40), "n": n % 40})
		if i%50 == 0 {
			values[i]["said"] = statement
		}
	}
	docs := documents(t, values)
	config := func(compatible bool) map[string]any {
		return map[string]any{invert.CompatibleKey: func() bool { return compatible }}
	}
	var want string
	sizes := map[bool]int{}
	for _, compatible := range []bool{true, false} {
		first, _, err := invert.Plugin{}.NewUsing(docs[:800], config(true))
		testutil.Must(t, err)
		second, _, err := invert.Plugin{}.NewUsing(docs[800:], config(false))
		testutil.Must(t, err)
		whole, _, err := invert.Plugin{}.NewUsing(docs, config(compatible))
		testutil.Must(t, err)
		built, merged := filepath.Join(t.TempDir(), "built"), filepath.Join(t.TempDir(), "merged")
		testutil.Must(t, whole.(*inverted.Memory).Persist(built))
		_, _, err = invert.Plugin{}.MergeUsing([]segment.Segment{first, second}, nil, merged, nil, nil, config(compatible))
		testutil.Must(t, err)
		for _, path := range []string{built, merged} {
			data, err := os.ReadFile(path)
			testutil.Must(t, err)
			s, err := inverted.NewMemory(data)
			testutil.Must(t, err)
			if got := content(t, s); want == "" {
				want = got
			} else if got != want {
				t.Errorf("%s, compatible %t: the content differs", path, compatible)
			}
			if version := binary.LittleEndian.Uint32(data[len(data)-8:]); (version == inverted.FooterVersion) != compatible {
				t.Errorf("%s, compatible %t: version %d", path, compatible, version)
			}
			sizes[compatible] = max(sizes[compatible], len(data))
		}
	}
	if sizes[false] >= sizes[true]*19/20 {
		t.Errorf("%d bytes with shared lists, and %d without", sizes[false], sizes[true])
	}
}
