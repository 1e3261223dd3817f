package main

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// binaryFormat is a kind of file whose bytes are not lines.
type binaryFormat struct {
	name   string
	at     int // the offset of magic
	magic  string
	unpack func(io.Reader) (io.Reader, error) // nil if produce cannot read it
}

var binaryFormats = []binaryFormat{
	{"gzip", 0, "\x1f\x8b\x08", func(r io.Reader) (io.Reader, error) { return gzip.NewReader(r) }},
	{"zstd", 0, "\x28\xb5\x2f\xfd", unpackZstd},
	{"zstd", 1, "\x2a\x4d\x18", unpackZstd}, // a skippable frame, with which pzstd begins
	{"bzip2", 4, "1AY&SY", func(r io.Reader) (io.Reader, error) { return bzip2.NewReader(r), nil }},
	{"xz", 0, "\xfd7zXZ\x00", nil},
	{"LZ4", 0, "\x04\x22\x4d\x18", nil},
	{"7z", 0, "7z\xbc\xaf\x27\x1c", nil},
	{"tar", 257, "ustar\x0000", nil},
	{"tar", 257, "ustar  \x00", nil},
	{"ZIP or Excel", 0, "PK\x03\x04", nil},
	{"Excel", 0, "\xd0\xcf\x11\xe0", nil},
	{"Parquet", 0, "PAR1\x15", nil},
	{"Avro", 0, "Obj\x01", nil},
	{"pickle", 0, "\x80\x04\x95", nil},
	{"pickle", 0, "\x80\x05\x95", nil},
	{"SQLite", 0, "SQLite format 3\x00", nil},
	{"PDF", 0, "%PDF-1.", nil},
}

func unpackZstd(r io.Reader) (io.Reader, error) {
	return zstd.NewReader(r, zstd.WithDecoderConcurrency(1))
}

// maxPackings is how often an input may be compressed. Twice is a common accident.
const maxPackings = 3

// unpacked returns the text of an input that may be compressed, or an error if it is a binary file.
func unpacked(r io.Reader) (io.Reader, error) {
	for range maxPackings + 1 {
		in := bufio.NewReader(r)
		// One read, so that a line from a pipe or a terminal is not held back.
		if _, err := in.Peek(1); err != nil && err != io.EOF {
			return nil, err
		}
		start, _ := in.Peek(in.Buffered())
		i := slices.IndexFunc(binaryFormats, func(f binaryFormat) bool {
			return len(start) > f.at && bytes.HasPrefix(start[f.at:], []byte(f.magic))
		})
		if i < 0 {
			return in, nil
		}
		format := binaryFormats[i]
		if format.unpack == nil {
			return nil, fmt.Errorf("the input is not text, but in the %s format: unpack it, or export it as CSV or JSON. "+
				"To store the file as one record, add --input whole", format.name)
		}
		var err error
		r, err = format.unpack(in)
		if err != nil {
			return nil, fmt.Errorf("the %s input is corrupt: %w", format.name, err)
		}
	}
	return nil, fmt.Errorf("the input is compressed more than %d times", maxPackings)
}

// extension returns that of a file in lower case, without the one that compression has added.
func extension(file string) string {
	file = strings.ToLower(file)
	for _, packed := range []string{".gz", ".zst", ".zstd", ".bz2"} {
		file = strings.TrimSuffix(file, packed)
	}
	return filepath.Ext(file)
}
