// Package intern shares large immutable values between their users, without keeping unused ones alive.
package intern

import (
	"runtime"
	"sync"
	"weak"
)

// Table holds values by key for as long as something else refers to them. The zero value is ready, and it is safe for
// concurrent use.
type Table[V any] struct{ entries sync.Map }

// Get returns the value of a key, and builds it if there is none. Concurrent calls may each build one.
func (t *Table[V]) Get(key string, build func() *V) *V {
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
