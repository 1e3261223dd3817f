// Package radix is a typed, immutable radix tree. All value types share the code of one iradix.Tree[any].
//
// Go compiles each instantiation of a generic type again in every package that can reach it. With the metadata's two
// dozen tables as instantiations of iradix itself, that was a quarter of the whole build. The price of sharing is one
// allocation for each write of a value that is not a pointer.
package radix

import (
	"iter"

	iradix "github.com/hashicorp/go-immutable-radix/v2"
)

// Tree maps keys to values in key order. It never changes, so it is safe for concurrent use.
type Tree[T any] iradix.Tree[any]

// New returns an empty tree.
func New[T any]() *Tree[T] { return (*Tree[T])(iradix.New[any]()) }

// Len returns the number of keys.
func (t *Tree[T]) Len() int { return (*iradix.Tree[any])(t).Len() }

// Root returns the node through which the tree is read.
func (t *Tree[T]) Root() *Node[T] { return (*Node[T])((*iradix.Tree[any])(t).Root()) }

// Txn starts a modified copy of the tree.
func (t *Tree[T]) Txn() *Txn[T] { return (*Txn[T])((*iradix.Tree[any])(t).Txn()) }

// Txn collects changes to a tree. It is not safe for concurrent use.
type Txn[T any] iradix.Txn[any]

// Root returns a view that includes the changes so far. It is valid until the next change.
func (t *Txn[T]) Root() *Node[T] { return (*Node[T])((*iradix.Txn[any])(t).Root()) }

// Insert sets the value of key, and returns the previous value if there was one. The tree keeps key.
func (t *Txn[T]) Insert(key []byte, value T) (T, bool) {
	return typed[T]((*iradix.Txn[any])(t).Insert(key, value))
}

// Delete removes key, and returns its value if it had one.
func (t *Txn[T]) Delete(key []byte) (T, bool) { return typed[T]((*iradix.Txn[any])(t).Delete(key)) }

// Commit returns the modified tree.
func (t *Txn[T]) Commit() *Tree[T] { return (*Tree[T])((*iradix.Txn[any])(t).CommitOnly()) }

// Node is the root of a Tree or a Txn.
type Node[T any] iradix.Node[any]

// Get returns the value of key.
func (n *Node[T]) Get(key []byte) (T, bool) { return typed[T]((*iradix.Node[any])(n).Get(key)) }

// All iterates in order over the keys that start with prefix. The caller must not modify them.
func (n *Node[T]) All(prefix []byte) iter.Seq2[[]byte, T] {
	return func(yield func([]byte, T) bool) {
		(*iradix.Node[any])(n).WalkPrefix(prefix, func(key []byte, value any) bool {
			return !yield(key, value.(T))
		})
	}
}

func typed[T any](value any, found bool) (T, bool) {
	v, _ := value.(T) // the zero value if the key was not found
	return v, found
}
