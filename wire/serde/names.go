package serde

import "fmt"

// nameBudget bounds the full names of a Protobuf schema and the paths of a JSON Schema. The compilers keep one for each
// element, so their memory grows with the length of a name times the number of elements under it, not with the text.
type nameBudget struct{ spent, limit int64 }

func newNameBudget(src Source) nameBudget {
	size := len(src.Text)
	for _, r := range src.References {
		size += len(r.Text)
	}
	return nameBudget{limit: 2<<20 + 16*int64(size)}
}

func (b *nameBudget) spend(bytes int) { b.spent += int64(bytes) }

func (b *nameBudget) check(what string) error {
	if b.spent > b.limit {
		return fmt.Errorf("%w: the %s of its elements add up to more than %d bytes; use shorter names or less nesting",
			ErrTooLarge, what, b.limit)
	}
	return nil
}
