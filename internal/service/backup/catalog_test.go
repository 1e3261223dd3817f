package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
	"testing/iotest"

	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

// oneDownload is a store whose every object is the same reader.
type oneDownload struct {
	objstore.Store
	content io.Reader
}

func (s oneDownload) Get(context.Context, string) (io.ReadCloser, error) {
	return io.NopCloser(s.content), nil
}

func TestReadOfABadCatalog(t *testing.T) {
	store, err := objstore.Open(t.TempDir())
	testutil.Must(t, err)
	testutil.Must(t, putJSON(t.Context(), store, "catalog", catalog{Version: plainFormat}))
	content, err := store.Get(t.Context(), "catalog")
	testutil.Must(t, err)
	whole, err := io.ReadAll(content)
	testutil.Must(t, errors.Join(err, content.Close()))
	read := func(content io.Reader) error {
		return getJSON(t.Context(), oneDownload{content: content}, "catalog", new(catalog))
	}

	reset := errors.New("connection reset")
	for n := range whole {
		if err := read(bytes.NewReader(whole[:n])); !errors.Is(err, objstore.ErrCorrupt) {
			t.Errorf("an object of %d of %d bytes: %v", n, len(whole), err)
		}
		if err := read(io.MultiReader(bytes.NewReader(whole[:n]), iotest.ErrReader(reset))); !errors.Is(err, reset) || objstore.IsLost(err) {
			t.Errorf("a download that fails after %d bytes: %v", n, err)
		}
	}
	foreign := &io.LimitedReader{R: rand.NewChaCha8([32]byte{}), N: 1 << 30}
	if err := read(foreign); !errors.Is(err, objstore.ErrCorrupt) || 1<<30-foreign.N > 1<<20 {
		t.Errorf("a large object of another kind: %v after %d bytes", err, 1<<30-foreign.N)
	}
}

// The topic was deleted while the point was being made.
func TestPointWithADroppedTopic(t *testing.T) {
	store, err := objstore.Open(t.TempDir())
	testutil.Must(t, err)
	img, topic := raftmeta.NewImage(), uuid.ID{1}
	for _, cmd := range []raftmeta.Command{
		&raftmeta.InitCluster{ClusterID: uuid.ID{9}},
		&raftmeta.RegisterBroker{ID: 1, Incarnation: uuid.ID{8}, Levels: raftmeta.SupportedLevels},
		&raftmeta.ActivateBroker{ID: 1, Epoch: 2},
		&raftmeta.CreateTopic{ID: topic, Name: "t", Assignments: [][]int32{{1}}},
	} {
		img, _, err = raftmeta.Apply(img, img.Index()+1, 1, cmd)
		testutil.Must(t, err)
	}
	p := Point{Cluster: img.ClusterID(), Index: img.Index()}
	testutil.Must(t, putCompressed(t.Context(), store, p.metadataKey(), func(w io.Writer) error { return raftmeta.WriteImage(w, img) }))
	testutil.Must(t, putJSON(t.Context(), store, p.catalogKey(), catalog{Version: plainFormat, Dropped: []uuid.ID{topic}}))
	c, err := p.open(t.Context(), store)
	testutil.Must(t, err)
	if _, exists := c.img.TopicByID(topic); exists {
		t.Error("the point still has the topic")
	}
}
