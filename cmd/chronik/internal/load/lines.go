package load

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

// lineRecords makes a record of each line. kind is the value of --input.
func lineRecords(r io.Reader, kind string, skipBlank bool, parse func(line []byte) (*kgo.Record, error)) Next {
	split := bufio.ScanLines // a carriage return in front of the line feed belongs to the end of the line
	switch kind {
	case "bytes":
		split = scanBytes
	case "whole":
		split = scanWhole
	}
	scanner, n := bufio.NewScanner(r), 0
	scanner.Buffer(make([]byte, readSize), MaxLine)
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
			return nil, 0, fmt.Errorf("line %d is longer than %d MiB", n, MaxLine>>20)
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

// exportedRecord matches the start of what consume --json, search --json, the console's export, kcat -J and rpk write.
var exportedRecord = regexp.MustCompile(`^\{"topic":"[\w.-]+",("partition":\d+,"offset":\d+,|.*"timestamp":\d+,"partition":\d+,"offset":\d+\}$)`)

// startsAsJSON reports whether a line starts as a JSON object, or as an array of objects.
func startsAsJSON(line []byte) bool {
	rest := bytes.TrimLeft(line, "[ ")
	rest, object := bytes.CutPrefix(rest, []byte("{"))
	return string(line) == "[" || object && (len(rest) == 0 || rest[0] == '"' || rest[0] == '\'')
}

func isJSON(text []byte) bool {
	l := jsonlex.New(text)
	l.Value(0)
	return l.End() == nil
}

// Oddity describes content that suggests a wrong file encoding or --input. The bytes are still stored unchanged,
// because they may be intended.
func Oddity(line int, value []byte) string {
	switch {
	case line == 1 && exportedRecord.Match(value):
		return "The lines look like exported records, and each is stored whole, as a value. To restore their keys and values, add --input json."
	case !utf8.Valid(value) || bytes.IndexByte(value, 0) >= 0:
		return fmt.Sprintf("Line %d is not UTF-8 text, and its bytes are stored as they are. To store text, save or convert it as UTF-8 first.", line)
	case bytes.IndexByte(value, '\r') >= 0:
		return fmt.Sprintf("Line %d contains carriage returns, which do not end a record, and is stored as it is. Convert them to line feeds to get one record per line.", line)
	case startsAsJSON(value) && !isJSON(value):
		return fmt.Sprintf("Line %d starts as JSON, but is not one valid JSON value. Such lines are stored as text, so a search finds none "+
			"of their fields. Remove comments, NaN and single quotes; `jq -c` prints one value on each line.", line)
	}
	return ""
}
