package exec

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec/brute"
)

// clauses has one query of each kind. Each except MatchNone matches some of logLines, and not all of them unless it
// must.
var clauses = []dsl.Query{
	dsl.MatchAll{},
	dsl.MatchNone{},
	dsl.Term{Field: "level", Value: brute.Str("warn")},
	dsl.Terms{Field: "level", Values: []dsl.Value{brute.Str("warn"), brute.Str("info")}},
	dsl.Range{Field: "n", GTE: brute.Num(40)},
	dsl.Prefix{Field: "level", Value: "wa"},
	dsl.Wildcard{Field: "level", Pattern: "w?rn"},
	dsl.Regexp{Field: "level", Pattern: "w.*"},
	dsl.Fuzzy{Field: "level", Value: "wran", Fuzziness: dsl.Fuzziness{Auto: true}},
	dsl.Exists{Field: "level"},
	dsl.IDs{Values: []string{"0-3"}},
	dsl.Match{Field: "msg", Text: "14"},
	dsl.MatchPhrase{Field: "msg", Text: "took 14"},
	dsl.MatchPhrasePrefix{Field: "msg", Text: "took 1"},
	dsl.Bool{Must: []dsl.Query{dsl.Term{Field: "level", Value: brute.Str("warn")}}},
	dsl.DisMax{Queries: []dsl.Query{dsl.Term{Field: "level", Value: brute.Str("warn")}}},
	dsl.ConstantScore{Query: dsl.Term{Field: "level", Value: brute.Str("warn")}},
	dsl.Boosted{Query: dsl.Term{Field: "level", Value: brute.Str("warn")}, Boost: 2},
	dsl.Lenient{Query: dsl.Term{Field: "level", Value: brute.Str("warn")}},
	dsl.Named{Query: dsl.Term{Field: "level", Value: brute.Str("warn")}, Name: "level", Pattern: "level:warn"},
}

// TestEveryClauseMatches fails if a type is added to package dsl but not handled at every stage of query execution.
func TestEveryClauseMatches(t *testing.T) {
	known := map[string]bool{}
	for _, q := range clauses {
		kind := reflect.TypeOf(q)
		known[kind.Name()] = true
		_, leaf := q.(dsl.Leaf)
		if _, field := kind.FieldByName("Field"); field != leaf {
			t.Errorf("%s: with a Field it is a dsl.Leaf, and only then", kind)
		}
	}
	for _, name := range clauseTypes(t) {
		if !known[name] {
			t.Errorf("dsl.%s is missing in clauses", name)
		}
	}

	m := testMapping(t, brute.Fields)
	chunks, records := logChunks(t, m, 1, 30)
	model := &brute.Model{Indexed: records}
	for _, q := range clauses {
		checkClause(t, model, chunks[0], q, q)
		checkClause(t, model, chunks[0], dsl.Lenient{Query: q}, q)
		switch q.(type) {
		case dsl.Term, dsl.Terms: // take no patterns
			continue
		case dsl.Leaf:
			pattern := reflect.New(reflect.TypeOf(q)).Elem()
			pattern.Set(reflect.ValueOf(q))
			pattern.FieldByName("Field").SetString(q.(dsl.Leaf).FieldName() + "*")
			checkClause(t, model, chunks[0], pattern.Interface().(dsl.Query), q)
		}
	}
}

// checkClause compares the results of q from the index and the records with the model's results for same.
func checkClause(t *testing.T, model *brute.Model, c *Chunk, q, same dsl.Query) {
	t.Helper()
	s := parse(t, `{"size":100}`)
	s.Query = q
	plan, found := search(t, s, testMapping(t, brute.Fields), c)
	hits := map[int64]bool{}
	for _, h := range found.Hits {
		hits[h.Offset] = true
	}
	matches := 0
	for _, r := range model.Indexed {
		want, _ := model.Match(same, r)
		if want {
			matches++
		}
		if verified := recordMatches(plan, r); verified != want || hits[r.Offset] != want {
			t.Errorf("%T%+v of record %d: %t; the index says %t, the record %t", q, q, r.Offset, want, hits[r.Offset], verified)
		}
	}
	if _, none := same.(dsl.MatchNone); (matches == 0) != none {
		t.Errorf("%T%+v matches %d records", q, q, matches)
	}
}

// clauseTypes lists the query types in the source of package dsl.
func clauseTypes(t *testing.T) (names []string) {
	t.Helper()
	files, err := filepath.Glob("../dsl/*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		source, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range source.Decls {
			if f, is := d.(*ast.FuncDecl); is && f.Name.Name == "isQuery" {
				names = append(names, f.Recv.List[0].Type.(*ast.Ident).Name)
			}
		}
	}
	if len(names) == 0 {
		t.Fatal("package dsl has no queries")
	}
	return names
}
