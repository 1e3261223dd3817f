package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/chronik-stream/chronik/"

const repoRoot = "../../.."

// layers is the whole import policy: code imports only its own layer and those before it. CONTRIBUTING.md lists the product's layers.
var layers = []string{
	"docs", "internal/base", "wire", "raftmeta", "cluster", "partition", "groups", "index", "internal/security", "internal/service",
	"internal/api", "broker", "cmd", "internal/testkit", "integration", "bench", "examples", "deploy",
}

// TestNothingTakesTheWholeBroker: no function takes a *Broker, and no struct keeps one. A part can use only what its
// constructor names.
func TestNothingTakesTheWholeBroker(t *testing.T) {
	eachGoFile(t, func(path string) {
		if strings.HasSuffix(path, "_test.go") || filepath.Dir(path) != "broker" {
			return // elsewhere TestImportsOnlyGoDown keeps it out
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(repoRoot, path), nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		wholes := func(what string, fields *ast.FieldList) {
			for _, f := range fields.List {
				if star, ok := f.Type.(*ast.StarExpr); ok {
					if name, ok := star.X.(*ast.Ident); ok && name.Name == "Broker" {
						t.Errorf("%s: %s takes the whole broker: hand it what it needs", path, what)
					}
				}
			}
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				wholes(n.Name.Name, n.Type.Params)
			case *ast.TypeSpec:
				if s, ok := n.Type.(*ast.StructType); ok {
					wholes(n.Name.Name, s.Fields)
				}
			}
			return true
		})
	})
}

// layerOf returns the index of the layer that holds a file or package, or -1.
func layerOf(path string) int {
	return slices.IndexFunc(layers, func(layer string) bool { return strings.HasPrefix(path+"/", layer+"/") })
}

func TestImportsOnlyGoDown(t *testing.T) {
	eachGoFile(t, func(path string) {
		if layerOf(path) < 0 {
			t.Errorf("%s is in no layer", path)
		}
		if strings.HasSuffix(path, "_test.go") {
			return // a test may build its fixtures from higher layers
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(repoRoot, path), nil, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		for _, spec := range file.Imports {
			imported, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module)
			if ours && layerOf(imported) > layerOf(path) {
				t.Errorf("%s imports %s, which is in a higher layer", path, imported)
			}
		}
	})
}

// searchParts lists what the parts of package index must not import, although they are in one layer.
var searchParts = map[string][]string{
	"index":         {"index/shard"},
	"index/shard":   {"index"},
	"index/message": {"index", "index/shard"},
	"index/pattern": {"index", "index/shard", "index/message", "index/exec"},
	"index/stats":   {"index", "index/shard", "index/message", "index/exec"},
}

// The coordinator and the shard side of a search share only the messages between them. Imports through other packages count too.
func TestPartsOfSearchStayApart(t *testing.T) {
	imports := map[string][]string{}
	eachGoFile(t, func(path string) {
		if !strings.HasPrefix(path, "index/") || strings.HasSuffix(path, "_test.go") {
			return
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(repoRoot, path), nil, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		for _, spec := range file.Imports {
			if imported, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module); ours {
				imports[filepath.Dir(path)] = append(imports[filepath.Dir(path)], imported)
			}
		}
	})
	for part, forbidden := range searchParts {
		if imports[part] == nil {
			t.Errorf("package %s does not exist", part)
		}
		reached := []string{part}
		for i := 0; i < len(reached); i++ {
			for _, imported := range imports[reached[i]] {
				if slices.Contains(forbidden, imported) {
					t.Errorf("%s depends on %s, which %s imports", part, imported, reached[i])
				}
				if !slices.Contains(reached, imported) {
					reached = append(reached, imported)
				}
			}
		}
	}
}

func TestEveryPackageSaysWhatItIsFor(t *testing.T) {
	documented := map[string]bool{}
	eachGoFile(t, func(path string) {
		if strings.HasSuffix(path, "_test.go") {
			if dir := filepath.Dir(path); !documented[dir] {
				documented[dir] = false // a folder of tests alone counts too
			}
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(repoRoot, path), nil, parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		dir := filepath.Dir(path)
		documented[dir] = documented[dir] || len(file.Doc.Text()) > 40
	})
	for dir, ok := range documented {
		if !ok {
			t.Errorf("package %s has no package comment worth the name", dir)
		}
	}
}

// eachGoFile calls visit with the path, relative to repoRoot, of every Go file of the module.
func eachGoFile(t *testing.T, visit func(path string)) {
	t.Helper()
	found := 0
	err := filepath.WalkDir(repoRoot, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := entry.Name()
		if entry.IsDir() && path != repoRoot && (strings.HasPrefix(name, ".") || name == "node_modules" || name == "testdata") {
			return filepath.SkipDir
		}
		if entry.Type().IsRegular() && strings.HasSuffix(name, ".go") {
			rel, err := filepath.Rel(repoRoot, path)
			if err != nil {
				return err
			}
			found++
			visit(rel)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if found == 0 {
		wd, _ := os.Getwd()
		t.Fatalf("no Go files found from %s: the test looks at the wrong place", wd)
	}
}
