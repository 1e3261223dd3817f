package load

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/twmb/franz-go/pkg/kgo"
)

// jsonShape says how JSON values, instead of lines, divide an input into records.
type jsonShape string

const (
	byLines  jsonShape = "" // any text
	inLines  jsonShape = "JSON Lines"
	inArrays jsonShape = "a JSON array"
	indented jsonShape = "JSON objects that span several lines"
)

var (
	jsonStart     = regexp.MustCompile(`^\s*(\[\s*\{|\{\s*\n)\s*"`)
	arrayOfObject = regexp.MustCompile(`^\[\s*[{\]]`) // or an empty one
)

// shapeOf reads the first JSON values of an input, if it starts with one, and returns the whole input again.
//
// Lines are the default, because logs start with brackets too, and a line may be a value that is an array. So the first
// value must span several lines, and be followed by another of its kind or by nothing. An array in one line must be the
// whole input, and splits must accept it.
func shapeOf(r io.Reader, splits func(array []byte) bool) (_ jsonShape, whole io.Reader, _ error) {
	var seen bytes.Buffer
	limited := &io.LimitedReader{R: r, N: MaxLine}
	in := json.NewDecoder(io.TeeReader(limited, &seen))
	whole = io.MultiReader(&seen, r)
	in.More() // reads up to the first character that is not a space
	start := bytes.TrimSpace(seen.Bytes())
	if len(start) == 0 || start[0] != '[' && start[0] != '{' {
		return byLines, whole, nil
	}
	shape := map[byte]jsonShape{'[': inArrays, '{': indented}[start[0]]
	var first json.RawMessage
	err := in.Decode(&first)
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF) && limited.N == 0 && shape == inArrays:
		return shape, whole, nil
	case err != nil:
		return byLines, whole, brokenJSON(seen.Bytes())
	case bytes.IndexByte(first, '\n') < 0 && shape != inArrays:
		return inLines, whole, nil
	case bytes.IndexByte(first, '\n') < 0 && !splits(first):
		return byLines, whole, nil
	}
	in.More()
	rest := bytes.TrimSpace(seen.Bytes()[in.InputOffset():])
	if len(rest) == 0 {
		return shape, whole, nil
	}
	if bytes.IndexByte(first, '\n') >= 0 && rest[0] == first[0] {
		offset := in.InputOffset()
		if in.Decode(new(json.RawMessage)) == nil || jsonStart.Match(seen.Bytes()[offset:]) {
			return shape, whole, nil
		}
	}
	return byLines, whole, nil
}

// brokenJSON returns an error if a text clearly starts as JSON of several lines, whose lines would be useless records.
func brokenJSON(text []byte) error {
	syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(json.RawMessage)))
	if !ok || !jsonStart.Match(text) {
		return nil
	}
	read := text[:min(int(syntax.Offset), len(text))]
	if !bytes.Contains(bytes.TrimSpace(read), []byte("\n")) {
		return nil
	}
	return fmt.Errorf("the input starts as JSON, but is invalid in line %d: %w\nTo produce each line as it is, add --input text",
		1+bytes.Count(bytes.TrimRight(read, " \t\r\n"), []byte("\n")), syntax)
}

// jsonRecords makes a record of each value, or of each element of the arrays, without its indentation. It numbers the
// values as if each were a line.
func jsonRecords(r io.Reader, shape jsonShape, parse func(line []byte) (*kgo.Record, error)) Next {
	limited := &io.LimitedReader{R: r}
	in, n, inside := json.NewDecoder(limited), 0, false
	next := func() (value json.RawMessage, err error) {
		for shape == inArrays && (!inside || !in.More()) {
			bracket, err := in.Token()
			switch {
			case err == io.EOF && inside:
				return nil, io.ErrUnexpectedEOF
			case err != nil:
				return nil, err
			case !inside && bracket != json.Delim('['):
				return nil, errors.New("other text follows the array")
			}
			inside = !inside
		}
		err = in.Decode(&value)
		if err == io.EOF && inside {
			err = io.ErrUnexpectedEOF
		}
		return value, err
	}
	return func() (*kgo.Record, int, error) {
		n++
		limited.N = MaxLine
		value, err := next()
		switch {
		case err != nil && limited.N == 0:
			return nil, n, fmt.Errorf("the value is longer than %d MiB", MaxLine>>20)
		case err == io.EOF:
			return nil, 0, err
		case err != nil:
			return nil, n, fmt.Errorf("invalid JSON: %w", err)
		}
		var line bytes.Buffer
		_ = json.Compact(&line, value) // it is valid
		record, err := parse(line.Bytes())
		return record, n, err
	}
}
