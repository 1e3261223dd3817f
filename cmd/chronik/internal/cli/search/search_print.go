package search

import (
	"bufio"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/load"
)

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
	if p.timeField != RecordTime {
		body["docvalue_fields"] = []any{map[string]string{"field": p.timeField, "format": "epoch_millis"}}
	}
	if p.marks && !p.json {
		body["highlight"] = map[string]any{
			"pre_tags": []string{markBegin}, "post_tags": []string{markEnd}, "number_of_fragments": 0, "fields": map[string]any{"*": struct{}{}},
		}
	}
	return body
}

const (
	maxKeyWidth  = 32
	MillisLayout = "2006-01-02T15:04:05.000Z"
)

func (p *foundPrinter) print(hits []foundRecord) error {
	for i := range hits {
		p.place = max(p.place, len(hits[i].place()))
		p.key = max(p.key, min(utf8.RuneCountInString(hits[i].keyText()), maxKeyWidth))
	}
	encoder := json.NewEncoder(p.out)
	for i := range hits {
		l := &hits[i].FoundLine
		if p.json {
			if err := encoder.Encode(l); err != nil {
				return err
			}
			continue
		}
		at := "-"
		if shown := cmp.Or(l.Time, l.Timestamp); shown != nil {
			at = shown.Format(MillisLayout)
		}
		fmt.Fprintf(p.out, "%-24s  %-*s  ", at, p.place, l.place())
		if p.key > 0 {
			fmt.Fprintf(p.out, "%-*s  ", p.key, client.Escape(l.keyText(), ""))
		}
		text := mark(client.Escape(l.valueText(), ""), hits[i].marked())
		if l.Undecoded != "" {
			text += "  (" + client.DecodingVerdict(l.Undecoded) + ": " + client.Escape(printableText(l.Undecoded), "") + ")"
		}
		fmt.Fprintln(p.out, text)
	}
	return p.out.Flush()
}

func (l *FoundLine) place() string {
	return strconv.Itoa(int(l.Partition)) + ":" + strconv.FormatInt(l.Offset, 10)
}

func (l *FoundLine) keyText() string {
	if l.Key == nil {
		return ""
	}
	return printableText(*l.Key)
}

// valueText returns the value as it was produced. The API wraps everything except JSON objects.
func (l *FoundLine) valueText() string {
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
	if client.IsPlainASCII(text) {
		return text
	}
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
	for _, fragments := range r.highlight {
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
			return strings.HasPrefix(text[at:], word) && !IsWord(before) && !IsWord(after)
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

func IsWord(r rune) bool {
	return r != utf8.RuneError && (unicode.IsLetter(r) || unicode.IsDigit(r) || r == '_')
}
