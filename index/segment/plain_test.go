package segment_test

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/index/exec/brute"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/segment/writer"
	"github.com/chronik-stream/chronik/internal/testkit/indextest"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// plainDoc is a document in the form that needs no decoding.
type plainDoc struct {
	id        int64
	terms     map[string][]string // by field; those of a column are sorted and distinct
	template  bool                // the words of msg are stored as a template
	variables int                 // how many of those, at the end, are variables instead
	deleted   bool
}

var (
	columnNames = []string{"pod", "node", "constant", "time", "long time", "rare", "tags", "id", "line"}
	textNames   = []string{"msg", segment.ValueField}
)

// plainIndex is a Snapshot and its documents, by their numbers.
type plainIndex struct {
	*segment.Snapshot
	*rand.Rand
	docs []*plainDoc
}

// eachIndex runs a test on generated indexes. The name of a subtest is the CHRONIK_SEED with which it comes first.
func eachIndex(t *testing.T, test func(*testing.T, *plainIndex)) {
	first, seeds := testutil.Seed(t), uint64(6)
	if testutil.Full() {
		seeds = 120
	}
	for seed := first; seed != first+seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			x := &plainIndex{Rand: rand.New(rand.NewPCG(seed, 0))}
			docs := 600 + x.IntN(3000)
			if seed%6 == 0 {
				docs += segment.ZoneDocs
			}
			x.store(t, x.generate(docs), seed%3)
			test(t, x)
			testutil.Must(t, x.Close())
		})
	}
}

// generate makes documents whose values come in runs. Between them they have every form of a column, a dictionary and a list.
func (x *plainIndex) generate(n int) (docs []*plainDoc) {
	runs := func(choices int) []int { return brute.Runs(x.Rand, n, choices, min(n/2, 3000)) }
	pod, rare, tags, message, form, gap := runs(60), runs(20), runs(9), runs(40), runs(3), runs(6)
	starts := []string{"", "GET /api/v1/products/", strings.Repeat("long ", 30)}
	ends := []string{"", " completed", strings.Repeat(" end", 10)}
	id := x.Int64N(1 << 40)
	for i := range n {
		id += 1 + int64(gap[i]/5*brute.Length(x.Rand, 1<<20))
		time := fmt.Sprintf("%08x", i/3+x.IntN(1+gap[i]))
		terms := map[string][]string{
			"pod": {fmt.Sprint("pod-", pod[i])}, "node": {fmt.Sprint("node-", pod[i]%7)}, "constant": {"prod"},
			"time": {time}, "long time": {"8000" + time}, "id": {fmt.Sprintf("%016x%016x", x.Uint64(), x.Uint64())},
			"tags": []string{fmt.Sprint("a", tags[i]), fmt.Sprint("b", pod[i])}[:tags[i]%3],
			"line": {fmt.Sprintf("%s%x%s", starts[form[i]], x.Uint64()>>x.IntN(64), ends[message[i]%3])},
		}
		if rare[i] < 3 {
			terms["rare"] = []string{fmt.Sprint(rare[i])}
		}
		words := slices.Repeat([]string{fmt.Sprint("w", message[i]%7)}, 1+message[i]/36<<(message[i]%4*2))
		terms["msg"] = append(words, "all", fmt.Sprint("m", message[i]))
		for range tags[i] * (form[i] / 2) {
			terms["msg"] = append(terms["msg"], fmt.Sprint("w", x.IntN(9)))
		}
		terms[segment.ValueField] = append(slices.Clone(terms["msg"]), fmt.Sprint("w", pod[i]), fmt.Sprint("n", i))
		docs = append(docs, &plainDoc{id: id, terms: terms, template: form[i] > 0, variables: tags[i] * (form[i] / 2)})
	}
	return docs
}

// store writes docs in batches of random sizes. Then it merges some (stage 0) or all (1), and reads the result as if it were in
// tiered storage (2).
func (x *plainIndex) store(t *testing.T, docs []*plainDoc, stage uint64) {
	parts := brute.Split(x.Rand, docs, len(docs)/2)
	var segments []*segment.Segment
	for _, part := range parts {
		segments = append(segments, persisted(t, indextest.Segment(t, func(b *writer.Batch) { addDocs(b, part) })))
	}
	for len(parts) > 1 && (stage > 0 || len(parts) > 4) {
		into, from := x.IntN(len(parts)-1), len(parts)-1
		segments[into] = indextest.Merge(t, []*segment.Segment{segments[into], segments[from]}, nil)
		parts[into] = slices.SortedFunc(slices.Values(slices.Concat(parts[into], parts[from])), func(a, b *plainDoc) int { return cmp.Compare(a.id, b.id) })
		segments, parts = segments[:from], parts[:from]
	}
	x.Snapshot, x.docs = segment.NewSnapshot(), slices.Concat(parts...)
	var replaced []segment.Bits
	for i, s := range segments {
		testutil.Must(t, x.Add(s, x.deleteSome(s, parts[i])))
		replaced = append(replaced, x.deleteSome(s, parts[i]))
	}
	x.Snapshot = x.Without(replaced)
	if stage == 2 {
		x.Snapshot = tiered(t, x.Snapshot)
	}
}

func addDocs(b *writer.Batch, docs []*plainDoc) {
	column := func(name string, flags segment.Flags) *writer.Column { return b.Column(new(writer.Ref), name, flags) }
	templates := map[string]bool{}
	for _, d := range docs {
		b.Begin(d.id)
		for _, name := range columnNames {
			for _, term := range d.terms[name] {
				column(name, segment.HasValues).AddString(term)
			}
		}
		words, value := d.terms["msg"], column(segment.ValueField, segment.HasLengths)
		value.Lengthen(uint32(len(words)))
		for _, word := range d.terms[segment.ValueField][len(words):] {
			value.AddString(word)
		}
		msg := column("msg", segment.HasLengths|segment.InValue)
		if !d.template {
			for _, word := range words {
				msg.AddString(word)
			}
			continue
		}
		msg.Lengthen(uint32(len(words)))
		words, variables := words[:len(words)-d.variables], words[len(words)-d.variables:]
		for i, word := range variables {
			at, flags := min(i, segment.VariableColumns-1), segment.HasValues|segment.InValue
			if at == segment.VariableColumns-1 {
				flags |= segment.Ordered
			}
			column(segment.VariablesOf("msg", at), flags).AddString(word)
		}
		name, flags, partWords := "msg", segment.HasValues, len(words)
		if d.variables > 0 {
			partWords = 2
		}
		for part := range slices.Chunk(words, partWords) {
			text, all := strings.Join(part, " "), column(segment.TemplatesOf(name), flags)
			all.AddString(text)
			for i := 0; i < len(part) && !templates[name+text]; i++ {
				column(segment.WordsOf(name), segment.InValue).AddToTemplate([]byte(part[i]), all.Intern([]byte(text)))
			}
			templates[name+text], name, flags = true, segment.MoreOf("msg"), segment.Ordered
		}
	}
}

func persisted(t *testing.T, m *segment.Memory) *segment.Segment {
	path := filepath.Join(t.TempDir(), "segment")
	testutil.Must(t, m.Persist(path))
	file, err := segment.OpenFile(path)
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, file.Close()) })
	return file.Segment
}

// deleteSome deletes runs of the documents of a segment, or none.
func (x *plainIndex) deleteSome(s *segment.Segment, docs []*plainDoc) segment.Bits {
	if x.IntN(3) > 0 {
		return nil
	}
	deleted := s.NewBits()
	for doc, fate := range brute.Runs(x.Rand, len(docs), 6, 1+len(docs)/5) {
		if fate == 0 || doc == 0 {
			deleted.Add(uint32(doc))
			docs[doc].deleted = true
		}
	}
	return deleted
}

// tiered returns a snapshot that has garbage wherever it has not asked for the bytes of s.
func tiered(t *testing.T, s *segment.Snapshot) *segment.Snapshot {
	outline, whole, err := s.Outline(500)
	testutil.Must(t, err)
	data := append(bytes.Repeat([]byte{0xa5}, len(whole)-len(outline.Tail)), outline.Tail...)
	sparse, err := segment.OpenSparse(data, &outline)
	testutil.Must(t, err)
	s, err = sparse.Snapshot(func(from, end int) error {
		copy(data[from:end], whole[from:end])
		return nil
	}, nil)
	testutil.Must(t, err)
	return s
}

// term returns a term that the field has, or one next to it.
func (x *plainIndex) term(field string) string {
	terms := x.docs[x.IntN(len(x.docs))].terms[field]
	if len(terms) == 0 {
		return "1"
	}
	return terms[x.IntN(len(terms))] + "0"[:x.IntN(10)/9]
}

// matching returns the documents that are not deleted and have a wanted term, and how often each has one.
func (x *plainIndex) matching(field string, wanted func(string) bool) (docs []uint32, freqs map[uint32]uint32) {
	freqs = map[uint32]uint32{}
	for doc, d := range x.docs {
		for _, term := range d.terms[field] {
			if !d.deleted && wanted(term) {
				docs = append(docs, uint32(doc))
				freqs[uint32(doc)]++
			}
		}
	}
	return slices.Compact(docs), freqs
}

// some returns ascending documents from a given one on that are not deleted. They may be adjacent or far apart.
func (x *plainIndex) some(from uint32) (docs []uint32) {
	most, step := brute.Length(x.Rand, segment.ManyDocs), brute.Length(x.Rand, 300)
	for doc := int(from); doc < len(x.docs) && len(docs) < most; doc += 1 + x.IntN(step) {
		if !x.docs[doc].deleted {
			docs = append(docs, uint32(doc))
		}
	}
	return docs
}
