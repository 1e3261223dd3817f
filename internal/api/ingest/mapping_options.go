package ingest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/index/mapping"
)

// restricted has the options of a field or a mapping that would change a result or reject a write, and that Chronik cannot apply.
// Each is accepted only with a value that asks for nothing.
type restricted struct {
	Normalizer, Script, Runtime, Coerce, Similarity, Boost json.RawMessage

	NullValue        json.RawMessage `json:"null_value"`
	CopyTo           json.RawMessage `json:"copy_to"`
	IgnoreMalformed  json.RawMessage `json:"ignore_malformed"`
	SplitQueries     json.RawMessage `json:"split_queries_on_whitespace"`
	NumericDetection json.RawMessage `json:"numeric_detection"`
	Routing          struct {
		Required json.RawMessage
	} `json:"_routing"`
	Gap *int `json:"position_increment_gap"`

	SearchAnalyzer string `json:"search_analyzer"`
	QuoteAnalyzer  string `json:"search_quote_analyzer"`
}

func (p *property) checkOptions(path string) error {
	malformed := p.IgnoreMalformed
	if path == "@timestamp" { // the templates of data streams say so
		malformed = nil
	}
	for _, o := range []struct {
		name    string
		value   json.RawMessage
		allowed string
	}{
		{"normalizer", p.Normalizer, ""}, {"null_value", p.NullValue, "null"}, {"copy_to", p.CopyTo, ""}, {"script", p.Script, ""},
		{"runtime", p.Runtime, ""}, {"coerce", p.Coerce, "true"}, {"ignore_malformed", malformed, "true"},
		{"similarity", p.Similarity, "BM25"}, {"boost", p.Boost, "1"}, {"split_queries_on_whitespace", p.SplitQueries, "false"},
		{"numeric_detection", p.NumericDetection, "false"}, {"_routing.required", p.Routing.Required, "false"},
	} {
		text := string(o.value)
		isEmpty := slices.Contains([]string{"", "null", "[]", "{}"}, text)
		if !isEmpty && (o.name == "null_value" || string(bytes.Trim(o.value, `"`)) != o.allowed) {
			return badMapping("field [%.100s]: [%s] with the value %.100s is not supported; remove it from the mapping", path, o.name, text)
		}
	}
	switch dynamic := fmt.Sprint(p.Dynamic); {
	case dynamic == "strict":
		return badMapping("field [%.100s]: [dynamic] cannot be strict, because Chronik rejects no document for its fields; remove the option", path)
	case dynamic == "false" && !p.isUnsearched():
		return badMapping("field [%.100s]: [dynamic] cannot be false, because Chronik also searches fields without a mapping; "+
			"remove the option, and set [enabled] to false for objects that must not be searched", path)
	case p.Gap != nil && *p.Gap < 100:
		return badMapping("field [%.100s]: [position_increment_gap] is not supported; a phrase never spans two values", path)
	}
	return p.checkAnalyzers(path)
}

// isUnsearched reports whether nothing in an object is searched.
func (p *property) isUnsearched() bool {
	return fmt.Sprint(p.Enabled) == "false" || fmt.Sprint(p.Dynamic) == "false" && len(p.Properties) == 0
}

func (p *property) checkAnalyzers(path string) error {
	analyzer, known := analyzerOf(p.Analyzer)
	if !known {
		return badMapping("field [%.100s]: analyzer [%.100s] is not supported; use standard, simple, keyword or that of a language", path, p.Analyzer)
	}
	for _, o := range [][2]string{{"search_analyzer", p.SearchAnalyzer}, {"search_quote_analyzer", p.QuoteAnalyzer}} {
		if other, known := analyzerOf(cmp.Or(o[1], p.Analyzer)); !known || other != analyzer {
			return badMapping("field [%.100s]: [%s] cannot differ from [analyzer], because Chronik analyzes a query as it does the text; remove it", path, o[0])
		}
	}
	return nil
}

// analyzerOf returns Chronik's analyzer for a name in a mapping, which may be its own. The default is "".
func analyzerOf(name string) (ours string, known bool) {
	if ours, known := analyzers[name]; known {
		return ours, true
	}
	return name, mapping.IsAnalyzer(name)
}
