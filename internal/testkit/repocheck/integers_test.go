package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
)

// TestProtocolTakesNoBareIntegersSideBySide rejects adjacent parameters of the same plain integer type in
// partition/core. Nearly every call there takes offsets, epochs and ids, and swapped arguments would still compile. Give
// one of them its own type, or make both named fields.
func TestProtocolTakesNoBareIntegersSideBySide(t *testing.T) {
	functions := 0
	eachGoFile(t, func(path string) {
		if filepath.ToSlash(filepath.Dir(path)) != "partition/core" || strings.HasSuffix(path, "_test.go") {
			return
		}
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, filepath.Join(repoRoot, path), nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if f, is := n.(*ast.FuncType); is {
				functions++
				if bareSideBySide(f.Params) {
					t.Errorf("%s: two plain integers beside each other", fset.Position(f.Pos()))
				}
			}
			return true
		})
	})
	if functions == 0 {
		t.Error("partition/core has no functions")
	}
}

func bareSideBySide(list *ast.FieldList) bool {
	before := false
	for _, field := range list.List {
		name, is := field.Type.(*ast.Ident)
		bare := is && strings.HasPrefix(strings.TrimPrefix(name.Name, "u"), "int")
		if bare && (before || len(field.Names) > 1) {
			return true
		}
		before = bare
	}
	return false
}
