package repocheck

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestProgramTypeChecksForMacOS finds what would stop a build for macOS, in seconds instead of the minutes that compiling
// every dependency takes.
func TestProgramTypeChecksForMacOS(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	for _, arch := range []string{"arm64", "amd64"} {
		list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap", "./cmd/chronik")
		list.Dir, list.Stderr = repoRoot, t.Output()
		list.Env = append(os.Environ(), "GOOS=darwin", "GOARCH="+arch, "CGO_ENABLED=0")
		out, err := list.Output()
		if err != nil {
			t.Fatal(err)
		}
		checked := map[string]*types.Package{"unsafe": types.Unsafe}
		for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); { // dependencies come first
			p := listedPackage{checked: checked}
			if err := packages.Decode(&p); err != nil {
				t.Fatal(err)
			}
			if err := p.check(arch); err != nil {
				t.Fatalf("darwin/%s: %v", arch, err)
			}
		}
	}
}

// listedPackage is an entry of `go list`, and the importer of its dependencies.
type listedPackage struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	checked         map[string]*types.Package
}

func (p listedPackage) Import(path string) (*types.Package, error) {
	if vendored, ok := p.ImportMap[path]; ok {
		path = vendored
	}
	return p.checked[path], nil
}

func (p listedPackage) check(arch string) (err error) {
	if p.checked[p.ImportPath] != nil {
		return nil
	}
	positions, files := token.NewFileSet(), make([]*ast.File, len(p.GoFiles))
	for i, name := range p.GoFiles {
		files[i], err = parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
	}
	standard := !strings.Contains(strings.Split(p.ImportPath, "/")[0], ".")
	config := types.Config{Importer: p, Sizes: types.SizesFor("gc", arch), IgnoreFuncBodies: standard}
	p.checked[p.ImportPath], err = config.Check(p.ImportPath, positions, files, nil)
	return err
}
