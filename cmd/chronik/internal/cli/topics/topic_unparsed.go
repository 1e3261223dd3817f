package topics

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/search"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/parse"
)

// unparsedField counts the records that have a field which a topic parses, and those among them that do not fit.
type unparsedField struct {
	Field   string `json:"field"`
	Records int64  `json:"records"`
	Count   int64  `json:"count"`
	Query   string `json:"query"` // finds those that do not fit

	ignored string // its name in _ignored
}

func (f unparsedField) line() string {
	switch {
	case f.Records > 0:
		return fmt.Sprintf("%d of %d in %s (search for %s)", f.Count, f.Records, f.Field, f.Query)
	case f.Field == parse.Line:
		return fmt.Sprintf("%d in _value; no record is indexed as a line of text", f.Count)
	}
	return "no record has the field " + f.Field
}

// parsedFields lists the fields that search.parse and search.time.field name.
func parsedFields(configs []client.EffectiveConfig) (fields []unparsedField) {
	add := func(field, ignored string) {
		quoted := ignored
		if strings.ContainsFunc(ignored, func(r rune) bool { return !search.IsWord(r) && r != '.' && r != '@' }) {
			quoted = strconv.Quote(ignored)
		}
		fields = append(fields, unparsedField{Field: field, Query: mapping.IgnoredField + ":" + quoted, ignored: ignored})
	}
	for _, config := range configs {
		switch {
		case config.Value == nil || *config.Value == "":
		case config.Name == mapping.KeyTimeField:
			add(*config.Value, "@timestamp")
		case config.Name == mapping.KeyParse:
			rules, err := parse.Compile(*config.Value)
			if err != nil { // the node is of a later release
				continue
			}
			for _, name := range rules.Fields() {
				add(name, name)
			}
		}
	}
	return fields
}

// countUnparsed returns fields with their counts, or nil if the search fails or is incomplete.
func (c *topicDescribeCmd) countUnparsed(ctx context.Context, fields []unparsedField) []unparsedField {
	var filters []any
	for _, f := range fields {
		name := f.Field
		if name == parse.Line {
			name = "value"
		}
		filters = append(filters,
			map[string]any{"exists": map[string]string{"field": name}},
			map[string]any{"term": map[string]string{mapping.IgnoredField: f.ignored}})
	}
	body := map[string]any{"size": 0, "aggs": map[string]any{"all": map[string]any{"filters": map[string]any{"filters": filters}}}}
	found, err := search.Send(ctx, &c.Flags, c.Name, "_search", url.Values{}, body)
	var counts struct {
		All struct {
			Buckets []struct {
				Count int64 `json:"doc_count"`
			}
		}
	}
	if err != nil || found.Missing() != "" || json.Unmarshal(found.Aggregations, &counts) != nil || len(counts.All.Buckets) != len(filters) {
		return nil
	}
	for i := range fields {
		fields[i].Count = counts.All.Buckets[2*i+1].Count
		fields[i].Records = max(counts.All.Buckets[2*i].Count, fields[i].Count)
	}
	return fields
}
