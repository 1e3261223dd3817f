package search

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
)

// messageFields are the candidates for the field of --patterns. value is a line of text.
var messageFields = append(apitypes.MessageFields(), "value")

// foundPattern is a bucket of categorize_text, as --json prints it.
type foundPattern struct {
	Pattern string     `json:"pattern"`
	Count   int64      `json:"count"`
	First   *time.Time `json:"first"`
	Last    *time.Time `json:"last"`
	Query   string     `json:"query"` // finds its records
}

// patterns prints the kinds of messages among the matches, the most frequent first.
func (c *Cmd) patterns(a *client.App, values url.Values) error {
	field, err := c.messageField(a, values)
	if err != nil {
		return err
	}
	bound := func(kind string) map[string]any {
		return map[string]any{kind: map[string]string{"field": c.timeField()}}
	}
	var result struct {
		Patterns struct {
			Others  int64 `json:"sum_other_doc_count"`
			Unsure  int64 `json:"doc_count_error_upper_bound"`
			Buckets []struct {
				Key         string
				Count       int64 `json:"doc_count"`
				Except      []string
				First, Last struct{ Value *float64 }
			}
		}
	}
	found, err := c.aggregate(a, values, &result, map[string]any{"patterns": map[string]any{
		"categorize_text": map[string]any{"field": field, "size": c.Max},
		"aggs":            map[string]any{"first": bound("min"), "last": bound("max")},
	}})
	if err != nil {
		return err
	}
	warnMissing(a, found)
	if result.Patterns.Unsure != 0 {
		a.Caution("Incomplete: there are too many different messages, so rare ones are not counted. Narrow the search.")
	}
	t, left := client.NewTable("COUNT", "FIRST", "LAST", "PATTERN OF "+client.Escape(field, "")), found.Hits.Total.Value-result.Patterns.Others
	for _, b := range result.Patterns.Buckets {
		p := foundPattern{b.Key, b.Count, timeOfMetric(b.First.Value), timeOfMetric(b.Last.Value), patternQuery(field, b.Key, b.Except)}
		left -= b.Count
		t.Add(p.Count, shownSecond(p.First), shownSecond(p.Last), p.Pattern)
		if a.JSON {
			err = cmp.Or(err, json.NewEncoder(a.Stdout).Encode(p))
		}
	}
	if !a.JSON {
		err = a.PrintTable(t)
	}
	if result.Patterns.Others > 0 {
		a.Note("note", fmt.Sprintf("%d more records have other patterns: -n shows more of them.", result.Patterns.Others))
	}
	if left > 0 {
		a.Note("note", fmt.Sprintf("%d matches have no field %s: --field names another one.", left, client.Escape(field, "")))
	}
	return err
}

// messageField returns --field, or the first of messageFields that at least half as many matches have as any other.
func (c *Cmd) messageField(a *client.App, values url.Values) (string, error) {
	if c.Field != "" {
		return c.Field, nil
	}
	aggs := map[string]any{}
	for _, name := range messageFields {
		aggs[name] = map[string]any{"filter": map[string]any{"exists": map[string]string{"field": name}}}
	}
	var counts map[string]struct {
		Count int64 `json:"doc_count"`
	}
	found, err := c.aggregate(a, values, &counts, aggs)
	if err != nil {
		return "", err
	}
	most := int64(0)
	for _, has := range counts {
		most = max(most, has.Count)
	}
	if most == 0 && found.Hits.Total.Value > 0 {
		return "", errors.New("no match has a field " + strings.Join(messageFields, ", ") + ": name the field of the messages with --field")
	}
	return messageFields[slices.IndexFunc(messageFields, func(name string) bool { return 2*counts[name].Count >= most })], nil
}

func (c *Cmd) aggregate(a *client.App, values url.Values, result any, aggs map[string]any) (*FoundAnswer, error) {
	found, err := Send(a.Ctx, &c.Flags, c.Topic, "_search", values, map[string]any{"size": 0, "track_total_hits": true, "aggs": aggs})
	if err != nil || found.Aggregations == nil { // no topic matches the pattern
		return found, err
	}
	return found, json.Unmarshal(found.Aggregations, result)
}

// patternQuery returns the query string for the records of a bucket.
func patternQuery(field, pattern string, except []string) string {
	var clauses []string
	for _, text := range append([]string{pattern}, except...) {
		clauses = append(clauses, field+`._pattern:"`+strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text)+`"`)
	}
	return strings.Join(clauses, " AND NOT ")
}

func timeOfMetric(ms *float64) *time.Time {
	if ms == nil {
		return nil
	}
	if at := time.UnixMilli(int64(*ms)).UTC(); at.Year() >= 0 && at.Year() <= 9999 {
		return &at
	}
	return nil
}

func shownSecond(at *time.Time) string {
	if at == nil {
		return "-"
	}
	return at.Format(time.RFC3339)
}
