// Package indextest makes and inspects the files of search indexes for tests.
package indextest

import (
	"bytes"
	"encoding/json"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// Relabel makes all chunks in the index directory of a stopped node look as if a later release had written them.
func Relabel(t testing.TB, dir string) {
	t.Helper()
	manifests, err := filepath.Glob(filepath.Join(dir, "*", "*", "chunk.json"))
	if len(manifests) == 0 {
		t.Fatalf("%s has no chunks: %v", dir, err)
	}
	for _, path := range manifests {
		var e struct {
			CRC32 uint32          `json:"crc32"`
			Chunk json.RawMessage `json:"chunk"`
		}
		data, err := os.ReadFile(path)
		testutil.Must(t, err)
		testutil.Must(t, json.Unmarshal(data, &e))
		e.Chunk = bytes.Replace(e.Chunk, []byte(`"layout=`), []byte(`"layout=10`), 1)
		e.CRC32 = crc32.ChecksumIEEE(e.Chunk)
		data, err = json.Marshal(e)
		testutil.Must(t, err)
		testutil.Must(t, os.WriteFile(path, data, 0o600))
	}
}
