package mapping

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/config"
)

// A mapping such as the Elastic Common Schema declares thousands of fields, of which a topic uses a few dozen. A field in
// search.fields takes memory in the index of every partition, so such a mapping is in search.mapping instead. All topics
// share one table of it, and a chunk learns a declared field when it first sees a value, as it learns any other path. It
// then indexes the values with the declared type. A declared text is indexed as a Dynamic field, which has the words of its
// strings, and their whole values for PATH.keyword. So a smaller mapping has its texts with that subfield here too. The table also
// lists PATH.text for each keyword that has it, which only field patterns need to know.

// mappedMark is the Analyzer of a learned field that was indexed with its declared type.
const mappedMark = "mapped"

// declarations is an immutable, parsed search.mapping.
type declarations struct {
	hash    string
	kinds   map[string]Kind
	numbers map[string]Numbers // of the fields that have any
	err     error
}

var declarationTables internTable[declarations]

func declarationsOf(packed string) *declarations {
	sum := sha256.Sum256([]byte(packed))
	hash := hex.EncodeToString(sum[:12])
	return declarationTables.get(hash, func() *declarations {
		d := &declarations{hash: hash, kinds: map[string]Kind{}, numbers: map[string]Numbers{}}
		d.err = d.parse(packed)
		return d
	})
}

func (d *declarations) parse(packed string) error {
	text, err := config.UnpackMapping(packed)
	if err != nil {
		return err
	}
	for entry := range strings.SplitSeq(text, ",") {
		f, err := parseField(entry)
		switch {
		case err != nil:
			return err
		case isReserved(f.Path) || f.Path == eventTimePath || strings.Contains(entry, "(") && f.Numbers == Numbers{}:
			return fmt.Errorf("field %q belongs in %s", f.Path, KeyFields)
		case f.Numbers != Numbers{}:
			d.numbers[f.Path] = f.Numbers
		}
		d.kinds[f.Path] = f.Kind
	}
	return nil
}

// kind returns the declared type of a path, or 0. d may be nil.
func (d *declarations) kind(path string) Kind {
	if d == nil {
		return 0
	}
	return d.kinds[path]
}

// declared returns the field of a path that is indexed with its declared type.
func (c Config) declared(path string) (Field, bool) {
	kind := c.declarations.kind(path)
	if kind == 0 || kind == Text || !c.hasFields() {
		return Field{}, false
	}
	return Field{Path: path, Kind: kind, Numbers: c.declarations.numbers[path], View: declaredView}, true
}

// Declared returns the field that searches read for a learned field with a declared type, or for that field itself.
func (f Field) Declared() (_ Field, ok bool) {
	return Field{Path: f.Path, Kind: f.Kind, Numbers: f.Numbers, View: declaredView}, f.View == declaredView || f.Analyzer == mappedMark
}

// ResolveText is like Resolve, but returns a Text instead of a Dynamic field if all values of the name are texts: search.mapping
// declares it so, or it is PATH.text. Only an Extractor can read that Text.
func (m *Mapping) ResolveText(name string) (Field, bool) {
	f, ok := m.Resolve(name)
	if _, isSubfield := m.wordsOf(m.Unaliased(name)); f.Words() && (isSubfield || m.config.declarations.kind(f.Path) == Text) {
		f = Field{Path: f.Path, Kind: Text, Analyzer: DefaultAnalyzer, View: declaredView}
	}
	return f, ok
}

// DeclaredTexts returns the texts of a small search.mapping as they are listed once a record has them. A large one declares far more
// fields than a topic uses, so it has none.
func (m *Mapping) DeclaredTexts() (texts []Field) {
	const small = 500
	d := m.config.declarations
	if d == nil || len(d.kinds) > small {
		return nil
	}
	for path, kind := range d.kinds {
		if _, isSubfield := m.wordsOf(path); kind == Text && !isSubfield {
			f, _ := m.Summary(Field{Path: path, Kind: Dynamic})
			texts = append(texts, f)
		}
	}
	return texts
}

// asLearned is how a chunk lists a declared field.
func (f Field) asLearned() Field {
	return Field{Path: f.Path, Kind: f.Kind, Numbers: f.Numbers, Analyzer: mappedMark}
}

// learnsAlike reports whether c would index a field as the chunk did that has learned it.
func (c Config) learnsAlike(learned Field) bool {
	if f, ok := c.declared(learned.Path); ok {
		return learned == f.asLearned()
	}
	return learned.Analyzer != mappedMark
}
