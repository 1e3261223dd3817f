package exec

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/pattern"
)

// termFilter is the include and exclude options of a terms aggregation. The zero value takes every key.
type termFilter struct{ include, exclude func(key []byte) bool }

func (f termFilter) set() bool { return f.include != nil || f.exclude != nil }

func (f termFilter) takes(key []byte) bool {
	return (f.include == nil || f.include(key)) && (f.exclude == nil || !f.exclude(key))
}

// keyMatcher returns a function that reports whether given matches a bucket key of f. It is nil if given is nil.
func (c *compiler) keyMatcher(f mapping.Field, given *dsl.TermFilter) (func(key []byte) bool, error) {
	if given == nil {
		return nil, nil
	}
	if given.Values == nil {
		p, err := pattern.NewRegexp(given.Pattern, false, c.limits.Memory)
		return func(key []byte) bool { return p.Score(termText(string(key))) > 0 }, err
	}
	keys := map[string]bool{}
	for _, v := range given.Values {
		if err := c.limits.Memory.Add(2 * int64(hashCost+len(v.Text))); err != nil {
			return nil, err
		}
		if term, some, err := f.Term(v.Text); err == nil && some {
			keys[string(f.AppendTyped(nil, []byte(term)))] = true
		}
		if term, ok := mapping.ScalarTerm(v.Text); ok && f.Kind == mapping.Dynamic {
			keys[string(f.AppendTyped(nil, []byte(term)))] = true
		}
	}
	return func(key []byte) bool { return keys[string(key)] }, nil
}

// termText is the key of a terms bucket as a client sees it.
func termText(key string) string {
	value, text := termOf(key, "")
	if text == "" {
		return fmt.Sprint(value)
	}
	return text
}

// compareTermKeys orders the keys of terms buckets. Integers and fractions are of different kinds, and sort together.
// Strings come last, as they do among hits.
func compareTermKeys(a, b string) int {
	x, y := mapping.Kind(a[0]), mapping.Kind(b[0])
	if (x == mapping.Keyword) != (y == mapping.Keyword) {
		return cmp.Compare(oneIf(x == mapping.Keyword), oneIf(y == mapping.Keyword))
	}
	if x != y && isNumeric(x) && isNumeric(y) {
		v, _ := mapping.Field{Kind: x}.Number([]byte(a[1:]))
		w, _ := mapping.Field{Kind: y}.Number([]byte(b[1:]))
		if v != w {
			return cmp.Compare(v, w)
		}
	}
	return strings.Compare(a, b)
}

func isNumeric(k mapping.Kind) bool { return k == mapping.Long || k == mapping.Double }

// quotesMissing reports whether the missing value of a is a number or boolean in quotes, as Grafana sends it.
func quotesMissing(a dsl.TermsAgg) bool {
	_, scalar := mapping.ScalarTerm(a.Missing.Text)
	return scalar && a.Missing.Kind == dsl.String
}

// joinEqualTerms merges buckets that represent the same number or boolean: "20" becomes 20, and so does the 20.0 from a
// node of an earlier release. If all keys are strings they stay strings, unless typed is set.
func (s *state) joinEqualTerms(named dsl.NamedAgg, typed bool) {
	usualKeys := s.twins(typed)
	if len(usualKeys) > 0 && s.other > 0 && !byCountDescending(named.Agg.(dsl.TermsAgg)) {
		s.unbounded = true // the parts have dropped keys in another order than the one that they now get
	}
	for _, key := range sortedKeys(usualKeys) {
		if b := s.buckets[key]; b.docs > 0 || s.buckets[usualKeys[key]] == nil {
			s.add(nil, named, usualKeys[key], b)
		}
		delete(s.buckets, key)
	}
}

// twins returns the keys that joinEqualTerms replaces, with their replacements.
func (s *state) twins(typed bool) (usualKeys map[string]string) {
	onlyText := !typed
	for key := range s.buckets {
		onlyText = onlyText && mapping.Kind(key[0]) == mapping.Keyword
	}
	if onlyText {
		return nil
	}
	usualKeys = map[string]string{}
	for key := range s.buckets {
		if usual := usualKey(key); usual != key {
			usualKeys[key] = usual
		}
	}
	return usualKeys
}

// usualKey returns the key that joinEqualTerms moves a bucket to, which is mostly its own.
func usualKey(key string) string {
	kind, text := mapping.Kind(key[0]), key[1:]
	switch {
	case kind == mapping.Double && !(math.Abs(keyNumberOf(key)) > 1<<53):
		text = mapping.NumberWord(keyNumberOf(key))
	case kind != mapping.Keyword:
		return key
	}
	usual := string(mapping.Field{Kind: mapping.Keyword}.AppendIdentity(nil, []byte(text)))
	if mapping.Kind(usual[0]) == mapping.Keyword {
		return key
	}
	return usual
}

func keyNumberOf(key string) float64 {
	v, _ := mapping.Field{Kind: mapping.Kind(key[0])}.Number([]byte(key[1:]))
	return v
}

// termsType is the type of a terms aggregation in typed keys. kind is that of its field.
func termsType(kind mapping.Kind, buckets []Bucket) string {
	has := func(test func(key any) bool) bool {
		return slices.ContainsFunc(buckets, func(b Bucket) bool { return test(b.Key) })
	}
	switch {
	case has(func(key any) bool { _, is := key.(string); return is }), kind == 0:
		return "sterms"
	case kind == mapping.Double || has(func(key any) bool { _, is := key.(float64); return is }):
		return "dterms"
	case len(buckets) == 0 && (kind == mapping.Keyword || kind == mapping.IP):
		return "sterms"
	}
	return "lterms"
}

// wantsZeros reports whether agg has buckets for the terms of records that do not match.
func wantsZeros(agg dsl.Agg) bool {
	a, is := agg.(dsl.TermsAgg)
	return is && a.MinDocCount == 0
}

// anyAgg reports whether test is true for any of aggs or their sub-aggregations.
func anyAgg(aggs []dsl.NamedAgg, test func(dsl.Agg) bool) bool {
	return slices.ContainsFunc(aggs, func(a dsl.NamedAgg) bool { return test(a.Agg) || anyAgg(a.Aggs, test) })
}

// surveyTerms notes what terms aggregations need to know about all records of the chunk, matching or not: the terms
// for min_doc_count 0, and the kind of an untyped field.
func (r *run) surveyTerms(plans []aggPlan, kinds []shown) error {
	for i := range plans {
		if plans[i].untyped && kinds[i].kind == 0 {
			var err error
			kinds[i].kind, err = r.scalarKind(&plans[i])
			if err != nil {
				return err
			}
		}
		if wantsZeros(plans[i].agg) {
			zeros := zeroSet{agg: plans[i].agg.(dsl.TermsAgg), spare: r.tuning.spareBuckets, keys: map[string]bool{}}
			if err := r.eachTerm(&plans[i], func(term []byte) error { return zeros.add(&plans[i], term, r.limits) }); err != nil {
				return err
			}
			kinds[i].zeros = zeros.first()
		}
		if err := r.surveyTerms(plans[i].subs, kinds[i].inside); err != nil {
			return err
		}
	}
	return nil
}

// scalarKind returns the kind of the first value of an aggregation's field that is not a string, or 0 if there is none.
func (r *run) scalarKind(p *aggPlan) (kind mapping.Kind, err error) {
	var key []byte
	err = r.eachTerm(p, func(term []byte) error {
		key = p.field.AppendTyped(key[:0], term)
		if mapping.Kind(key[0]) == mapping.Keyword {
			return nil
		}
		kind = mapping.Kind(key[0]) // the record's other values may still be visited
		return errFound
	})
	if err == errFound {
		return kind, nil
	}
	return 0, err
}

var errFound = errors.New("found") // ends a visit

// eachTerm visits the terms of an aggregation's field in all documents, some perhaps more than once.
func (r *run) eachTerm(p *aggPlan, visit func(term []byte) error) error {
	if p.missing != nil {
		if err := visit(p.missing); err != nil {
			return err
		}
	}
	if !p.known {
		return nil
	}
	seen := 0
	checked := func(term []byte, _ uint64) error {
		seen++
		if seen%checkEvery == 0 && r.ctx.Err() != nil {
			return r.ctx.Err()
		}
		return visit(term)
	}
	switch complete, err := r.dictionaryHasAll(p.field); {
	case err != nil:
		return err
	case complete && r.snapshot.Whole() && !r.bounded():
		return r.snapshot.EachTerm(p.field.IndexName(), nil, nil, checked)
	}
	clear(r.columns)
	values, err := r.column(p.field)
	if err != nil {
		return err
	}
	every, err := r.every()
	if err != nil {
		return err
	}
	docs, err := r.visibleOnly(every)
	if err != nil {
		return err
	}
	for doc, err := docs.seek(0); doc != end || err != nil; doc, err = docs.seek(doc + 1) {
		if err != nil {
			return err
		}
		terms, err := values.terms(doc)
		for _, term := range terms {
			err = cmp.Or(err, checked(term, 1))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dictionaryHasAll reports whether the dictionary of f has every value of the chunk, so that no record has to be read.
func (o *opener) dictionaryHasAll(f mapping.Field) (bool, error) {
	if _, own := ownFields[f.Path]; own || o.made.Coverage(f) != mapping.Indexed {
		return false, nil
	}
	for _, i := range f.InRecords() {
		if terms, err := o.snapshot.CountTerms(f.IndexName(), []byte(i.Lo), []byte(i.End)); err != nil || terms > 0 {
			return false, err
		}
	}
	return true, nil
}

// mayHaveTwins reports whether a document may have a value of f both with and without quotes.
func (o *opener) mayHaveTwins(f mapping.Field) (bool, error) {
	if f.Kind != mapping.Dynamic {
		return false, nil
	}
	for _, pair := range mapping.Twins() {
		plain, plainErr := o.snapshot.CountTerms(f.IndexName(), []byte(pair[0].Lo), []byte(pair[0].End))
		quoted, quotedErr := o.snapshot.CountTerms(f.IndexName(), []byte(pair[1].Lo), []byte(pair[1].End))
		if err := cmp.Or(plainErr, quotedErr); err != nil || plain > 0 && quoted > 0 {
			return true, err
		}
	}
	return false, nil
}

// zeroSet holds the keys that can get an empty bucket. Only the first keys matter, because empty buckets differ only in
// their key.
type zeroSet struct {
	agg   dsl.TermsAgg
	spare int // see tuning.spareBuckets
	keys  map[string]bool
	last  string // the last needed key, once there are enough
	key   []byte
}

func (z *zeroSet) add(p *aggPlan, term []byte, limits Limits) error {
	z.key = p.field.AppendTyped(z.key[:0], term)
	if z.keys[string(z.key)] || z.last != "" && z.compare(string(z.key), z.last) > 0 || !p.filter.takes(z.key) {
		return nil
	}
	z.keys[string(z.key)] = true
	if len(z.keys) > liveBuckets*limits.MaxBuckets {
		return tooManyBuckets(limits)
	}
	if z.bounded() && len(z.keys) > 2*z.agg.Size+z.spare {
		first := z.first()
		clear(z.keys)
		for _, key := range first {
			z.keys[key], z.last = true, key
		}
		limits.Memory.Sub(int64(z.agg.Size+z.spare) * bucketCost)
	}
	return limits.Memory.Add(bucketCost + int64(len(z.key))/8) // a long key is in the column's count, too
}

// bounded is false if empty buckets can come before others. Any key may then be the first one that is empty everywhere.
func (z *zeroSet) bounded() bool {
	first := z.agg.Order[0]
	return first.Path[0] == "_key" || first.Path[0] == "_count" && first.Desc
}

func (z *zeroSet) compare(a, b string) int {
	if slices.ContainsFunc(z.agg.Order, func(o dsl.BucketOrder) bool { return o.Path[0] == "_key" && o.Desc }) {
		a, b = b, a
	}
	return compareTermKeys(a, b)
}

func (z *zeroSet) first() []string {
	keys := sortedKeys(z.keys)
	slices.SortFunc(keys, z.compare)
	if z.bounded() {
		keys = keys[:min(len(keys), z.agg.Size)]
	}
	return keys
}

// mergeZeros returns the first keys of both lists.
func mergeZeros(a dsl.TermsAgg, ours, theirs []string) []string {
	z := zeroSet{agg: a, keys: map[string]bool{}}
	for _, key := range slices.Concat(ours, theirs) {
		z.keys[key] = true
	}
	return z.first()
}

// termKeys are the keys of a terms aggregation.
type termKeys struct {
	fieldValues
	field      mapping.Field
	filter     termFilter
	candidates candidateSet
}

func (k termKeys) keys(doc uint64, to *keyList) error {
	terms, err := k.terms(doc)
	for _, term := range terms {
		if len(terms) == 1 || !k.isQuotedTwin(term, terms) {
			to.add(k.field, term)
		}
	}
	if k.filter.set() {
		to.keys = slices.DeleteFunc(to.keys, func(key []byte) bool { return !k.filter.takes(key) })
	}
	if k.candidates != nil {
		all := len(to.keys)
		to.keys = slices.DeleteFunc(to.keys, func(key []byte) bool { return !k.candidates.has(key) })
		to.others = int64(all - len(to.keys))
	}
	return err
}

// isQuotedTwin reports whether term is "7", and the terms of its document also have 7. Their buckets will be joined.
func (k termKeys) isQuotedTwin(term []byte, terms [][]byte) bool {
	scalar, ok := k.field.Unquoted(term)
	if !ok || k.field.Kind != mapping.Dynamic {
		return false
	}
	_, found := slices.BinarySearchFunc(terms, scalar, bytes.Compare)
	return found
}
