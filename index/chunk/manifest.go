package chunk

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"math"
	"path/filepath"
	"runtime/debug"
	"sync"

	"github.com/chronik-stream/chronik/index/schema"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

const (
	manifestName   = "chunk.json"
	indexName      = "index"
	manifestLimit  = 16 << 20 // bytes; some KB is usual
	manifestFormat = 1

	// openEnd is the end of the newest chunk, which has none yet.
	openEnd = math.MaxInt64
)

// manifest is the content of chunk.json. While a chunk is being built, it has only the chunk's identity. The chunk's
// progress (state) is stored in its index, with the documents.
type manifest struct {
	Format  int           `json:"format"`
	TopicID string        `json:"topic_id"`
	Base    int64         `json:"base"`
	End     int64         `json:"end"` // openEnd if it is not known
	Mapping string        `json:"mapping"`
	Config  schema.Config `json:"config"`
	Bleve   string        `json:"bleve"`

	// Segments is the segment format version of package inverted. 0 means Bleve's own format, whose version is in Zap.
	Segments uint32 `json:"segments"`
	Zap      uint32 `json:"zap,omitempty"`

	Sealed *seal `json:"sealed,omitempty"`
}

// seal holds the final properties of a chunk that is no longer written.
type seal struct {
	State state              `json:"state"`
	Files map[string]fileSum `json:"files"` // of indexName, by name
}

type fileSum struct {
	Bytes int64  `json:"bytes"`
	CRC32 uint32 `json:"crc32"` // IEEE, of the whole file
}

// envelope adds a checksum to the manifest, because JSON with a flipped digit still parses.
type envelope struct {
	CRC32 uint32          `json:"crc32"` // IEEE, of Chunk as it is written
	Chunk json.RawMessage `json:"chunk"`
}

func (m *manifest) marshal() ([]byte, error) {
	raw, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	return json.Marshal(envelope{CRC32: crc32.ChecksumIEEE(raw), Chunk: raw})
}

func (m *manifest) write(dir string) error {
	data, err := m.marshal()
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(vfs.OS{}, filepath.Join(dir, manifestName), data)
}

func readManifest(dir string) (*manifest, error) {
	data, err := vfs.ReadFile(vfs.OS{}, filepath.Join(dir, manifestName), manifestLimit)
	if err != nil {
		return nil, err
	}
	return parseManifest(data)
}

func parseManifest(data []byte) (*manifest, error) {
	var e envelope
	if err := json.Unmarshal(data, &e); err != nil {
		return nil, err
	}
	if crc32.ChecksumIEEE(e.Chunk) != e.CRC32 {
		return nil, fmt.Errorf("%s does not match its CRC", manifestName)
	}
	m := new(manifest)
	if err := json.Unmarshal(e.Chunk, m); err != nil {
		return nil, err
	}
	if m.Format != manifestFormat || m.Base < 0 || m.End < m.Base {
		return nil, fmt.Errorf("%s of format %d over [%d, %d) makes no sense", manifestName, m.Format, m.Base, m.End)
	}
	if m.Sealed != nil && m.Sealed.State.Next != m.End {
		return nil, fmt.Errorf("%s is sealed at %d of [%d, %d)", manifestName, m.Sealed.State.Next, m.Base, m.End)
	}
	return m, nil
}

// bleveVersion is the version of Bleve in this binary, if the build info has it.
var bleveVersion = sync.OnceValue(func() string {
	info, _ := debug.ReadBuildInfo()
	if info != nil {
		for _, dep := range info.Deps {
			if dep.Path == "github.com/blevesearch/bleve/v2" {
				return dep.Version
			}
		}
	}
	return ""
})
