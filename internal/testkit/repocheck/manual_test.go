package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// vagueWords hide the actor, or replace a term that readers would search for. Passing is a floor, not good writing.
var vagueWords = regexp.MustCompile(`(?i)\b(whoever|somebody|nobody|everybody|anybody|mend(s|ed|ing)?|anew|but\s+for|for\s+good|` +
	`for\s+want\s+of|(stands?|stood)\s+still|speaks?\s+plainly)\b`)

var capital = regexp.MustCompile(`[A-Z]`)

func TestTextUsesStandardTerms(t *testing.T) {
	check := func(where, text string) {
		for _, word := range vagueWords.FindAllString(text, -1) {
			t.Errorf("%s: %q: name the actor, or use the term of Kafka's documentation", where, word)
		}
	}
	for _, page := range markdown(t) {
		check(page, readPage(t, page))
	}
	eachGoFile(t, func(path string) {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, filepath.Join(repoRoot, path), nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, comment := range file.Comments {
			check(files.Position(comment.Pos()).String(), comment.Text())
		}
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && strings.HasPrefix(f.Name.Name, "Test") {
				check(path+", "+f.Name.Name, capital.ReplaceAllString(f.Name.Name, " $0"))
			}
		}
		if strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "integration") || strings.Contains(path, "/sim/") {
			return // users do not read their strings
		}
		ast.Inspect(file, func(n ast.Node) bool { // help texts, errors, log messages, and the help of configs and metrics
			if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				check(files.Position(literal.Pos()).String(), literal.Value)
			}
			return true
		})
	})
}

func TestSearchTermsFindTheirPage(t *testing.T) {
	for page, terms := range map[string][]string{
		"secure/authentication": {"authentication", "mTLS", "OIDC", "JWT"},
		"secure/authorization":  {"authorization", "permission", "audit log"},
		"secure/tls":            {"certificate rotation"},
		"secure/quotas":         {"rate limit"},
		"secure/tenants":        {"multi-tenancy"},
		"operate/operations":    {"graceful shutdown", "decommission", "rolling restart"},
		"operate/recovery":      {"quorum", "corruption", "disaster recovery", "backup"},
		"operate/reliability":   {"high availability", "failover"},
		"reference/queries":     {"pagination", "wildcard", "BM25"},
		"internals/benchmarks":  {"benchmark"},
	} {
		text := strings.ToLower(readPage(t, "docs/"+page+".md"))
		for _, term := range terms {
			if !strings.Contains(text, strings.ToLower(term)) {
				t.Errorf("docs/%s.md does not mention %q", page, term)
			}
		}
	}
}

func TestIndexListsEveryPage(t *testing.T) {
	index := readPage(t, "docs/README.md")
	for _, page := range markdown(t) {
		name, inManual := strings.CutPrefix(page, "docs/")
		hasOwnIndex := strings.HasPrefix(name, "runbooks/") || strings.HasPrefix(name, "internals/format/")
		if inManual && name != "README.md" && !hasOwnIndex && !strings.Contains(index, "("+name+")") {
			t.Errorf("docs/README.md does not list %s", page)
		}
	}
}

func TestIndexLinksToCommonTasks(t *testing.T) {
	index := readPage(t, "docs/README.md")
	for _, task := range []string{"retention", "connect from a container", "connect Grafana", "back up", "replace a failed disk", "upgrade"} {
		if !regexp.MustCompile(`(?i)\[[^]]*` + task + `[^]]*\]\(`).MatchString(index) {
			t.Errorf("docs/README.md has no link about %q", task)
		}
	}
}
