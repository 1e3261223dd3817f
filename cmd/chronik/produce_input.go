package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"sync"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// maxLine bounds a record of standard input.
const maxLine = 16 << 20

// nextRecord returns the next record of the input and its line number, or io.EOF. With another error the line is 0 if
// no particular one is at fault.
type nextRecord func() (_ *kgo.Record, line int, _ error)

func failing(err error) nextRecord {
	return func() (*kgo.Record, int, error) { return nil, 0, err }
}

type inputRecord struct {
	record *kgo.Record
	line   int
	err    error // ends the input
}

// readInput opens and reads the input on a goroutine of its own, because a read from a terminal cannot be interrupted.
// If the records are no longer taken, it ends with the process.
func readInput(open func() nextRecord) <-chan inputRecord {
	records := make(chan inputRecord, 64)
	go func() {
		defer close(records)
		for next := open(); ; {
			record, line, err := next()
			if err == io.EOF {
				return
			}
			if err != nil && line > 0 {
				err = fmt.Errorf("line %d: %w", line, err)
			}
			records <- (inputRecord{record, line, err})
			if err != nil {
				return
			}
		}
	}()
	return records
}

// lineRecords makes a record of each line. kind is the value of --input.
func lineRecords(r io.Reader, kind string, skipBlank bool, parse func(line []byte) (*kgo.Record, error)) nextRecord {
	split := bufio.ScanLines // a carriage return in front of the line feed belongs to the end of the line
	switch kind {
	case "bytes":
		split = scanBytes
	case "whole":
		split = scanWhole
	}
	scanner, n := bufio.NewScanner(r), 0
	scanner.Buffer(nil, maxLine)
	scanner.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		return split(data, atEOF && scanner.Err() == nil) // after a failed read, the rest is only a part of a line
	})
	return func() (*kgo.Record, int, error) {
		for n++; scanner.Scan(); n++ {
			line := scanner.Bytes()
			if kind != "bytes" && kind != "whole" && bytes.HasPrefix(line, []byte(byteOrderMark+"{")) {
				line = line[len(byteOrderMark):]
			}
			record, err := parse(bytes.Clone(line))
			if blank := len(bytes.TrimSpace(line)) == 0; err == nil || !skipBlank || !blank {
				return record, n, err
			}
		}
		if errors.Is(scanner.Err(), bufio.ErrTooLong) {
			return nil, 0, fmt.Errorf("line %d is longer than %d MiB", n, maxLine>>20)
		}
		if err := scanner.Err(); err != nil {
			return nil, n, fmt.Errorf("the input cannot be read: %w", err)
		}
		return nil, 0, io.EOF
	}
}

// byteOrderMark also begins a later line, where CSV or JSON files were concatenated.
const byteOrderMark = "\ufeff"

// scanBytes splits at line feeds and keeps carriage returns.
func scanBytes(data []byte, atEOF bool) (advance int, token []byte, err error) {
	if i := bytes.IndexByte(data, '\n'); i >= 0 {
		return i + 1, data[:i], nil
	}
	return scanWhole(data, atEOF)
}

func scanWhole(data []byte, atEOF bool) (advance int, token []byte, err error) {
	if !atEOF || len(data) == 0 {
		return 0, nil, nil
	}
	return len(data), data, nil
}

// ledger tracks which lines are stored, so that the user can resume if producing a file fails partway.
type ledger struct {
	read    int           // the last line that was given to the client or skipped
	records int           // that were given to the client
	odd     string        // why the first suspicious record does not look like text, or ""
	failed  chan struct{} // closed with the first failure

	mu   sync.Mutex
	open map[int]bool // lines that are read but not stored, and whether a response is pending; bounded by the client's buffer
	err  error        // the first failure
	size int          // of the longest line in a batch that was too large
}

func newLedger() *ledger { return &ledger{failed: make(chan struct{}), open: map[int]bool{}} }

// add registers the next line and returns its produce callback.
func (l *ledger) add(line int, value []byte) func(*kgo.Record, error) {
	l.read = line
	l.records++
	if l.odd == "" {
		l.odd = oddity(line, value)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open[line] = true
	return func(_ *kgo.Record, err error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if err == nil {
			delete(l.open, line)
			return
		}
		l.open[line] = !errors.As(err, new(*kerr.Error)) && !errors.Is(err, kgo.ErrAborting) // a rejection is definite, but a timeout is not
		if l.err == nil {
			close(l.failed)
		}
		tooLarge := errors.Is(err, kerr.MessageTooLarge) && len(value) > l.size // lines in one batch are rejected together
		if l.err == nil || tooLarge {
			l.err = fmt.Errorf("line %d: %w", line, err)
		}
		if tooLarge {
			l.size = len(value)
		}
	}
}

// exportedRecord matches the start of what consume --json, search --json, the console's export, kcat -J and rpk write.
var exportedRecord = regexp.MustCompile(`^\{"topic":"[\w.-]+",("partition":\d+,"offset":\d+,|.*"timestamp":\d+,"partition":\d+,"offset":\d+\}$)`)

// startsAsJSON reports whether a line starts as a JSON object, or as an array of objects.
func startsAsJSON(line []byte) bool {
	rest := bytes.TrimLeft(line, "[ ")
	rest, object := bytes.CutPrefix(rest, []byte("{"))
	return string(line) == "[" || object && (len(rest) == 0 || rest[0] == '"' || rest[0] == '\'')
}

// oddity describes content that suggests a wrong file encoding or --input. The bytes are still stored unchanged,
// because they may be intended.
func oddity(line int, value []byte) string {
	switch {
	case line == 1 && exportedRecord.Match(value):
		return "The lines look like exported records, and each is stored whole, as a value. To restore their keys and values, add --input json."
	case !utf8.Valid(value) || bytes.IndexByte(value, 0) >= 0:
		return fmt.Sprintf("Line %d is not UTF-8 text, and its bytes are stored as they are. To store text, save or convert it as UTF-8 first.", line)
	case bytes.IndexByte(value, '\r') >= 0:
		return fmt.Sprintf("Line %d contains carriage returns, which do not end a record, and is stored as it is. Convert them to line feeds to get one record per line.", line)
	case startsAsJSON(value) && !json.Valid(value):
		return fmt.Sprintf("Line %d starts as JSON, but is not one valid JSON value. Such lines are stored as text, so a search finds none "+
			"of their fields. Remove comments, NaN and single quotes; `jq -c` prints one value on each line.", line)
	}
	return ""
}

func (l *ledger) failure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// state describes which lines are stored.
func (l *ledger) state(unanswered bool) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	first, due := l.read+1, 0
	for line, waits := range l.open {
		first = min(first, line)
		if waits {
			due++
		}
	}
	stored := "stored"
	if unanswered {
		stored = "sent, which with --acks 0 is all that is known"
	}
	text := fmt.Sprintf("Lines 1 to %d are %s. Go on from line %d.", first-1, stored, first)
	switch {
	case first == 1:
		text = "No line is known to be stored. Go on from line 1."
	case l.records == 0: // the earlier lines were a header, or blank
		text = "No record is stored."
	case first == 2:
		text = fmt.Sprintf("Line 1 is %s. Go on from line 2.", stored)
	}
	if after := l.read - (first - 1) - len(l.open); after > 0 {
		text += fmt.Sprintf(" Of the lines after it %d are stored, too, and would be there twice.", after)
	}
	if due > 0 {
		text += fmt.Sprintf(" %d more may be: the node has not answered yet.", due)
	}
	return text
}
