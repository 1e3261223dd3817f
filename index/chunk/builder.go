package chunk

import index "github.com/blevesearch/bleve_index_api"

// makeBuilder gives c a builder that continues from the documents in h, unless it has one. The caller holds the gate.
func (c *chunk) makeBuilder(h *handle) error {
	if c.builder != nil {
		return nil
	}
	c.set.mu.Lock()
	learned := c.state.Learned
	c.set.mu.Unlock()
	r, err := h.reader()
	if err != nil {
		return err
	}
	defer r.Close()
	builder := c.mapping.With(learned).NewBuilder()
	err = guarded(func() error {
		return builder.Remember(func(path string, limit int) ([]string, error) { return firstTerms(r, path, limit) })
	})
	if err != nil {
		return damaged(h.dir, err)
	}
	c.builder = builder
	return nil
}

// dropBuilder frees the builder. The caller holds the gate.
func (c *chunk) dropBuilder() {
	c.builder = nil
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	c.retained = 0
}

func firstTerms(r index.IndexReader, field string, limit int) (terms []string, err error) {
	dict, err := r.FieldDict(field)
	if err != nil {
		return nil, err
	}
	defer dict.Close()
	for len(terms) < limit {
		entry, err := dict.Next()
		if err != nil || entry == nil {
			return terms, err
		}
		terms = append(terms, entry.Term)
	}
	return terms, nil
}
