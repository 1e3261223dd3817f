package mapping

import (
	"runtime"
	"sync"
	"weak"
)

// internTable shares large immutable values by key, without keeping unused ones alive. The zero value is ready, and it is safe for
// concurrent use.
type internTable[V any] struct{ entries sync.Map }

// get returns the value of a key, and builds it if there is none. Concurrent calls may each build one.
func (t *internTable[V]) get(key string, build func() *V) *V {
	if found, ok := t.entries.Load(key); ok {
		if value := found.(weak.Pointer[V]).Value(); value != nil {
			return value
		}
	}
	value := build()
	pointer := weak.Make(value)
	t.entries.Store(key, pointer)
	runtime.AddCleanup(value, func(key string) { t.entries.CompareAndDelete(key, pointer) }, key)
	return value
}
