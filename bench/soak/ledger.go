package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// slice is one run, and a line of the ledger.
type slice struct {
	commit      string
	clusters    int                    // that ran at once
	hours       float64                // fault-free hours, summed over all clusters
	stalls      float64                // seconds of gaps in those hours while the machine was stalled
	unexplained int                    // other gaps and failures
	costs       [len(faults)][]float64 // seconds of gaps of each fault, by its kind
}

func header() string {
	text := "commit\tclusters\thours\tstall_seconds\tunexplained"
	for _, f := range faults {
		text += "\t" + f.name + "_seconds"
	}
	return text
}

func (s slice) String() string {
	text := fmt.Sprintf("%s\t%d\t%.3f\t%.2f\t%d", s.commit, s.clusters, s.hours, s.stalls, s.unexplained)
	for _, costs := range s.costs {
		var each []string
		for _, c := range costs {
			each = append(each, fmt.Sprintf("%.2f", c))
		}
		text += "\t" + cmp.Or(strings.Join(each, ","), "-")
	}
	return text
}

func parseSlice(line string) (s slice, err error) {
	columns := strings.Fields(line)
	if want := len(strings.Fields(header())); len(columns) != want {
		return s, fmt.Errorf("%d columns, want %d", len(columns), want)
	}
	number := func(text string) float64 {
		n, wrong := strconv.ParseFloat(text, 64)
		err = cmp.Or(err, wrong)
		return n
	}
	s = slice{commit: columns[0], clusters: int(number(columns[1])), hours: number(columns[2]), stalls: number(columns[3]), unexplained: int(number(columns[4]))}
	for kind, column := range columns[5:] {
		for text := range strings.SplitSeq(column, ",") {
			if text != "-" {
				s.costs[kind] = append(s.costs[kind], number(text))
			}
		}
	}
	return s, err
}

func readLedger(path string) (ledger []slice, err error) {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for i, line := range strings.Split(strings.TrimSpace(string(text)), "\n")[1:] {
		s, err := parseSlice(line)
		if err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", path, i+2, err)
		}
		ledger = append(ledger, s)
	}
	return ledger, nil
}

func writeLedger(path string, ledger []slice) error {
	text := fmt.Appendln(nil, header())
	for _, s := range ledger {
		text = fmt.Appendln(text, s)
	}
	return vfs.WriteFileAtomic(vfs.OS{}, path, text)
}
