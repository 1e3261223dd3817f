package chunk

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"math"
	"path/filepath"
	"runtime/debug"
	"sync"

	"github.com/chronik-stream/chronik/index/mapping"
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
	identity
	Config mapping.Config `json:"config"`
	Bleve  string         `json:"bleve"`
	Sealed *seal          `json:"sealed,omitempty"`

	otherLayout bool // it has only the identity, and the extent of Sealed
}

// identity is the part of a manifest that is the same in every Layout.
type identity struct {
	Format   int     `json:"format"`
	TopicID  string  `json:"topic_id"`
	Base     int64   `json:"base"`
	End      int64   `json:"end"` // openEnd if it is not known
	Mapping  string  `json:"mapping"`
	Segments uint32  `json:"segments"`       // Layout.Segments
	Kept     *extent `json:"kept,omitempty"` // see chunk.kept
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
	m, err := decodeManifest(e.Chunk)
	if err != nil {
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

// decodeManifest reads the config, the fields and the files only in a chunk of this Layout. Those of another may not parse.
func decodeManifest(raw []byte) (*manifest, error) {
	var common struct {
		identity
		Sealed *struct{ State extent }
	}
	if err := json.Unmarshal(raw, &common); err != nil {
		return nil, err
	}
	m := &manifest{identity: common.identity}
	if (Layout{mapping.LayoutOf(m.Mapping), m.Segments}) == ownLayout {
		return m, json.Unmarshal(raw, m)
	}
	m.otherLayout = true
	if common.Sealed != nil {
		m.Sealed = &seal{State: state{extent: common.Sealed.State}, Files: map[string]fileSum{}}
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
