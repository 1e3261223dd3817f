// Package simstore is the object store of the simulators. It is in memory, and has the faults of real ones: requests that
// are slow, fail or take effect late, lost objects, a retention policy, and an empty mount point.
package simstore

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/objstore"
)

// ErrInjected is the error of a request that the Network has failed.
var ErrInjected = errors.New("injected failure")

// MaxLateness bounds how long after its failure a request takes effect.
const MaxLateness = 6 * time.Second

// Network delays and fails requests. A nil Network does neither.
type Network struct {
	// Late has the requests that have failed and will still take effect. Stop their senders before waiting for it.
	Late sync.WaitGroup

	slowOneIn, failOneIn int

	mu  sync.Mutex // guards rng
	rng *rand.Rand // nil after Heal
}

// NewNetwork returns a Network that delays one in slowOneIn requests by seconds, and fails one in failOneIn.
func NewNetwork(seed uint64, slowOneIn, failOneIn int) *Network {
	return &Network{slowOneIn: slowOneIn, failOneIn: failOneIn, rng: rand.New(rand.NewPCG(seed, 2))}
}

func (n *Network) roll(below int) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.rng == nil {
		return 1
	}
	return n.rng.IntN(below)
}

// Heal ends the faults.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rng = nil
}

// Do carries out a request.
func (n *Network) Do(ctx context.Context, effect func()) error {
	if n == nil {
		effect()
		return nil
	}
	longest := 30 * time.Millisecond
	if n.roll(n.slowOneIn) == 0 {
		longest = 3 * time.Second
	}
	if deadline.Sleep(ctx, time.Duration(n.roll(int(longest)))) == nil && n.roll(n.failOneIn) != 0 {
		effect()
		return nil
	}
	if delay := time.Duration(n.roll(int(MaxLateness))); n.roll(3) != 0 {
		n.Late.Go(func() {
			time.Sleep(delay)
			effect()
		})
	}
	return ErrInjected
}

type object struct {
	content []byte
	written time.Time
}

// Store implements objstore.Store.
type Store struct {
	net *Network

	mu        sync.Mutex // guards the fields below, and the content of the maps
	objects   map[string]object
	mounted   map[string]object // the real objects, while objects is an empty mount point
	retention time.Duration
	writes    map[string]int // by key
}

// New returns an empty store behind a network, which may be nil.
func New(net *Network) *Store {
	return &Store{net: net, objects: map[string]object{}, writes: map[string]int{}}
}

func (s *Store) String() string { return "memory" }

// Frozen returns a reliable copy of the real objects.
func (s *Store) Frozen() *Store {
	s.mu.Lock()
	defer s.mu.Unlock()
	frozen := New(nil)
	maps.Copy(frozen.objects, s.realLocked())
	return frozen
}

func (s *Store) realLocked() map[string]object {
	if s.mounted != nil {
		return s.mounted
	}
	return s.objects
}

// Keys returns the keys of the real objects, in order.
func (s *Store) Keys() []string { return slices.Sorted(maps.Keys(s.Frozen().objects)) }

// Lose removes an object without the cluster's knowledge. With corrupt, it flips the middle bit instead.
func (s *Store) Lose(key string, corrupt bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	objects := s.realLocked()
	o := objects[key]
	delete(objects, key)
	if corrupt && len(o.content) > 0 {
		o.content = bytes.Clone(o.content)
		o.content[len(o.content)/2] ^= 1
		objects[key] = o
	}
}

// Retain rejects the replacement and the deletion of objects that are younger than d.
func (s *Store) Retain(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retention = d
}

// Unmount replaces the store with an empty one that accepts writes, until mount is called.
func (s *Store) Unmount() (mount func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mounted, s.objects = s.objects, map[string]object{}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.objects, s.mounted = s.mounted, nil
	}
}

// WrittenTwice returns a key that two requests have written, or "".
func (s *Store) WrittenTwice() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, n := range s.writes {
		if n > 1 {
			return key
		}
	}
	return ""
}

// do applies a request to the store that was mounted when the request was sent.
func (s *Store) do(ctx context.Context, effect func(objects map[string]object) error) error {
	s.mu.Lock()
	objects := s.objects
	s.mu.Unlock()
	result := make(chan error, 1)
	err := s.net.Do(ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		result <- effect(objects)
	})
	if err != nil {
		return err
	}
	return <-result
}

func (s *Store) checkLockLocked(objects map[string]object, key string) error {
	if o, ok := objects[key]; ok && time.Since(o.written) < s.retention {
		return objstore.ErrLocked
	}
	return nil
}

// Put implements objstore.Store.
func (s *Store) Put(ctx context.Context, key string, body objstore.Body) error {
	content, err := io.ReadAll(body.Open())
	if err != nil || md5.Sum(content) != body.MD5 {
		return errors.Join(errors.New("bad digest"), err)
	}
	return s.do(ctx, func(objects map[string]object) error {
		s.writes[key]++
		err := s.checkLockLocked(objects, key)
		if err == nil {
			objects[key] = object{content, time.Now()}
		}
		return err
	})
}

// Get implements objstore.Store.
func (s *Store) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	return s.GetRange(ctx, key, 0, math.MaxInt64)
}

// GetRange implements objstore.Store.
func (s *Store) GetRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	found := make(chan []byte, 1)
	err := s.do(ctx, func(objects map[string]object) error {
		o, ok := objects[key]
		if !ok {
			return fmt.Errorf("%s: %w", key, objstore.ErrNotFound)
		}
		found <- o.content
		return nil
	})
	if err != nil {
		return nil, err
	}
	return io.NopCloser(io.NewSectionReader(bytes.NewReader(<-found), offset, length)), nil
}

// List implements objstore.Store. The response is old by the time that it arrives.
func (s *Store) List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	return func(yield func(objstore.Object, error) bool) {
		var found []objstore.Object
		s.mu.Lock()
		for key, o := range s.objects {
			if strings.HasPrefix(key, prefix) {
				found = append(found, objstore.Object{Key: key, Size: int64(len(o.content))})
			}
		}
		s.mu.Unlock()
		if err := s.net.Do(ctx, func() {}); err != nil {
			yield(objstore.Object{}, err)
			return
		}
		slices.SortFunc(found, func(a, b objstore.Object) int { return strings.Compare(a.Key, b.Key) })
		for _, o := range found {
			if !yield(o, nil) {
				return
			}
		}
	}
}

// Delete implements objstore.Store.
func (s *Store) Delete(ctx context.Context, key string) error {
	return s.do(ctx, func(objects map[string]object) error {
		err := s.checkLockLocked(objects, key)
		if err == nil {
			delete(objects, key)
		}
		return err
	})
}
