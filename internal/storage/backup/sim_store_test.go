package backup

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"io"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/storage/objstore"
)

// dice is a source of randomness for several goroutines.
type dice struct {
	mu  sync.Mutex
	rng *rand.Rand
}

func (d *dice) n(below int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.rng.IntN(below)
}

// pause is mostly short. Sometimes it is that of a process that was stopped.
func (d *dice) pause() {
	longest := 20 * time.Millisecond
	if d.n(60) == 0 {
		longest = 4 * time.Second
	}
	time.Sleep(time.Duration(d.n(int(longest))))
}

// memoryStore is an object store. With dice, requests are slow and fail, and a failed one may take effect later.
type memoryStore struct {
	dice *dice
	late sync.WaitGroup

	mu      sync.Mutex
	objects map[string][]byte
}

var errInjected = errors.New("injected failure")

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
	if s.dice != nil {
		s.dice.pause()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if s.dice.n(80) == 0 {
			s.late.Go(func() { time.Sleep(time.Duration(s.dice.n(int(5 * time.Second)))); locked() })
			return errInjected
		}
	}
	locked()
	return nil
}

func (s *memoryStore) Put(ctx context.Context, key string, body objstore.Body) error {
	content, err := io.ReadAll(body.Open())
	if err != nil || md5.Sum(content) != body.MD5 {
		return errors.Join(errors.New("bad digest"), err)
	}
	return s.do(ctx, func() { s.objects[key] = content })
}

func (s *memoryStore) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if err := s.do(ctx, func() {}); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	content, ok := s.objects[key]
	if !ok {
		return nil, objstore.ErrNotFound
	}
	return io.NopCloser(bytes.NewReader(content)), nil
}

func (s *memoryStore) GetRange(context.Context, string, int64, int64) (io.ReadCloser, error) {
	return nil, errors.New("backups read whole objects")
}

func (s *memoryStore) List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	return func(yield func(objstore.Object, error) bool) {
		objects := s.frozen().objects // the response is old by the time that it arrives
		if err := s.do(ctx, func() {}); err != nil {
			yield(objstore.Object{}, err)
			return
		}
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
