package objstore

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
)

// Audit finds the objects that are lost, and looks at each only once. An object that List has shown with the right size
// is taken to be intact; any other is read. So an Audit without a List checks every byte. The zero value is ready, and
// its methods may be called from any goroutine.
type Audit struct {
	mu       sync.Mutex // guards the fields below
	lists    []listing
	suspects map[string]bool
	results  map[string]error // nil, or an error for which IsLost holds
}

type listing struct {
	prefix string
	sizes  map[string]int64 // by the rest of the key
}

// Sizes returns the sizes of the objects below a prefix, by key without the prefix.
func Sizes(ctx context.Context, store Store, prefix string) (map[string]int64, error) {
	sizes := map[string]int64{}
	for o, err := range store.List(ctx, prefix) {
		if err != nil {
			return nil, err
		}
		sizes[strings.Clone(strings.TrimPrefix(o.Key, prefix))] = o.Size
	}
	return sizes, nil
}

// List records the objects below a prefix and returns their Sizes. The caller must not modify the map.
func (a *Audit) List(ctx context.Context, store Store, prefix string) (map[string]int64, error) {
	sizes, err := Sizes(ctx, store, prefix)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lists = append(a.lists, listing{prefix, sizes})
	return sizes, err
}

// Suspect forces an object to be read, even if it is listed or was intact before.
func (a *Audit) Suspect(key string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.suspects == nil {
		a.suspects = map[string]bool{}
	}
	a.suspects[key] = true
	if a.results[key] == nil {
		delete(a.results, key)
	}
}

// Note stores the result for an object.
func (a *Audit) Note(key string, result error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.results == nil {
		a.results = map[string]error{}
	}
	a.results[key] = result
}

// Check returns the cached result for an object, or else calls read. A negative size never matches a listing.
func (a *Audit) Check(key string, size int64, read func() error) error {
	a.mu.Lock()
	result, known := a.results[key]
	listed := !a.suspects[key] && slices.ContainsFunc(a.lists, func(l listing) bool {
		name, below := strings.CutPrefix(key, l.prefix)
		found, ok := l.sizes[name]
		return below && ok && found == size
	})
	a.mu.Unlock()
	if known || listed {
		return result
	}
	result = read()
	if result == nil || IsLost(result) {
		a.Note(key, result)
	}
	return result
}

// Lost returns the objects that were found to be lost, each with the reason.
func (a *Audit) Lost() map[string]error {
	a.mu.Lock()
	defer a.mu.Unlock()
	lost := maps.Clone(a.results)
	maps.DeleteFunc(lost, func(_ string, err error) bool { return err == nil })
	return lost
}

const parallelDeletes = 16

// DeleteAll deletes keys, which are ordered by age, the oldest first. It stops where the bucket's retention policy
// protects them, because that protects the younger ones too, and then returns ErrLocked.
func DeleteAll(ctx context.Context, store Store, keys []string) (deleted int, locked error) {
	for group := range slices.Chunk(keys, parallelDeletes) {
		errs, before := make([]error, len(group)), deleted
		var deletes errgroup.Group
		for i, key := range group {
			deletes.Go(func() error {
				errs[i] = store.Delete(ctx, key)
				return nil
			})
		}
		_ = deletes.Wait() // errs has the results
		for _, err := range errs {
			switch {
			case err == nil:
				deleted++
			case errors.Is(err, ErrLocked):
				locked = err
			default:
				return deleted, err
			}
		}
		if deleted == before {
			break
		}
	}
	return deleted, locked
}
