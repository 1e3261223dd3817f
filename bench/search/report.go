package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/bench/bar"
	"github.com/chronik-stream/chronik/bench/host"
)

// report is a whole run, as --json writes it.
type report struct {
	Machine host.Machine `json:"machine"`
	Corpus  string       `json:"corpus"`
	Flush   string       `json:"flush_mode"`
	Command string       `json:"command"`
	Figures []figure     `json:"figures"`

	Features []featureResult `json:"features,omitempty"`
}

// figure is one line of the report.
type figure struct {
	Name    string   `json:"name"`
	Value   float64  `json:"value"`
	Unit    string   `json:"unit"`
	Bar     *bar.Bar `json:"bar,omitempty"`         // nil if the result has no target
	Foreign float64  `json:"foreign_cpu,omitempty"` // part of the machine that others used meanwhile
}

// add adds a result. Its target may be nil.
func (r *report) add(name string, value float64, unit string, foreign float64, b *bar.Bar) {
	b.Judge(value)
	r.Figures = append(r.Figures, figure{Name: name, Value: value, Unit: unit, Bar: b, Foreign: foreign})
}

func (r *report) writeJSON(path string) error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o644)
}

func (r *report) writeMarkdown(w io.Writer) error {
	var b strings.Builder
	writeFeatures(&b, r.Features)
	if len(r.Figures) > 0 {
		b.WriteString("| figure | value | bar | | others' CPU |\n| --- | --: | --: | --- | --: |\n")
	}
	for _, f := range r.Figures {
		limit, verdict := f.Bar.Judge(f.Value)
		fmt.Fprintf(&b, "| %s | %s %s | %s | %s | %.0f %% |\n", f.Name, bar.Number(f.Value), f.Unit, limit, verdict, 100*f.Foreign)
	}
	fmt.Fprintf(&b, "\n%s. Corpus: %s; `flush.mode=%s`. `%s`\n", r.Machine, r.Corpus, r.Flush, r.Command)
	_, err := io.WriteString(w, b.String())
	return err
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
