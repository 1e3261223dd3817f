package exec

import (
	"bytes"
	"cmp"
	"slices"
)

// bucketCollector sorts a block of documents into buckets, and then passes the documents of each bucket on to the
// sub-aggregations as one block.
type bucketCollector struct {
	plan   *aggPlan
	keys   keyer
	inner  []collector
	left   *int // buckets that the run may still make
	limits Limits

	bucketBytes int64  // see aggPlan.newBucketBytes
	visit       uint64 // numbers the calls of find; see bucket.visit

	classifier classifier // nil: the keys of each document are computed
	values     []*column  // that the keys come from, if there is a classifier; some may be nil
	known      []knownClass

	list    keyList
	of      []*bucket // the current document's
	others  int64     // its keyList.others
	classes []uint32  // of the current block
	groups  []group   // of the current block; their buffers are reused
}

// knownClass caches the bucket for a class of documents.
type knownClass struct {
	key     []byte // nil until the class is seen; empty if the keys of each of its documents are computed
	state   *state // that has bucket
	bucket  *bucket
	ignored bool  // its documents are in no bucket
	others  int32 // their keyList.others, if ignored
}

// group is the documents of a block that fall into one bucket.
type group struct {
	bucket *bucket
	docs   []uint32
}

func (c *bucketCollector) collect(docs []uint32, s *state) error {
	same, err := c.classify(docs)
	if err != nil {
		return err
	}
	if same || len(docs) == 1 {
		err := c.find(docs[0], c.classes[0], s)
		s.other += c.others * int64(len(docs))
		for i := 0; i < len(c.of) && err == nil; i++ {
			err = c.addAll(c.of[i], docs)
		}
		return err
	}
	for i, class := range c.classes {
		if int(class) < len(c.known) {
			if k := &c.known[class]; k.state == s && !k.bucket.merged {
				c.add(k.bucket, docs[i])
				continue
			}
		}
		if err := c.find(docs[i], class, s); err != nil {
			return err
		}
		s.other += c.others
		for _, b := range c.of {
			c.add(b, docs[i])
		}
	}
	return c.passGroups()
}

// classify sets c.classes, as a classifier does.
func (c *bucketCollector) classify(docs []uint32) (same bool, err error) {
	c.classes, err = resized(c.classes, len(docs), c.limits.Memory)
	if err != nil {
		return false, err
	}
	if c.classifier != nil {
		return c.classifier.classify(docs, c.classes)
	}
	for i := range c.classes {
		c.classes[i] = noClass
	}
	return false, nil
}

// add adds a document to a bucket. The sub-aggregations get it from passGroups.
func (c *bucketCollector) add(b *bucket, doc uint32) {
	b.docs++
	if len(c.inner) > 0 {
		c.enqueue(b, doc)
	}
}

func (c *bucketCollector) enqueue(b *bucket, doc uint32) {
	if b.group == 0 {
		c.groups = slices.Grow(c.groups, 1)[:len(c.groups)+1]
		c.groups[len(c.groups)-1].bucket, b.group = b, int32(len(c.groups))
	}
	g := &c.groups[b.group-1]
	if len(g.docs) == cap(g.docs) {
		const groupBytes = 64
		_ = c.limits.Memory.Add(groupBytes + 4*int64(cap(g.docs))) // passGroups checks the Meter
	}
	g.docs = append(g.docs, doc)
}

func (c *bucketCollector) passGroups() error {
	for i := range c.groups {
		g := &c.groups[i]
		if err := collectInto(c.inner, g.docs, g.bucket.subs); err != nil {
			return err
		}
		g.bucket.group, g.docs = 0, g.docs[:0]
	}
	c.groups = c.groups[:0]
	return c.limits.Memory.Err()
}

// AddAll adds documents to a bucket and to its sub-aggregations.
func (c *bucketCollector) addAll(b *bucket, docs []uint32) error {
	b.docs += int64(len(docs))
	return collectInto(c.inner, docs, b.subs)
}

// find lists the buckets of a document in c.of, each once.
func (c *bucketCollector) find(doc, class uint32, s *state) error {
	c.of, c.others, c.visit = c.of[:0], 0, c.visit+1
	if class != noClass {
		k, err := c.learn(doc, class)
		switch {
		case err != nil || k.ignored:
			c.others = int64(k.others)
			return err
		case len(k.key) > 0:
			return c.findKnown(k, s)
		}
	}
	if err := c.listKeys(doc); err != nil {
		return err
	}
	c.others = c.list.others
	for _, key := range c.list.keys {
		b, err := c.bucketOf(s, key)
		if err != nil {
			return err
		}
		if b.visit != c.visit {
			b.visit, c.of = c.visit, append(c.of, b)
		}
	}
	return nil
}

func (c *bucketCollector) findKnown(k *knownClass, s *state) error {
	if k.state != s || k.bucket.merged {
		b, err := c.bucketOf(s, k.key)
		if err != nil {
			return err
		}
		k.state, k.bucket = s, b
	}
	c.of = append(c.of, k.bucket)
	return nil
}

func (c *bucketCollector) listKeys(doc uint32) error {
	c.list.reset()
	return c.keys.keys(uint64(doc), &c.list)
}

// learn returns what is known about a class. It computes the keys of its first document.
func (c *bucketCollector) learn(doc, class uint32) (*knownClass, error) {
	if more := int(class) + 1 - len(c.known); more > 0 { // the classifier has counted the memory
		c.known = append(c.known, make([]knownClass, more)...)
	}
	k := &c.known[class]
	if k.key != nil {
		return k, nil
	}
	err := c.listKeys(doc)
	k.key = []byte{}
	switch {
	case slices.ContainsFunc(c.values, func(c *column) bool { return c != nil && c.asked }):
	case len(c.list.keys) == 0:
		k.ignored, k.others = true, int32(c.list.others)
	case len(c.list.keys) == 1 && c.list.others == 0:
		k.key = bytes.Clone(c.list.keys[0])
	}
	return k, cmp.Or(err, c.limits.Memory.Add(int64(len(k.key))))
}

// bucketOf returns the bucket of a key, and makes it if need be.
func (c *bucketCollector) bucketOf(s *state, key []byte) (*bucket, error) {
	b := s.buckets[string(key)]
	if b != nil {
		return b, nil
	}
	*c.left--
	if *c.left < 0 {
		return nil, tooManyBuckets(c.limits)
	}
	if err := c.limits.Memory.Add(c.bucketBytes + int64(len(key))); err != nil {
		return nil, err
	}
	b = &bucket{subs: newStates(c.plan.subs)}
	s.buckets[string(key)] = b
	return b, nil
}

// filterCollector has a bucket for each of its filters, and optionally one for the other documents.
type filterCollector struct {
	*bucketCollector
	run     *run
	filters []blockFilter
	other   bool

	some, rest []uint32 // buffers
}

// blockFilter is a filter and its documents in the run's current block. A cursor cannot go back, but under another
// bucket aggregation the documents of that block arrive bucket by bucket.
type blockFilter struct {
	cursor
	key   []byte
	block int // the run.blocks that docs belongs to
	docs  []uint32
}

func (r *run) filterCollector(b *bucketCollector, other bool) (collector, error) {
	cursors, err := r.all(b.plan.filters, false, maybe)
	c := &filterCollector{bucketCollector: b, run: r, other: other}
	for i, filter := range cursors {
		c.filters = append(c.filters, blockFilter{cursor: filter, key: numberKey(i)})
	}
	return c, err
}

func (c *filterCollector) collect(docs []uint32, s *state) (err error) {
	if c.other {
		c.rest, err = resized(c.rest, len(docs), c.limits.Memory)
		copy(c.rest, docs)
	}
	for i := 0; i < len(c.filters) && err == nil; i++ {
		var some []uint32
		some, err = c.among(&c.filters[i], docs)
		if err == nil {
			err = c.addTo(s, c.filters[i].key, some)
		}
		c.rest = subtract(c.rest, some)
	}
	if err != nil || len(c.rest) == 0 {
		return err
	}
	return c.addTo(s, numberKey(len(c.filters)), c.rest)
}

func (c *filterCollector) addTo(s *state, key []byte, docs []uint32) error {
	if len(docs) == 0 {
		return nil
	}
	b, err := c.bucketOf(s, key)
	if err != nil {
		return err
	}
	return c.addAll(b, docs)
}

// among returns the documents of f among docs, which are part of the run's current block. They are valid until the next
// call.
func (c *filterCollector) among(f *blockFilter, docs []uint32) (_ []uint32, err error) {
	if block := c.run.block; f.block != c.run.blocks {
		f.block = c.run.blocks
		f.docs, err = resized(f.docs, len(block), c.limits.Memory)
		if err != nil {
			return nil, err
		}
		copy(f.docs, block)
		kept, err := f.keep(f.docs)
		f.docs = f.docs[:len(kept)]
		if err != nil {
			return nil, err
		}
	}
	if len(docs) == len(c.run.block) {
		return f.docs, nil
	}
	c.some, err = resized(c.some, len(docs), c.limits.Memory)
	some, left := c.some[:0], f.docs
	for _, doc := range docs {
		left = left[gallop(len(left), func(i int) bool { return left[i] >= doc }):]
		if len(left) > 0 && left[0] == doc {
			some = append(some, doc)
		}
	}
	return some, err
}

// collectWhole lets the sub-aggregations of a filter that matches everything take their faster way.
func (c *filterCollector) collectWhole(s *state) (done bool, err error) {
	if len(c.filters) != 1 || !c.run.whole(c.filters[0].cursor) {
		return false, nil
	}
	b, err := c.bucketOf(s, c.filters[0].key)
	if err != nil {
		return false, err
	}
	done, err = collectWhole(c.inner, b.subs)
	if done {
		b.docs += int64(c.run.docs)
	}
	return done, err
}
