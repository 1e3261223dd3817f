package load

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/chronik-stream/chronik/internal/base/textfile"
)

// compression is a format that produce decompresses.
type compression struct {
	name   string
	at     int // the offset of magic
	magic  string
	unpack func(io.Reader) (io.Reader, error)
}

var compressions = []compression{
	{"gzip", 0, "\x1f\x8b\x08", func(r io.Reader) (io.Reader, error) { return gzip.NewReader(r) }},
	{"zstd", 0, "\x28\xb5\x2f\xfd", unpackZstd},
	{"zstd", 1, "\x2a\x4d\x18", unpackZstd}, // a skippable frame, with which pzstd begins
	{"bzip2", 4, "1AY&SY", func(r io.Reader) (io.Reader, error) { return bzip2.NewReader(r), nil }},
}

func unpackZstd(r io.Reader) (io.Reader, error) {
	return zstd.NewReader(r, zstd.WithDecoderConcurrency(1))
}

// maxPackings is how often an input may be compressed. Twice is a common accident.
const maxPackings = 3

// decoded returns the text of an input that may be compressed. It rejects a binary file by the rule of grep and git: text has no
// NUL byte near its start.
func decoded(r io.Reader) (io.Reader, error) {
	r, err := unpacked(r)
	if err != nil {
		return nil, err
	}
	text, start, err := peek(textfile.NewReader(r))
	if bytes.IndexByte(start, 0) >= 0 {
		return nil, errors.New("the input is not text, because it has NUL bytes: unpack it, or export it as CSV or JSON in UTF-8. " +
			"To store each line as it is, add --input bytes, and to store the file as one record, --input whole")
	}
	return text, err
}

// readSize is how much of an input is read at once.
const readSize = 64 << 10

// withLineFeeds converts a text whose first line ends with only a carriage return, as in Excel's "CSV (Macintosh)". It is for the formats
// in which that character has no other use. In other text it may redraw a progress bar.
func withLineFeeds(r io.Reader) (io.Reader, error) {
	in, start, err := peek(r)
	start = bytes.TrimLeft(start, "\r\n")
	if at := bytes.IndexAny(start, "\r\n"); at < 0 || at == len(start)-1 || start[at] == '\n' || bytes.HasPrefix(bytes.TrimLeft(start[at:], "\r"), []byte("\n")) {
		return in, err
	}
	return returnReplacer{in}, err
}

type returnReplacer struct{ io.Reader }

func (r returnReplacer) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	for i, c := range p[:n] {
		if c == '\r' {
			p[i] = '\n'
		}
	}
	return n, err
}

// peek returns the whole input again, and its start. It reads once, so that a line from a pipe is not held back.
func peek(r io.Reader) (whole io.Reader, start []byte, err error) {
	in := bufio.NewReaderSize(r, readSize)
	if _, err := in.Peek(1); err != nil && err != io.EOF {
		return nil, nil, err
	}
	start, err = in.Peek(in.Buffered())
	return in, start, err
}

func unpacked(r io.Reader) (io.Reader, error) {
	for range maxPackings + 1 {
		in, start, err := peek(r)
		i := slices.IndexFunc(compressions, func(c compression) bool {
			return len(start) > c.at && bytes.HasPrefix(start[c.at:], []byte(c.magic))
		})
		if i < 0 {
			return in, err
		}
		r, err = compressions[i].unpack(in)
		if err != nil {
			return nil, fmt.Errorf("the %s input is corrupt: %w", compressions[i].name, err)
		}
	}
	return nil, fmt.Errorf("the input is compressed more than %d times", maxPackings)
}

// Extension returns that of a file in lower case, without the one that compression has added.
func Extension(file string) string {
	file = strings.ToLower(file)
	for _, packed := range []string{".gz", ".zst", ".zstd", ".bz2"} {
		file = strings.TrimSuffix(file, packed)
	}
	return filepath.Ext(file)
}
