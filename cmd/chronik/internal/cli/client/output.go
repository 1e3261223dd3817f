package client

import (
	"encoding/json"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/chronik-stream/chronik/wire/serde"
)

func (a *App) PrintJSON(v any) error {
	enc := json.NewEncoder(a.Stdout)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// Table prints aligned columns for people.
type Table struct {
	header []string
	rows   [][]string
}

func NewTable(header ...string) *Table { return &Table{header: header} }

func (t *Table) Add(cells ...any) {
	row := make([]string, len(cells))
	for i, c := range cells {
		row[i] = Escape(fmt.Sprint(c), "")
	}
	t.rows = append(t.rows, row)
}

func (a *App) PrintTable(t *Table) error {
	w := tabwriter.NewWriter(a.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, strings.Join(t.header, "\t"))
	for _, row := range t.rows {
		fmt.Fprintln(w, strings.Join(row, "\t"))
	}
	return w.Flush()
}

// IDs prints broker ids as Kafka's tools do.
func IDs(list []int32) string {
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(list), " ", ","), "[]")
}

// Caution prints a warning that is a sentence of its own, and so needs no label unless it is JSON.
func (a *App) Caution(format string, args ...any) {
	if a.JSON {
		a.Note("warning", fmt.Sprintf(format, args...))
	} else {
		fmt.Fprintf(a.Stderr, format+"\n", args...)
	}
}

// Note prints a remark, such as how an ambiguous flag value was interpreted. With --json it prints only warnings, each
// as a line of JSON like an error.
func (a *App) Note(label, text string) {
	if text != "" && !a.JSON {
		fmt.Fprintf(a.Stderr, "%s: %s\n", label, text)
	} else if text != "" && label == "warning" {
		_ = json.NewEncoder(a.Stderr).Encode(map[string]string{label: text}) // there is nowhere to report a failure
	}
}

// WarnAll prints warnings that come from the cluster, with control characters escaped.
func (a *App) WarnAll(warnings []string) {
	for _, w := range warnings {
		a.Note("warning", Escape(w, ""))
	}
}

// PrintEither prints result with --json, and otherwise the table.
func (a *App) PrintEither(result any, t *Table) error {
	if a.JSON {
		return a.PrintJSON(result)
	}
	return a.PrintTable(t)
}

// ProgressEvery is how often a long input shows its progress on a terminal.
const ProgressEvery = 2 * time.Second

// DecodingVerdict summarizes the serde.Record.Problem of a record.
func DecodingVerdict(problem string) string {
	if strings.Contains(problem, serde.Uncertain) {
		return "perhaps decoded wrongly"
	}
	return "not decoded"
}
