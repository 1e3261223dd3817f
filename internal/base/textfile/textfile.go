// Package textfile decodes user-supplied text files, whatever encoding their editor or shell used. All such input goes
// through it, because a byte-order mark would otherwise silently become part of a password or hide a certificate.
package textfile

import (
	"bytes"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewReader reads a text as UTF-8, without the byte-order mark that Windows and spreadsheets put in front of it. Text
// with a UTF-16 mark is converted, and what is invalid in it becomes U+FFFD. Bytes without a mark are passed on as they are.
// The first read waits for three bytes, so do not use it on a terminal.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Read reads a whole file as NewReader does.
func Read(path string) ([]byte, error) { return read(path, os.Open) }

// ReadRegular is Read with OpenRegular.
func ReadRegular(path string) ([]byte, error) { return read(path, OpenRegular) }

func read(path string, open func(string) (*os.File, error)) ([]byte, error) {
	file, err := open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(NewReader(file))
}

// PEM removes the byte-order marks from concatenated files, such as certificate chains. Package pem would skip a block
// that follows one.
func PEM(text []byte) []byte { return bytes.ReplaceAll(text, []byte("\ufeff"), nil) }
