// Package trailer ends small text files with a CRC-32C of everything before it.
//
// Releases up to 0.3 wrote these files without a checksum, and must still read them after a rollback. So each kind of
// file has a Format that those releases ignore, and that they drop or move when they rewrite the file.
//
// A file that does not end in its Format has no checksum, and the caller's parser alone validates it. One fault cannot
// pass that way: if it destroys the trailer, it either leaves the content intact or leaves text that does not parse.
package trailer

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// ErrMismatch means that a file has changed since it was written.
var ErrMismatch = errors.New("its content does not match its checksum")

// Format is the text around the ten decimal digits of a checksum.
type Format struct{ Prefix, Suffix string }

// Comment is a last line for files in which # begins a comment.
var Comment = Format{"#crc32c=", "\n"}

const digits = 10

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Append adds the trailer to content.
func (f Format) Append(content []byte) []byte {
	return fmt.Appendf(content, "%s%0*d%s", f.Prefix, digits, crc32.Checksum(content, castagnoli), f.Suffix)
}

// Verify returns what comes before the trailer, and whether there is one. The only error is ErrMismatch.
func (f Format) Verify(file []byte) (content []byte, found bool, err error) {
	at := len(file) - len(f.Prefix) - digits - len(f.Suffix)
	if at < 0 || !bytes.HasPrefix(file[at:], []byte(f.Prefix)) {
		return file, false, nil
	}
	content = file[:at:at]
	if !bytes.Equal(f.Append(content), file) && !mutant.On(mutant.TrailerUnchecked) {
		return content, true, ErrMismatch
	}
	return content, true, nil
}
