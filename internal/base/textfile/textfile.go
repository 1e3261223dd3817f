// Package textfile decodes user-supplied text files, whatever encoding their editor or shell used. All such input goes
// through it, because a byte-order mark would otherwise silently become part of a password or hide a certificate.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
)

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
	text, err := io.ReadAll(NewReader(file))
	if errors.Is(err, ErrNotUTF16) { // the others name the file
		err = fmt.Errorf("%s: %w", file.Name(), err)
	}
	return text, err
}

// PEM removes the byte-order marks from concatenated files, such as certificate chains. Package pem would skip a block
// that follows one.
func PEM(text []byte) []byte { return bytes.ReplaceAll(text, []byte("\ufeff"), nil) }
