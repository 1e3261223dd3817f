package house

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

// floors is the whole import policy: what the non-test code of a room may import of this module, each
// room standing for its folder and everything below it that is not a room of its own. A new edge is a
// design decision: the commit says why.
var floors = map[string][]string{
	"internal":       {"internal"},
	"wire/record":    {"internal"},
	"wire":           {"wire/record", "internal"},
	"partition/log":  {"wire/record", "internal"},
	"partition/core": {"internal"},
	"partition":      {"partition/core", "partition/log", "wire/record", "internal"},
	"partition/sim":  {"partition/core", "raftmeta", "internal"},
	"raftmeta":       {"internal"},
	"auth":           {"internal"},
	"cluster":        {"raftmeta", "wire", "internal"},
	"groups":         {"raftmeta", "internal"},
	"index":          {"index/chunk", "index/dsl", "index/exec", "index/follow", "index/schema", "internal"},
	"index/follow":   {"index/chunk", "index/schema", "internal/tier", "partition", "partition/log", "wire/record", "internal"},
	"settings":       {"raftmeta", "internal"},
	"quota":          {"raftmeta", "internal"},
	"rights":         {"auth", "settings", "raftmeta", "internal"},
	"hosting":        {"settings", "cluster", "partition", "partition/core", "partition/log", "raftmeta", "internal"},
	"txn":            {"hosting", "cluster", "partition", "partition/log", "raftmeta", "wire/record", "internal"},
	"txn/sim":        {"txn", "partition", "partition/core", "partition/log", "raftmeta", "wire/record", "internal"},
	"internal/tier":  {"partition", "partition/log", "raftmeta", "wire/record", "internal"},
	"internal/backup": {
		"internal/tier", "hosting", "settings", "cluster", "partition", "partition/log", "raftmeta", "wire/record", "internal",
	},
	"internal/schemas": {"raftmeta", "wire/record", "internal"},
	"httpapi/registry": {"auth", "rights", "httpapi", "internal/schemas", "settings", "raftmeta", "internal"},

	"admin": {"rights", "index/schema", "settings", "raftmeta", "internal"},
	"authn": {"auth", "rights", "raftmeta", "internal"},
	"kafkaapi": {
		"internal/schemas", "internal/tier",
		"admin", "authn", "auth", "rights", "quota", "hosting", "groups", "txn", "settings", "cluster", "partition", "partition/core", "partition/log", "raftmeta", "wire", "wire/record", "internal",
	},
	"keys":    {"auth", "rights", "httpapi/search", "index", "index/dsl", "raftmeta", "internal"},
	"tenants": {"httpapi", "hosting", "groups", "cluster", "raftmeta", "internal"},
	"searching": {
		"internal/tier", "auth", "rights", "hosting", "httpapi", "httpapi/search", "index", "index/dsl", "index/exec", "index/follow", "index/schema", "settings", "raftmeta", "internal",
	},
	"httpapi/status": {"httpapi", "hosting", "groups", "txn", "cluster", "raftmeta", "internal"},
	"broker": {
		"internal/schemas", "internal/tier", "httpapi/registry",
		"authn", "auth", "rights", "quota", "kafkaapi", "keys", "searching", "tenants", "httpapi", "httpapi/console", "httpapi/ingest", "internal/backup", "httpapi/status", "hosting", "groups", "txn", "settings", "cluster", "partition/log", "raftmeta", "wire", "internal",
	},
	"httpapi/ingest": {"admin", "auth", "rights", "httpapi", "index/dsl", "settings", "raftmeta", "wire/record", "internal"},
	"httpapi/console": {
		"auth", "authn", "rights", "httpapi", "httpapi/search", "hosting", "cluster", "settings", "partition", "raftmeta", "wire/record", "docs", "internal",
	},
	"docs":           {},
	"httpapi":        {"internal"},
	"httpapi/search": {"httpapi", "index", "index/chunk", "index/dsl", "index/exec", "index/follow", "index/schema", "internal"},
	"index/invert":   {"index/inverted", "internal"},
	"index/schema":   {"index/invert", "index/inverted", "internal"},
	"index/chunk":    {"index/invert", "index/inverted", "index/schema", "internal"},
	"index/inverted": {"internal"},
	"index/exec":     {"index/dsl", "index/inverted", "index/schema", "internal"},
	"index/dsl":      {"internal"},
	"cmd":            {"auth", "broker", "internal/backup", "partition/log", "wire/record", "internal"},
	"examples":       {},
	"integration":    {"integration", "internal"},
	"deploy/observe": {},
	"bench":          {"bench", "integration", "internal"},

	"deploy/release":      {},
	"deploy/operator":     {}, // it uses only the Kafka and HTTP APIs
	"bench/search/engine": {"index/chunk", "index/dsl", "index/exec", "index/schema", "integration"},
}

// TestNobodyIsHandedTheWholeBroker: only package broker, which puts a node together, knows all of its parts. No function there or
// elsewhere takes the whole, and no other struct keeps it. What a part may touch is what its constructor names.
func TestNobodyIsHandedTheWholeBroker(t *testing.T) {
	root := filepath.Join("..", "..")
	eachGoFile(t, root, func(path string) {
		if strings.HasSuffix(path, "_test.go") || filepath.Dir(path) != "broker" {
			return // elsewhere TestImportsOnlyGoDown keeps it out
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, path), nil, 0)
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

// roomOf is the longest room that holds the package directory dir.
func roomOf(dir string) (string, bool) {
	best := ""
	for room := range floors {
		if (dir == room || strings.HasPrefix(dir, room+"/")) && len(room) > len(best) {
			best = room
		}
	}
	return best, best != ""
}

func TestImportsOnlyGoDown(t *testing.T) {
	root := filepath.Join("..", "..")
	eachGoFile(t, root, func(path string) {
		if strings.HasSuffix(path, "_test.go") {
			return // a test may build its world from the rooms above it
		}
		dir := filepath.ToSlash(filepath.Dir(path))
		room, ok := roomOf(dir)
		if !ok {
			t.Errorf("%s: %q is no room of the house: give it a floor", path, dir)
			return
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, path), nil, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		for _, spec := range file.Imports {
			imported, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module)
			if !ours {
				continue
			}
			to, ok := roomOf(imported)
			if !ok || (to != room && !slices.Contains(floors[room], to)) {
				t.Errorf("%s imports %s: %q may not know %q", path, imported, room, to)
			}
		}
	})
}

func TestEveryPackageSaysWhatItIsFor(t *testing.T) {
	root := filepath.Join("..", "..")
	documented := map[string]bool{}
	eachGoFile(t, root, func(path string) {
		if strings.HasSuffix(path, "_test.go") {
			if dir := filepath.Dir(path); !documented[dir] {
				documented[dir] = false // a folder of tests alone counts too
			}
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, path), nil, parser.PackageClauseOnly|parser.ParseComments)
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

// eachGoFile calls visit with the path, relative to root, of every Go file of the module.
func eachGoFile(t *testing.T, root string, visit func(path string)) {
	t.Helper()
	found := 0
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := entry.Name()
		if entry.IsDir() && path != root && (strings.HasPrefix(name, ".") || name == "node_modules" || name == "testdata") {
			return filepath.SkipDir
		}
		if entry.Type().IsRegular() && strings.HasSuffix(name, ".go") {
			rel, err := filepath.Rel(root, path)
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
