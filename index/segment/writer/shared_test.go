package writer_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// Shared lists change only the size of a segment, whether it is built, or merged from one of version 2, which shares none.
// The file has the first 800 records, as release 0.5 wrote them below feature level 5.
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
	docs := records(t, values)
	data, err := os.ReadFile("testdata/version-2.zap")
	testutil.Must(t, err)
	unshared, err := segment.Open(data)
	testutil.Must(t, err)
	shared := written(t, docs[:800])
	if diff := indextest.Diff(content(t, unshared), content(t, shared.Segment)); diff != "" {
		t.Error("built:", diff)
	}
	if shared.Size() >= len(data)*19/20 {
		t.Errorf("%d bytes with shared lists, and %d without", shared.Size(), len(data))
	}
	merged := indextest.Merge(t, []*segment.Segment{unshared, written(t, docs[800:]).Segment}, nil)
	if diff := indextest.Diff(content(t, written(t, docs).Segment), content(t, merged)); diff != "" {
		t.Error("merged:", diff)
	}
}
