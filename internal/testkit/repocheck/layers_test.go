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

// A component is a directory with everything below it that is not a component of its own.
type component struct {
	layer   int
	imports string // the components that its non-test code may import, besides the utilities
}

// utilities may be imported by every component of the broker's module.
var utilities = []string{"internal", "internal/limits", "internal/security"}

// top is the layer of programs.
const top = 7

// components is the whole import policy. A new edge is a design decision: the commit says why.
var components = map[string]component{
	"internal":                {0, ""},
	"internal/limits":         {0, ""},
	"internal/security":       {0, ""},
	"internal/storage/epochs": {0, ""},
	"docs":                    {0, ""},

	"wire/record":                {1, ""},
	"wire":                       {1, "wire/record"},
	"internal/storage/batches":   {1, "wire/record"},
	"partition/log":              {1, "wire/record internal/storage/batches"},
	"internal/storage/objstore":  {1, ""},
	"internal/storage/logread":   {1, "partition/log wire/record internal/storage/batches internal/storage/objstore"},
	"internal/schemas/schemaid":  {1, ""},
	"internal/schemas/serde":     {1, "internal/schemas/schemaid"},
	"internal/schemas/confluent": {1, "internal/schemas/schemaid internal/schemas/serde"},

	"partition/core": {2, ""},
	"partition":      {2, "partition/core partition/log wire/record internal/storage/batches internal/storage/epochs"},
	"raftmeta":       {2, "internal/storage/epochs"},
	"auth":           {2, ""},

	"internal/placement":     {3, "raftmeta"},
	"internal/fanout":        {3, "raftmeta"},
	"cluster":                {3, "raftmeta wire internal/placement internal/fanout"},
	"settings":               {3, "raftmeta"},
	"quota":                  {3, "raftmeta"},
	"rights":                 {3, "auth settings raftmeta"},
	"internal/storage/state": {3, "raftmeta"},
	"internal/storage/owner": {3, "raftmeta internal/storage/objstore internal/storage/state"},
	"internal/storage/tier":  {3, "internal/storage/logread internal/storage/owner internal/storage/state partition partition/log raftmeta wire/record internal/storage/batches internal/storage/epochs internal/storage/objstore"},

	"hosting":         {4, "internal/lag internal/placement internal/storage/logread settings cluster partition partition/core partition/log raftmeta internal/storage/state internal/storage/tier internal/storage/batches wire/record"},
	"internal/survey": {4, "hosting partition raftmeta internal/fanout internal/lag"},
	"groups":          {4, "raftmeta"},
	"txn":             {4, "hosting cluster partition partition/log raftmeta wire/record"},
	"index/internal":  {4, ""},
	"index/inverted":  {4, ""},
	"index/invert":    {4, "index/inverted"},
	"index/schema":    {4, "index/invert index/inverted"},
	"index/chunk":     {4, "index/invert index/inverted index/schema internal/schemas/schemaid"},
	"index/dsl":       {4, "index/internal"},
	"index/exec":      {4, "index/dsl index/inverted index/schema index/internal"},
	"index/follow": {4, `internal/storage/logread index/chunk index/schema internal/storage/batches internal/storage/tier partition partition/log wire/record
		internal/schemas/schemaid internal/schemas/serde`},
	"index": {4, "index/chunk index/dsl index/exec index/follow index/schema"},

	"admin":                {5, "rights index/schema settings raftmeta internal/placement"},
	"authn":                {5, "auth rights raftmeta"},
	"internal/lag":         {3, "raftmeta"},
	"internal/savedsearch": {5, "auth rights raftmeta index index/dsl index/schema internal/fanout"},
	"keys":                 {5, "auth rights httpapi/search index index/dsl raftmeta"},
	"tenants":              {5, "httpapi hosting groups cluster raftmeta internal/fanout"},
	"internal/schemas": {5, `raftmeta wire/record
		internal/schemas/schemaid internal/schemas/serde internal/schemas/confluent`},
	"internal/storage/backup": {5, `internal/storage/logread internal/storage/tier internal/storage/objstore internal/storage/batches
		internal/storage/owner internal/storage/state admin hosting settings cluster partition partition/log raftmeta wire/record internal/fanout`},
	"internal/mirror": {5, "internal/schemas/schemaid internal/storage/logread admin hosting groups settings cluster partition partition/log raftmeta wire/record internal/fanout internal/storage/batches internal/storage/state"},
	"internal/share":  {5, "internal/fanout internal/storage/logread hosting settings partition partition/log raftmeta wire/record internal/storage/batches internal/storage/epochs internal/storage/tier internal/schemas/schemaid"},
	"kafkaapi": {5, `internal/share internal/schemas internal/storage/batches internal/storage/tier admin authn auth rights quota hosting groups txn settings cluster
		partition partition/core partition/log raftmeta wire wire/record internal/lag internal/fanout internal/survey`},
	"searching": {5, `internal/storage/tier internal/schemas/serde auth rights hosting httpapi httpapi/search
		index index/dsl index/exec index/follow index/schema settings raftmeta internal/schemas/schemaid internal/savedsearch`},
	"httpapi":         {5, ""},
	"internal/health": {5, "httpapi"},
	"httpapi/status":  {5, "internal/storage/state internal/health internal/placement partition/log httpapi hosting groups txn cluster raftmeta internal/lag internal/fanout"},
	"httpapi/search":  {5, "httpapi index index/chunk index/dsl index/exec index/follow index/schema internal/savedsearch"},
	"httpapi/ingest":  {5, "admin auth rights httpapi index/dsl index/schema settings raftmeta wire/record"},
	"httpapi/registry": {5, `auth rights httpapi settings raftmeta
		internal/schemas internal/schemas/schemaid internal/schemas/serde internal/schemas/confluent`},
	"httpapi/console": {5, `internal/lag auth authn rights httpapi httpapi/search hosting cluster settings raftmeta wire/record docs
		internal/mirror internal/schemas/schemaid internal/schemas/serde internal/fanout internal/survey`},
	"internal/httpport": {5, `auth authn rights settings raftmeta internal/mirror internal/storage/backup internal/schemas/confluent
		httpapi httpapi/console httpapi/ingest httpapi/registry httpapi/search`},

	"broker": {6, `authn auth rights quota kafkaapi keys searching tenants hosting groups txn settings cluster partition/log raftmeta wire
		httpapi httpapi/console httpapi/ingest httpapi/registry httpapi/status internal/httpport internal/placement
		internal/mirror internal/schemas internal/schemas/schemaid internal/fanout internal/survey
		internal/storage/tier internal/storage/backup internal/storage/objstore internal/storage/owner admin`},

	"cmd": {top, `httpapi internal/health auth broker internal/lag internal/mirror internal/placement partition/log wire/record internal/storage/backup internal/storage/objstore
		internal/schemas/schemaid internal/schemas/serde internal/schemas/confluent`},
	"internal/testkit":    {top, "internal/storage/objstore"},
	"partition/sim":       {top, "partition/core raftmeta"},
	"txn/sim":             {top, "txn partition partition/core partition/log raftmeta wire/record"},
	"integration":         {top, "internal/testkit"},
	"bench":               {top, "integration internal/testkit"},
	"bench/search/engine": {top, "index/chunk index/dsl index/exec index/schema integration"},
	"examples":            {top, ""},
	"deploy":              {top, ""}, // the operator uses only the Kafka and HTTP APIs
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

// componentOf returns the innermost component that holds the package directory dir, or "".
func componentOf(dir string) string {
	for ; dir != "."; dir = filepath.Dir(dir) {
		if _, ok := components[dir]; ok {
			return dir
		}
	}
	return ""
}

func TestImportsOnlyGoDown(t *testing.T) {
	for name, c := range components {
		for to := range strings.FieldsSeq(c.imports) {
			if target, ok := components[to]; !ok || target.layer > c.layer {
				t.Errorf("%s (layer %d) lists %s, which is not a component of that layer or a lower one", name, c.layer, to)
			}
		}
	}
	eachGoFile(t, func(path string) {
		if strings.HasSuffix(path, "_test.go") {
			return // a test may build its fixtures from higher layers
		}
		from := componentOf(filepath.Dir(path))
		if from == "" {
			t.Errorf("%s is in no component: add its directory to the table", path)
			return
		}
		allowed := append(strings.Fields(components[from].imports), from)
		if from != "deploy" {
			allowed = append(allowed, utilities...)
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(repoRoot, path), nil, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		for _, spec := range file.Imports {
			imported, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module)
			if to := componentOf(imported); ours && !slices.Contains(allowed, to) {
				t.Errorf("%s imports %s, but %s may not import %q", path, imported, from, to)
			}
		}
	})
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
