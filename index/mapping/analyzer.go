package mapping

import (
	"slices"

	"github.com/blevesearch/bleve/v2/analysis"
	_ "github.com/blevesearch/bleve/v2/analysis/analyzer/keyword" // the analyzers that search.fields may name
	_ "github.com/blevesearch/bleve/v2/analysis/analyzer/simple"
	_ "github.com/blevesearch/bleve/v2/analysis/analyzer/standard"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/ar"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/cjk"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/ckb"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/da"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/de"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/en"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/es"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/fa"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/fi"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/fr"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/hi"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/hr"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/hu"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/it"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/nl"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/no"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/pl"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/pt"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/ro"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/ru"
	_ "github.com/blevesearch/bleve/v2/analysis/lang/sv"
	"github.com/blevesearch/bleve/v2/analysis/lang/tr"
	"github.com/blevesearch/bleve/v2/analysis/token/lowercase"
	"github.com/blevesearch/bleve/v2/analysis/tokenizer/unicode"
	"github.com/blevesearch/bleve/v2/registry"
)

// DefaultAnalyzer is Chronik's own analyzer. Its tokens are lower-cased runs of letters, digits and '_'. See tokenize.
const DefaultAnalyzer = "chronik"

var analyzerNames = []string{
	DefaultAnalyzer, "keyword", "simple", "standard",
	"ar", "cjk", "ckb", "da", "de", "en", "es", "fa", "fi", "fr", "hi", "hr", "hu", "it", "nl",
	"no", "pl", "pt", "ro", "ru", "sv", "tr",
}

// Analyzers lists the analyzers that a text may have.
func Analyzers() []string { return slices.Clone(analyzerNames) }

// IsAnalyzer reports whether name is one of Analyzers.
func IsAnalyzer(name string) bool { return slices.Contains(analyzerNames, name) }

// analyzers builds each analyzer on first use and caches it, including Bleve's originals. All are safe for concurrent
// use.
var analyzers = registry.NewCache()

// ourPrefix distinguishes Chronik's analyzers from Bleve's own in Bleve's registry.
const ourPrefix = "chronik/"

func init() {
	for _, name := range analyzerNames {
		build := func(map[string]any, *registry.Cache) (analysis.Analyzer, error) { return newAnalyzer(name), nil }
		if err := registry.RegisterAnalyzer(ourPrefix+name, build); err != nil {
			panic(err)
		}
	}
}

func analyzerNamed(name string) analysis.Analyzer { return fromRegistry(ourPrefix + name) }

// fromRegistry returns a linked-in analyzer. The name has been validated.
func fromRegistry(name string) analysis.Analyzer {
	analyzer, err := analyzers.AnalyzerNamed(name)
	if err != nil {
		panic("analyzer " + name + ": " + err.Error())
	}
	return analyzer
}

func newAnalyzer(name string) analysis.Analyzer {
	if name == DefaultAnalyzer {
		return &analysis.DefaultAnalyzer{Tokenizer: tokenizer{}}
	}
	return widened(fromRegistry(name))
}

// widened adapts one of Bleve's analyzers so that it drops no script, and lower-cases by the rules of its language.
func widened(original analysis.Analyzer) analysis.Analyzer {
	steps, ok := original.(*analysis.DefaultAnalyzer)
	if !ok {
		return original
	}
	wide := *steps
	if _, ok := steps.Tokenizer.(*unicode.UnicodeTokenizer); ok {
		wide.Tokenizer = everyScript{}
	}
	wide.TokenFilters = slices.Clone(steps.TokenFilters)
	turkish := slices.ContainsFunc(wide.TokenFilters, func(f analysis.TokenFilter) bool { _, is := f.(*tr.TurkishStemmerFilter); return is })
	for i, f := range wide.TokenFilters {
		if _, lowers := f.(*lowercase.LowerCaseFilter); lowers && turkish {
			wide.TokenFilters[i] = turkishCase{}
		}
	}
	return &wide
}

// Analyze splits text into the terms that documents have, for a query, a highlighter or a phrase check. It does not
// modify text. It panics unless analyzer is one of Analyzers.
func Analyze(analyzer string, text []byte) analysis.TokenStream {
	return bounded(analyzerNamed(analyzer).Analyze(slices.Clone(text)))
}

// Analyze splits text into the terms that the documents of f have. f must be a Text.
func (f Field) Analyze(text []byte) analysis.TokenStream { return Analyze(f.Analyzer, text) }

// bounded truncates terms that are too long for the index, as KeyTerm does.
func bounded(tokens analysis.TokenStream) analysis.TokenStream {
	for _, t := range tokens {
		if len(t.Term) > MaxKeyword {
			t.Term = []byte(KeyTerm(t.Term))
		}
	}
	return tokens
}
