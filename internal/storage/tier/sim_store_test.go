package tier

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"io"
	"iter"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/deadline"
	"github.com/chronik-stream/chronik/internal/storage/objstore"
)

var errInjected = errors.New("injected failure")

// maxLateness bounds how long after its failure a request takes effect, in virtual time.
const maxLateness = 6 * time.Second

// network delays and fails requests. One that has failed may take effect later.
type network struct {
	late sync.WaitGroup // running brokers add to it, so stop them before waiting

	mu  sync.Mutex
	rng *rand.Rand // nil makes it reliable
}

func (n *network) roll(below int) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.rng == nil {
		return 1
	}
	return n.rng.IntN(below)
}

func (n *network) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rng = nil
}

func (n *network) do(ctx context.Context, effect func()) error {
	longest := 40 * time.Millisecond
	if n.roll(30) == 0 {
		longest = 3 * time.Second
	}
	if deadline.Sleep(ctx, time.Duration(n.roll(int(longest)))) == nil && n.roll(25) != 0 {
		effect()
		return nil
	}
	if delay := time.Duration(n.roll(int(maxLateness))); n.roll(3) != 0 {
		n.late.Go(func() { time.Sleep(delay); effect() })
	}
	return errInjected
}

type memoryStore struct {
	net *network

	mu      sync.Mutex
	objects map[string][]byte
}

func (s *memoryStore) String() string { return "memory" }

// frozen returns a reliable copy.
func (s *memoryStore) frozen() *memoryStore {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &memoryStore{objects: maps.Clone(s.objects)}
}

func (s *memoryStore) do(ctx context.Context, effect func()) error {
	locked := func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		effect()
	}
	if s.net == nil {
		locked()
		return nil
	}
	return s.net.do(ctx, locked)
}

func (s *memoryStore) Put(ctx context.Context, key string, body objstore.Body) error {
	content, err := io.ReadAll(body.Open())
	if err != nil || md5.Sum(content) != body.MD5 {
		return errors.Join(errors.New("bad digest"), err)
	}
	return s.do(ctx, func() { s.objects[key] = content })
}

func (s *memoryStore) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	return s.GetRange(ctx, key, 0, math.MaxInt64)
}

func (s *memoryStore) GetRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	if err := s.do(ctx, func() {}); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	content, ok := s.objects[key]
	if !ok {
		return nil, objstore.ErrNotFound
	}
	return io.NopCloser(io.NewSectionReader(bytes.NewReader(content), offset, length)), nil
}

func (s *memoryStore) List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	return func(yield func(objstore.Object, error) bool) {
		if err := s.do(ctx, func() {}); err != nil {
			yield(objstore.Object{}, err)
			return
		}
		objects := s.frozen().objects
		for _, key := range slices.Sorted(maps.Keys(objects)) {
			if strings.HasPrefix(key, prefix) && !yield(objstore.Object{Key: key, Size: int64(len(objects[key]))}, nil) {
				return
			}
		}
	}
}

func (s *memoryStore) Delete(ctx context.Context, key string) error {
	return s.do(ctx, func() { delete(s.objects, key) })
}
