package integration

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestOldSarama produces with Sarama 1.45.0, which leaves the largest timestamp of each batch unset. With every codec, each
// record is found by its time, so retention knows its age too.
func TestOldSarama(t *testing.T) {
	const count = 100
	b := startBroker(t)
	cl, err := newFranz(b.kafka)
	testutil.Must(t, err)
	defer cl.close()
	first := time.Now().Add(-5 * time.Minute).UnixMilli()
	for _, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		createWith(t, b.kafka, codec, nil)
		out, err := exec.CommandContext(t.Context(), filepath.Join(cacheDir, "sarama"), b.kafka, codec, codec, fmt.Sprint(first), fmt.Sprint(count)).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v: %s", codec, err, out)
		}
		for want := int64(0); want < count; want += 9 {
			found, err := cl.adm.ListOffsetsAfterMilli(t.Context(), first+1000*want, codec)
			testutil.Must(t, errors.Join(err, found.Error()))
			if got := found[codec][0]; got.Offset != want || got.Timestamp != first+1000*want {
				t.Errorf("%s: the time of record %d leads to %+v", codec, want, got)
			}
		}
	}
}
