package repocheck

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	pageName = regexp.MustCompile(`\b[A-Za-z][A-Za-z-]*\.md\b`)
	// citation is "replication.md 4.1, 9.5, 11" or "replication.md 5.1 to 5.3"; the numbers are taken out of it.
	citation  = regexp.MustCompile(`replication\.md((?:,? (?:and |to )?\d+(?:\.\d+)?\b)+)`)
	bareCite  = regexp.MustCompile(`\((?:[^()]*[ ,])?(\d{1,2}\.\d{1,2})\)`) // "(10.2)", in packages that follow the protocol
	number    = regexp.MustCompile(`\d+(?:\.\d+)?`)
	invariant = regexp.MustCompile(`\bI\d{1,2}\b`)
	section   = regexp.MustCompile(`(?m)^##+ (\d+(?:\.\d+)?)\.? `)
)

// TestCitationsLeadSomewhere checks that every page, section and invariant that a comment cites exists.
func TestCitationsLeadSomewhere(t *testing.T) {
	protocol := readPage(t, "docs/internals/replication.md")
	sections := map[string]bool{}
	for _, m := range section.FindAllStringSubmatch(protocol, -1) {
		sections[m[1]] = true
	}
	pages := map[string]bool{}
	for _, page := range markdown(t) {
		pages[filepath.Base(page)] = true
	}
	cited := 0
	eachGoFile(t, func(path string) {
		for _, text := range comments(t, filepath.Join(repoRoot, path)) {
			for _, page := range pageName.FindAllString(text, -1) {
				if !pages[page] {
					t.Errorf("%s cites %s, which is not in the repository", path, page)
				}
			}
			for _, n := range citedSections(path, text) {
				cited++
				if !sections[n] {
					t.Errorf("%s cites section %s of docs/internals/replication.md, which has none", path, n)
				}
			}
			for _, n := range invariant.FindAllString(text, -1) {
				if !strings.Contains(protocol, "| "+n+" |") {
					t.Errorf("%s cites the invariant %s, which is not in docs/internals/replication.md", path, n)
				}
			}
		}
	})
	if cited < 150 {
		t.Errorf("%d citations of sections were found: does the test still read them?", cited)
	}
}

// followsProtocol lists the folders in which a bare number in brackets cites the protocol.
var followsProtocol = []string{"partition/core/", "partition/isr.go", "raftmeta/", "cluster/", "groups/", "internal/base/mutant/"}

func citedSections(path, text string) (numbers []string) {
	for _, m := range citation.FindAllStringSubmatch(text, -1) {
		numbers = append(numbers, number.FindAllString(m[1], -1)...)
	}
	if slices.ContainsFunc(followsProtocol, func(p string) bool { return strings.HasPrefix(filepath.ToSlash(path), p) }) {
		for _, m := range bareCite.FindAllStringSubmatch(text, -1) {
			numbers = append(numbers, m[1])
		}
	}
	return numbers
}

// comments returns the comments of a file, each on one line.
func comments(t *testing.T, path string) (texts []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for _, group := range file.Comments {
		texts = append(texts, strings.Join(strings.Fields(group.Text()), " "))
	}
	return texts
}

var (
	link    = regexp.MustCompile(`\]\(([^()\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.+)$`)
	fenced  = regexp.MustCompile("(?s)```.*?```")
)

// TestLinksLeadSomewhere: every relative link of a document leads to a file, and to a heading in it if it names one.
func TestLinksLeadSomewhere(t *testing.T) {
	for _, page := range markdown(t) {
		for _, m := range link.FindAllStringSubmatch(fenced.ReplaceAllString(readPage(t, page), ""), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			target, anchor, _ := strings.Cut(m[1], "#")
			target = filepath.Join(filepath.Dir(page), target)
			if strings.HasPrefix(m[1], "#") {
				target = page
			}
			if _, err := os.Stat(filepath.Join(repoRoot, target)); err != nil {
				t.Errorf("%s links to %s: %v", page, m[1], err)
			} else if anchor != "" && !slices.Contains(anchors(readPage(t, target)), anchor) {
				t.Errorf("%s links to %s: there is no such heading", page, m[1])
			}
		}
	}
}

// manualPath matches a path into the manual, also at the end of a URL. Its groups are the path and the anchor.
var manualPath = regexp.MustCompile(`\b(docs/[\w/-]+\.(?:md|tsv))(?:#([\w-]+))?`)

// TestPathsOfTheManualExist covers the paths outside Markdown links: in messages, help, comments, alerts, scripts, manifests and
// the console's bundle.
func TestPathsOfTheManualExist(t *testing.T) {
	found := map[string]int{} // by the extension of the file that has the path
	for _, file := range filesOf(t, ".go", ".md", ".yml", ".yaml", ".json", ".js", ".ts", ".tsx", ".sh", ".xml", ".service", ".txt", "Makefile") {
		for _, m := range manualPath.FindAllStringSubmatch(readPage(t, file), -1) {
			found[filepath.Ext(file)]++
			if _, err := os.Stat(filepath.Join(repoRoot, m[1])); err != nil {
				t.Errorf("%s names %s: %v", file, m[0], err)
			} else if m[2] != "" && !slices.Contains(anchors(readPage(t, m[1])), m[2]) {
				t.Errorf("%s names %s: there is no such heading", file, m[0])
			}
		}
	}
	if found[".go"] == 0 || found[".yml"] == 0 || found[".js"] == 0 {
		t.Errorf("paths by kind of file: %v; does the test still read the messages, the alerts and the console?", found)
	}
}

// anchors are the names that a page's headings have in links.
func anchors(text string) (names []string) {
	for _, m := range heading.FindAllStringSubmatch(fenced.ReplaceAllString(text, ""), -1) {
		name := strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case r == '-', r == '_', r >= '0' && r <= '9', r >= 'a' && r <= 'z', r > 127:
				return r
			}
			return -1
		}, strings.ToLower(m[1]))
		names = append(names, name)
	}
	return names
}

func readPage(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repoRoot, page))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// markdown lists the documents of the repository.
func markdown(t *testing.T) []string { return filesOf(t, ".md") }

// filesOf lists the files of the repository whose names have one of the suffixes.
func filesOf(t *testing.T, suffixes ...string) (pages []string) {
	t.Helper()
	err := filepath.WalkDir(repoRoot, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := entry.Name()
		if entry.IsDir() && path != repoRoot && (strings.HasPrefix(name, ".") || name == "node_modules" || name == "testdata" || name == "data") {
			return filepath.SkipDir
		}
		if !entry.IsDir() && slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) }) {
			rel, err := filepath.Rel(repoRoot, path)
			if err != nil {
				return err
			}
			pages = append(pages, filepath.ToSlash(rel))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return pages
}
