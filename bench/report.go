package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/bench/host"
)

// noisyShare is the CPU share of other processes above which a row is marked as noisy.
const noisyShare = 0.10

// report is a whole run, as --json writes it.
type report struct {
	Machine     host.Machine `json:"machine"`
	Rows        []Row        `json:"rows,omitempty"`
	Comparisons []comparison `json:"comparisons,omitempty"`
	Beside      string       `json:"beside,omitempty"` // what Chronik is compared to
}

func (r report) failed() bool {
	return slices.ContainsFunc(r.Rows, func(row Row) bool { return row.Err != "" }) ||
		slices.ContainsFunc(r.Comparisons, func(c comparison) bool { return c.Err != "" })
}

func (r report) writeJSON(path string) error {
	raw, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return fmt.Errorf("encode report: %w", err)
	}
	return os.WriteFile(path, append(raw, '\n'), 0o644)
}

// writeMarkdown prints up to three tables: of streams of messages, of single figures, and of ratios to Kafka.
func (r report) writeMarkdown(w io.Writer) error {
	var streams, facts []string
	for _, row := range r.Rows {
		switch {
		case row.Err != "":
			streams = append(streams, fmt.Sprintf("| %s: %s | %s | not verified: %s |\n", row.Workload, row.Case, row.Flush, oneLine(row.Err)))
		case row.Messages > 0:
			streams = append(streams, row.cells())
		}
		for _, f := range row.Facts {
			facts = append(facts, fmt.Sprintf("| %s: %s | %s | %s | %s %s |\n", row.Workload, row.Case, row.Flush, f.Name, figure(f.Value), f.Unit))
		}
	}
	var b strings.Builder
	table := func(head string, lines []string) {
		if len(lines) > 0 {
			b.WriteString(head + strings.Join(lines, "") + "\n")
		}
	}
	table("| workload | `flush.mode` | msg/s | MB/s | p50 ms | p99 ms | p99.9 ms | max ms | broker CPU s per M msg | per GB | RSS MB | disk B per msg | foreign CPU |\n"+
		"| --- | --- | --: | --: | --: | --: | --: | --: | --: | --: | --: | --: | --: |\n", streams)
	table("| workload | `flush.mode` | figure | value |\n| --- | --- | --- | --: |\n", facts)
	var ratios []string
	for _, c := range r.Comparisons {
		ratios = append(ratios, c.lines()...)
	}
	table(fmt.Sprintf("| workload | `flush.mode` | figure | ratio | range | Chronik | %s | bar | |\n| --- | --- | --- | --: | --- | --: | --: | --- | --- |\n", r.Beside), ratios)
	fmt.Fprintf(&b, "%s.\n", r.Machine)
	if slices.ContainsFunc(r.Rows, Row.noisy) {
		fmt.Fprintf(&b, "! More than %.0f %% of the machine's CPU went to others, its own writeback included: not a figure to compare.\n", noisyShare*100)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// lines returns the results of a comparison that have a target, and the rate if it differs. Without targets, it returns
// all results that differ. A range that includes 1 counts as no difference. The JSON output has everything.
func (c comparison) lines() (list []string) {
	if c.Err != "" {
		return []string{fmt.Sprintf("| %s: %s | %s | not verified: %s | | | | | | |\n", c.Workload, c.Case, c.Flush, oneLine(c.Err))}
	}
	judged := slices.ContainsFunc(c.Ratios, func(r ratio) bool { return r.Bar != nil })
	for _, r := range c.Ratios {
		if r.Theirs == 0 {
			if r.Bar == nil && judged {
				continue
			}
			limit, verdict := r.Bar.Judge(r.Ours)
			list = append(list, fmt.Sprintf("| %s: %s | %s | %s | | | %s %s | | %s | %s |\n", c.Workload, c.Case, c.Flush, r.Name, figure(r.Ours), r.Unit, limit, verdict))
			continue
		}
		same := r.Low <= 1 && r.High >= 1
		if r.Bar == nil && (same || judged && r.Name != throughput) {
			continue
		}
		said, mark := fmt.Sprintf("%.2f", r.Median), ""
		if same {
			said = "no difference"
		}
		if c.Noisy {
			mark = " !"
		}
		limit, verdict := r.Bar.Judge(r.Median)
		if r.Name == throughput && r.Bar == nil {
			verdict = c.Bottleneck
		}
		list = append(list, fmt.Sprintf("| %s: %s | %s | %s | %s | %.2f–%.2f%s | %s %s | %s %s | %s | %s |\n", c.Workload, c.Case, c.Flush, r.Name,
			said, r.Low, r.High, mark, figure(r.Ours), r.Unit, figure(r.Theirs), r.Unit, limit, verdict))
	}
	return list
}

// busiest names the process whose CPU limits the rate.
func (r Row) busiest() string {
	if r.ClientCPUPerMillion > r.CPUPerMillion {
		return "the client"
	}
	return "the broker"
}

func (r Row) noisy() bool { return r.ForeignCPU > noisyShare }

func (r Row) cells() string {
	mark := ""
	if r.noisy() {
		mark = " !"
	}
	lat := []string{"–", "–", "–", "–"} // a catch-up has none
	if l := r.Latency; l != nil {
		lat = []string{figure(l.P50), figure(l.P99), figure(l.P999), figure(l.Max)}
	}
	cells := []string{
		r.Workload + ": " + r.Case, string(r.Flush), thousands(r.MessagesPerSecond), figure(r.MBPerSecond),
		lat[0], lat[1], lat[2], lat[3], figure(r.CPUPerMillion), figure(r.CPUPerGB), figure(r.RSSMB), figure(r.DiskWritten),
		fmt.Sprintf("%.0f %%%s", r.ForeignCPU*100, mark),
	}
	return "| " + strings.Join(cells, " | ") + " |\n"
}

// figure prints three significant digits, or the whole integer part.
func figure(v float64) string {
	switch {
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	case v >= 1:
		return fmt.Sprintf("%.2f", v)
	}
	return fmt.Sprintf("%.3f", v)
}

// thousands prints a whole number with commas.
func thousands(v float64) string {
	digits := fmt.Sprintf("%.0f", v)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

func oneLine(s string) string {
	return strings.NewReplacer("\n", "; ", "|", "/").Replace(s)
}
