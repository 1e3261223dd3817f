package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"testing"
)

// TestHeadersHaveNoSideEffects allows only declarations before the condition of an if or a switch, because a reader
// overlooks a call or an assignment there. An else-if is exempt: it has no line before it to move the statement to.
func TestHeadersHaveNoSideEffects(t *testing.T) {
	eachGoFile(t, func(path string) {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, filepath.Join(repoRoot, path), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		isElse := map[ast.Node]bool{}
		ast.Inspect(file, func(n ast.Node) bool {
			var header ast.Stmt
			switch n := n.(type) {
			case *ast.IfStmt:
				header, isElse[n.Else] = n.Init, true
			case *ast.SwitchStmt:
				header = n.Init
			case *ast.TypeSwitchStmt:
				header = n.Init
			}
			assignment, _ := header.(*ast.AssignStmt)
			if header != nil && !isElse[n] && (assignment == nil || assignment.Tok != token.DEFINE) {
				t.Errorf("%s:%d: put the statement in the header on its own line", path, files.Position(n.Pos()).Line)
			}
			return true
		})
	})
}
