package writer

import (
	"errors"
	"fmt"
	"os"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/blevesearch/bleve/v2/index/scorch"
	index "github.com/blevesearch/bleve_index_api"
	segmentapi "github.com/blevesearch/scorch_segment_api/v2"

	"github.com/chronik-stream/chronik/index/segment"
)

// Plugin makes Bleve write this format.
type Plugin struct{}

var _ scorch.SegmentPlugin = Plugin{}

// The format accepts only offsets as document IDs, so it must not become Bleve's default: a program that embeds a node
// may use Bleve for indexes of its own. An index selects it with forceSegmentType and forceSegmentVersion.
func init() { scorch.RegisterSegmentPlugin(Plugin{}, false) }

// AdmitKey is the key of an Admit in the segmentConfig of an index.
const AdmitKey = "chronik.admit"

// Admit is called before a merge, and may block until it can go ahead. If closed is closed first, it returns
// segmentapi.ErrClosed. done is called when the merge has ended.
type Admit func(segments []segmentapi.Segment, closed <-chan struct{}) (done func(), err error)

func (Plugin) Type() string    { return "chronik" }
func (Plugin) Version() uint32 { return segment.Version }

func (p Plugin) New(docs []index.Document) (segmentapi.Segment, uint64, error) {
	return p.NewUsing(docs, nil)
}

// NewUsing unwraps the result of Batch.Document.
func (Plugin) NewUsing(docs []index.Document, _ map[string]any) (segmentapi.Segment, uint64, error) {
	if len(docs) == 1 {
		if c, is := docs[0].(*carrier); is {
			return c.segment, uint64(c.segment.Size()), nil
		}
	}
	return nil, 0, errors.New("the documents are not those of one Batch")
}

func (p Plugin) Open(path string) (segmentapi.Segment, error) { return p.OpenUsing(path, nil) }

func (Plugin) OpenUsing(path string, _ map[string]any) (segmentapi.Segment, error) {
	f, err := segment.OpenFile(path)
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (p Plugin) Merge(segments []segmentapi.Segment, drops []*roaring.Bitmap, path string, closed chan struct{}, stats segmentapi.StatsReporter) ([][]uint64, uint64, error) {
	return p.MergeUsing(segments, drops, path, closed, stats, nil)
}

func (Plugin) MergeUsing(segments []segmentapi.Segment, drops []*roaring.Bitmap, path string, closed chan struct{}, _ segmentapi.StatsReporter, config map[string]any) (numbers [][]uint64, size uint64, err error) {
	insides := make([]*segment.Segment, len(segments))
	for i, s := range segments {
		var ok bool
		insides[i], ok = segment.Inside(s)
		if !ok {
			return nil, 0, fmt.Errorf("a %T cannot be merged", s)
		}
	}
	if admit, set := config[AdmitKey].(Admit); set {
		done, err := admit(segments, closed)
		if err != nil {
			return nil, 0, err
		}
		defer done()
	}
	for _, s := range insides {
		if !s.Intact() { // the result would have a valid CRC, so nothing could find the fault later
			return nil, 0, errors.New("a segment to merge does not match its CRC")
		}
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, 0, err
	}
	defer func() {
		if closing := f.Close(); err == nil { // Bleve compares errors, so they are not wrapped
			err = closing
		}
		if err != nil {
			_ = os.Remove(path) // the earlier error is more useful
		}
	}()
	numbers, size, err = Merge(insides, drops, f, closed)
	if err != nil {
		return nil, 0, err
	}
	return numbers, size, f.Sync()
}
