// Package search has the commands search, get and saved-search. The commands of package topics also send their searches through it.
package search

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

type Cmd struct {
	client.Flags
	client.HTTPOnly
	Topic     string `arg:"" complete:"topic" help:"Topic to search; several as a,b or with *."`
	Query     string `arg:"" optional:"" help:"Query, such as 'timeout AND level:error'. Default: the newest records."`
	From      string `help:"Only records from this time on, such as 2026-01-31T12:00:00Z or -1h." env:"-" placeholder:"TIME"`
	To        string `help:"Only records before this time." env:"-" placeholder:"TIME"`
	TimeField string `help:"Field by which matches are ordered, and which --from and --to apply to. Default: @timestamp, but with --from or --to the record's _timestamp, unless the topic has search.parse or search.time.field." env:"-" placeholder:"FIELD"`
	Max       int    `short:"n" default:"20" help:"Number of matches to show, newest first. Default: ${default}." env:"-"`
	All       bool   `help:"Show all matches, newest first." env:"-"`
	Count     bool   `help:"Print only how many records match." env:"-"`
	Patterns  bool   `help:"Print the kinds of messages among the matches, the most frequent first." env:"-"`
	Field     string `help:"Field with the messages for --patterns. Default: message, msg, body or log, or else the line." env:"-" placeholder:"FIELD"`
	History   bool   `help:"Also find the versions of documents that were replaced or deleted, and tombstones." env:"-"`
	Follow    bool   `short:"f" help:"Keep printing new matches until interrupted." env:"-"`
}

// Help returns the text that --help prints in addition to the flags.
func (*Cmd) Help() string {
	return `The topic needs the config search.enable=true:

  chronik topic create logs --config search.enable=true
  chronik search logs 'timeout AND level:error' --from -1h
  chronik search logs 'level:error' --from -1h --time-field @timestamp
  chronik search logs 'ms:[500 TO *] NOT healthcheck' --follow
  chronik search logs '"connection reset" OR conn*' --count
  chronik search logs 'level:error' --all --json >errors.jsonl
  chronik search logs level:error --patterns
  chronik search orders '_id:1001' --history

Matching ignores case. Combine words with AND, OR, NOT and parentheses; "…" is a phrase, and * a wildcard.`
}

func (c *Cmd) Run(a *client.App) error {
	values, err := c.values(a, time.Now())
	if err != nil {
		return err
	}
	switch {
	case c.Count && c.Follow:
		return cmdline.WrongUse("--count and --follow exclude each other")
	case c.All && (c.Count || c.Follow || a.Given["max"]):
		return cmdline.WrongUse("--all cannot be combined with -n, --count or --follow")
	case c.Patterns && (c.Count || c.Follow || c.All):
		return cmdline.WrongUse("--patterns cannot be combined with --all, --count or --follow")
	case c.Field != "" && !c.Patterns:
		return cmdline.WrongUse("--field needs --patterns")
	}
	if err := c.ReadQuery(a, values); err != nil {
		return err
	}
	if c.TimeField == "" && c.From+c.To != "" && c.parsesRecords(a) {
		c.TimeField = eventTime
		values.Set("time_field", eventTime)
	}
	out := &foundPrinter{out: bufio.NewWriter(a.Stdout), json: a.JSON, timeField: c.timeField()}
	if a.Terminal != nil && !a.JSON && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb" {
		out.out, out.marks = bufio.NewWriter(a.Terminal), true // print escapes the text between the marks itself
	}
	switch {
	case c.Count:
		err = c.count(a, values)
	case c.Patterns:
		err = c.patterns(a, values)
	case c.Follow:
		err = c.follow(a, values, out)
	default:
		err = c.newest(a, values, out)
	}
	return errors.Join(c.Explained(a.Ctx, c.Timeout, c.Topic, err), out.out.Flush())
}

// ReadQuery asks the node how it reads the query, and sets the query string that means the same. If the node rejects the request,
// the query is sent as it is, and the search reports what is wrong.
func (c *Cmd) ReadQuery(a *client.App, values url.Values) error {
	if c.Query == "" {
		return nil
	}
	reading := dsl.Reading{Query: c.Query}
	err := c.Send(a.Ctx, c.Timeout, http.MethodPost, "/_chronik/query", map[string]string{"text": c.Query}, &reading)
	if _, rejected := errors.AsType[*client.RejectedError](err); err != nil && !rejected {
		return err
	}
	for _, notice := range reading.Notices {
		a.Note("note", printableText(notice))
	}
	if reading.Alternatives {
		a.Note("note", "terms without an operator between them are alternatives. To require all, as the console does, write AND.")
	}
	values.Set("q", reading.Query)
	return nil
}

// parsesRecords reports whether a topic of the search has parsing rules. If the node does not say, the search reports why.
func (c *Cmd) parsesRecords(a *client.App) bool {
	nothing := map[string]any{"query": map[string]any{"match_none": struct{}{}}}
	found, err := Send(a.Ctx, &c.Flags, c.Topic, "_count", url.Values{}, nothing)
	return err == nil && slices.ContainsFunc(slices.Collect(maps.Values(found.Chronik.RuleIDs)), func(id string) bool { return id != mapping.NoJSON })
}

// timeField returns the field that orders the matches. Scripts rely on --from and --to selecting by record timestamp.
func (c *Cmd) timeField() string {
	if c.TimeField == "" && (c.From != "" || c.To != "" || c.Follow) {
		return RecordTime
	}
	return cmp.Or(c.TimeField, eventTime)
}

const (
	RecordTime = "_timestamp"
	eventTime  = "@timestamp"
)

// values returns the parameters that all requests of a command share. They give the user read-your-writes: a search
// waits until the records that exist when it arrives are searchable.
func (c *Cmd) values(a *client.App, now time.Time) (url.Values, error) {
	values := url.Values{"wait": {"hw"}}
	values.Set("timeout", fmt.Sprint(max(1, (c.Timeout*9/10).Milliseconds()), "ms")) // leaves time for the response
	for _, side := range []struct{ flag, text, name string }{{"--from", c.From, "after"}, {"--to", c.To, "before"}} {
		if side.text == "" {
			continue
		}
		span, err := client.ReadTime(side.text, now)
		if err != nil {
			return nil, cmdline.WrongUse("%s %w", side.flag, err)
		}
		at := span.Begin
		if side.name == "before" {
			at = span.End // --to 2026-12-20 includes that day
		}
		a.Note(side.flag, span.Note(at))
		values.Set(side.name, at.UTC().Format(MillisLayout))
	}
	if c.History {
		values.Set("history", "true")
	}
	if c.TimeField != "" && c.From+c.To != "" {
		values.Set("time_field", c.TimeField)
	}
	return values, nil
}

func (c *Cmd) count(a *client.App, values url.Values) error {
	found, err := Send(a.Ctx, &c.Flags, c.Topic, "_count", values, struct{}{})
	if err != nil {
		return err
	}
	warnMissing(a, found)
	if a.JSON {
		result := map[string]any{"count": found.Count, "partial": found.Missing() != ""}
		if len(found.Chronik.Warnings) > 0 {
			result["warnings"] = found.Chronik.Warnings
		}
		return a.PrintJSON(result)
	}
	_, err = fmt.Fprintln(a.Stdout, found.Count)
	return err
}

// with returns a copy of values with more name and value pairs.
func with(values url.Values, more ...string) url.Values {
	all := maps.Clone(values)
	for i := 0; i < len(more); i += 2 {
		all.Set(more[i], more[i+1])
	}
	return all
}

func warnMissing(a *client.App, found *FoundAnswer) {
	if missing := found.Missing(); missing != "" {
		a.Caution("Incomplete: %s", missing)
	}
	a.WarnAll(found.Chronik.Warnings)
	if found.Chronik.Reading != "" {
		a.Caution("%s", printableText(found.Chronik.Reading))
	}
	if unknown := found.Chronik.Unknown; len(unknown) > 0 {
		a.Caution("No record has a field %s in the index: is it misspelled, or left out by the topic's search.fields or search.max.fields? "+
			"A record without the field matches if it has NAME:VALUE as text.",
			strings.Join(unknown, " or "))
	}
}
