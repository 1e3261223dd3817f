package cli

import (
	"bufio"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/load"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/base/recordjson"
)

type searchCmd struct {
	clientFlags
	httpOnly
	Topic     string `arg:"" complete:"topic" help:"Topic to search; several as a,b or with *."`
	Query     string `arg:"" optional:"" help:"Query, such as 'timeout AND level:error'. Default: the newest records."`
	From      string `help:"Only records from this time on, such as 2026-01-31T12:00:00Z or -1h." env:"-" placeholder:"TIME"`
	To        string `help:"Only records before this time." env:"-" placeholder:"TIME"`
	TimeField string `help:"Field by which matches are ordered, and which --from and --to apply to. Default: @timestamp for the order, and the record's _timestamp if --from or --to is given." env:"-" placeholder:"FIELD"`
	Max       int    `short:"n" default:"20" help:"Number of matches to show, newest first. Default: ${default}." env:"-"`
	Count     bool   `help:"Print only how many records match." env:"-"`
	History   bool   `help:"Also find the versions of documents that were replaced or deleted, and tombstones." env:"-"`
	Follow    bool   `short:"f" help:"Keep printing new matches until interrupted." env:"-"`
}

// Help returns the text that --help prints in addition to the flags.
func (*searchCmd) Help() string {
	return `The topic needs the config search.enable=true:

  chronik topic create logs --config search.enable=true
  chronik search logs 'timeout AND level:error' --from -1h
  chronik search logs 'level:error' --from -1h --time-field @timestamp
  chronik search logs 'ms:[500 TO *] NOT healthcheck' --follow
  chronik search logs '"connection reset" OR conn*' --count
  chronik search orders '_id:1001' --history

Matching ignores case. Combine words with AND, OR, NOT and parentheses; "…" is a phrase, and * a wildcard.`
}

func (c *searchCmd) Run(a *app) error {
	values, err := c.values(a, time.Now())
	if err != nil {
		return err
	}
	if c.Count && c.Follow {
		return cmdline.WrongUse("--count and --follow exclude each other")
	}
	if err := c.readQuery(a, values); err != nil {
		return err
	}
	out := &foundPrinter{out: bufio.NewWriter(a.stdout), json: a.json, timeField: c.timeField()}
	if a.terminal != nil && !a.json && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb" {
		out.out, out.marks = bufio.NewWriter(a.terminal), true // print escapes the text between the marks itself
	}
	switch {
	case c.Count:
		err = c.count(a, values)
	case c.Follow:
		err = c.follow(a, values, out)
	default:
		err = c.newest(a, values, out)
	}
	return errors.Join(c.explained(a.ctx, c.Timeout, c.Topic, err), out.out.Flush())
}

// readQuery asks the node how it reads the query, and sets the query string that means the same. If the node rejects the request,
// the query is sent as it is, and the search reports what is wrong.
func (c *searchCmd) readQuery(a *app, values url.Values) error {
	if c.Query == "" {
		return nil
	}
	reading := dsl.Reading{Query: c.Query}
	err := c.send(a.ctx, c.Timeout, http.MethodPost, "/_chronik/query", map[string]string{"text": c.Query}, &reading)
	if _, rejected := errors.AsType[*refusedError](err); err != nil && !rejected {
		return err
	}
	for _, notice := range reading.Notices {
		a.note("note", printableText(notice))
	}
	if reading.Alternatives {
		a.note("note", "terms without an operator between them are alternatives. To require all, as the console does, write AND.")
	}
	values.Set("q", reading.Query)
	return nil
}

// timeField returns the field that orders the matches. Scripts rely on --from and --to selecting by record timestamp.
func (c *searchCmd) timeField() string {
	if c.TimeField == "" && (c.From != "" || c.To != "" || c.Follow) {
		return recordTime
	}
	return cmp.Or(c.TimeField, "@timestamp")
}

const recordTime = "_timestamp"

// values returns the parameters that all requests of a command share. They give the user read-your-writes: a search
// waits until the records that exist when it arrives are searchable.
func (c *searchCmd) values(a *app, now time.Time) (url.Values, error) {
	values := url.Values{"wait": {"hw"}}
	values.Set("timeout", fmt.Sprint(max(1, (c.Timeout*9/10).Milliseconds()), "ms")) // leaves time for the response
	for _, side := range []struct{ flag, text, name string }{{"--from", c.From, "after"}, {"--to", c.To, "before"}} {
		if side.text == "" {
			continue
		}
		span, err := readTime(side.text, now)
		if err != nil {
			return nil, cmdline.WrongUse("%s %w", side.flag, err)
		}
		at := span.begin
		if side.name == "before" {
			at = span.end // --to 2026-12-20 includes that day
		}
		a.note(side.flag, span.note(at))
		values.Set(side.name, at.UTC().Format(millisLayout))
	}
	if c.History {
		values.Set("history", "true")
	}
	if c.TimeField != "" && c.From+c.To != "" {
		values.Set("time_field", c.TimeField)
	}
	return values, nil
}

func (c *searchCmd) count(a *app, values url.Values) error {
	found, err := c.search(a.ctx, c.Timeout, c.Topic, "_count", values, struct{}{})
	if err != nil {
		return err
	}
	a.warnMissing(found)
	if a.json {
		result := map[string]any{"count": found.Count, "partial": found.missing() != ""}
		if len(found.Chronik.Warnings) > 0 {
			result["warnings"] = found.Chronik.Warnings
		}
		return a.printJSON(result)
	}
	_, err = fmt.Fprintln(a.stdout, found.Count)
	return err
}

// newest prints the newest matches, the newest first.
func (c *searchCmd) newest(a *app, values url.Values, out *foundPrinter) error {
	found, err := c.page(a, values, out)
	if err != nil {
		return err
	}
	a.warnMissing(found)
	if err := out.print(found.Hits.Hits); err != nil {
		return err
	}
	if shown, total := int64(len(found.Hits.Hits)), found.Hits.Total; !a.json && (total.Value > shown || total.Relation == "gte" && shown == int64(c.Max)) {
		fmt.Fprintf(a.stderr, "These are the %d newest. There are more: -n shows more of them, --count counts them.\n", shown)
	}
	return nil
}

// page asks for the newest matches.
func (c *searchCmd) page(a *app, values url.Values, out *foundPrinter) (*foundAnswer, error) {
	return c.search(a.ctx, c.Timeout, c.Topic, "_search", with(values, "sort", out.timeField+":desc,_offset:desc", "size", strconv.Itoa(c.Max)), out.body())
}

// with returns a copy of values with more name and value pairs.
func with(values url.Values, more ...string) url.Values {
	all := maps.Clone(values)
	for i := 0; i < len(more); i += 2 {
		all.Set(more[i], more[i+1])
	}
	return all
}

func (a *app) warnMissing(found *foundAnswer) {
	if missing := found.missing(); missing != "" {
		a.caution("Incomplete: %s", missing)
	}
	a.warnAll(found.Chronik.Warnings)
	if found.Chronik.Reading != "" {
		a.caution("%s", printableText(found.Chronik.Reading))
	}
	if unknown := found.Chronik.Unknown; len(unknown) > 0 {
		a.caution("No record has a field %s in the index: is it misspelled, or left out by the topic's search.fields or search.max.fields? "+
			"A record without the field matches if it has NAME:VALUE as text.",
			strings.Join(unknown, " or "))
	}
}

// foundPrinter prints matches. For people it prints one line each, in columns, and highlights the search terms on a
// terminal.
type foundPrinter struct {
	out       *bufio.Writer
	json      bool
	marks     bool
	timeField string
	place     int // width of the widest partition and offset so far
	key       int // of the widest key
}

// Highlight tags that cannot occur in text.
const (
	markBegin = "\x01"
	markEnd   = "\x02"
)

// body requests the time field, and highlighting if it will be shown.
func (p *foundPrinter) body() map[string]any {
	body := map[string]any{}
	if p.timeField != recordTime {
		body["docvalue_fields"] = []any{map[string]string{"field": p.timeField, "format": "epoch_millis"}}
	}
	if p.marks && !p.json {
		body["highlight"] = map[string]any{
			"pre_tags": []string{markBegin}, "post_tags": []string{markEnd}, "number_of_fragments": 0, "fields": map[string]any{"*": struct{}{}},
		}
	}
	return body
}

// foundLine is a match in JSON.
type foundLine struct {
	Topic     string            `json:"topic"`
	Partition int32             `json:"partition"`
	Offset    int64             `json:"offset"`
	Timestamp *time.Time        `json:"timestamp"`
	Time      *time.Time        `json:"time,omitempty"` // of the time field, unless that is the timestamp
	Key       *string           `json:"key"`
	Source    json.RawMessage   `json:"source"`            // the value if it is a JSON object, else {"value": …}
	Wrapped   string            `json:"wrapped,omitempty"` // text, binary, json or tombstone, unless the value is a JSON object
	Headers   map[string]string `json:"headers,omitempty"`
	Undecoded string            `json:"undecoded,omitempty"` // why a schema that the record names was not applied
}

const (
	maxKeyWidth  = 32
	millisLayout = "2006-01-02T15:04:05.000Z"
)

func (p *foundPrinter) print(hits []foundRecord) error {
	lines := make([]foundLine, len(hits))
	for i := range hits {
		lines[i] = hits[i].line()
		lines[i].Time = hits[i].timeOf(p.timeField)
		p.place = max(p.place, len(lines[i].place()))
		p.key = max(p.key, min(utf8.RuneCountInString(lines[i].keyText()), maxKeyWidth))
	}
	for i, l := range lines {
		if p.json {
			if err := json.NewEncoder(p.out).Encode(l); err != nil {
				return err
			}
			continue
		}
		at := "-"
		if shown := cmp.Or(l.Time, l.Timestamp); shown != nil {
			at = shown.Format(millisLayout)
		}
		fmt.Fprintf(p.out, "%-24s  %-*s  ", at, p.place, l.place())
		if p.key > 0 {
			fmt.Fprintf(p.out, "%-*s  ", p.key, escape(l.keyText(), ""))
		}
		text := mark(escape(l.valueText(), ""), hits[i].marked())
		if l.Undecoded != "" {
			text += "  (" + decodingVerdict(l.Undecoded) + ": " + escape(printableText(l.Undecoded), "") + ")"
		}
		fmt.Fprintln(p.out, text)
	}
	return p.out.Flush()
}

func (r *foundRecord) line() foundLine {
	f := &r.Fields
	l := foundLine{Topic: r.Topic, Source: r.Source, Wrapped: strings.Join(f.Wrapped, ""), Undecoded: strings.Join(f.Undecoded, "; ")}
	if len(f.Partition) > 0 && len(f.Offset) > 0 {
		l.Partition, l.Offset = f.Partition[0], f.Offset[0]
	}
	if len(f.Timestamp) > 0 {
		l.Timestamp = new(recordjson.Time(f.Timestamp[0]))
	}
	if len(f.Key) > 0 {
		l.Key = &f.Key[0]
	}
	for _, h := range f.Headers {
		if l.Headers == nil {
			l.Headers = map[string]string{}
		}
		l.Headers[h.Name] = h.Value
	}
	return l
}

func (l *foundLine) place() string { return fmt.Sprintf("%d:%d", l.Partition, l.Offset) }

func (l *foundLine) keyText() string {
	if l.Key == nil {
		return ""
	}
	return printableText(*l.Key)
}

// valueText returns the value as it was produced. The API wraps everything except JSON objects.
func (l *foundLine) valueText() string {
	value, err := load.UnwrapSource(l.Source, l.Wrapped)
	switch {
	case err != nil:
		return printableText(string(l.Source))
	case l.Wrapped == "tombstone":
		return "(tombstone)"
	case l.Wrapped == "binary":
		return "0x" + hex.EncodeToString(value)
	}
	return printableText(string(value))
}

// printableText keeps a record on one line and escapes terminal control sequences.
func printableText(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text)
}

// marked lists the highlighted texts of a record, longest first.
func (r *foundRecord) marked() []string {
	var all []string
	for _, fragments := range r.Highlight {
		for _, fragment := range fragments {
			for _, part := range strings.Split(fragment, markBegin)[1:] {
				if text, _, ok := strings.Cut(part, markEnd); ok && text != "" && !slices.Contains(all, text) {
					all = append(all, text)
				}
			}
		}
	}
	slices.SortFunc(all, func(a, b string) int { return len(b) - len(a) })
	return all
}

// mark sets whole words of text in bold.
func mark(text string, words []string) string {
	const bold, plain = "\x1b[1;31m", "\x1b[0m"
	if len(words) == 0 {
		return text
	}
	var out strings.Builder
	for at, before := 0, ' '; at < len(text); {
		i := slices.IndexFunc(words, func(word string) bool {
			after, _ := utf8.DecodeRuneInString(strings.TrimPrefix(text[at:], word))
			return strings.HasPrefix(text[at:], word) && !isWord(before) && !isWord(after)
		})
		if i >= 0 {
			out.WriteString(bold + words[i] + plain)
			at += len(words[i])
			before = 'x'
			continue
		}
		r, size := utf8.DecodeRuneInString(text[at:])
		out.WriteString(text[at : at+size])
		at, before = at+size, r
	}
	return out.String()
}

func isWord(r rune) bool {
	return r != utf8.RuneError && (unicode.IsLetter(r) || unicode.IsDigit(r) || r == '_')
}
