package textfile

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

type reader struct {
	in     *bufio.Reader
	begun  bool
	utf16  binary.ByteOrder // nil: bytes are passed on
	out    []byte           // decoded, and not read yet
	failed error
}

// NewReader reads a text as UTF-8, without the byte-order mark that Windows and spreadsheets put in front of it. Text
// with a UTF-16 mark is converted. Bytes without a mark are passed on as they are.
func NewReader(r io.Reader) io.Reader { return &reader{in: bufio.NewReader(r)} }

// ErrNotUTF16 means that a text has a UTF-16 byte-order mark but is not valid UTF-16.
var ErrNotUTF16 = errors.New("the text is marked as UTF-16, but is none: save it as UTF-8")

func (t *reader) Read(p []byte) (int, error) {
	if !t.begun {
		t.begun = true
		t.failed = t.readMark()
		if t.failed != nil {
			return 0, t.failed
		}
	}
	if t.utf16 == nil {
		return t.in.Read(p)
	}
	if len(t.out) == 0 && t.failed == nil {
		t.failed = t.decode()
	}
	if len(t.out) == 0 && len(p) > 0 {
		return 0, t.failed
	}
	n := copy(p, t.out)
	t.out = t.out[n:]
	return n, nil
}

// readMark reads as few bytes as possible, because the input may be interactive.
func (t *reader) readMark() error {
	for _, mark := range []struct {
		bytes string
		order binary.ByteOrder
	}{{"\xef\xbb\xbf", nil}, {"\xff\xfe", binary.LittleEndian}, {"\xfe\xff", binary.BigEndian}} {
		begin, err := t.in.Peek(1)
		if errors.Is(err, io.EOF) || err == nil && begin[0] != mark.bytes[0] {
			continue
		} else if err != nil {
			return err
		}
		begin, _ = t.in.Peek(len(mark.bytes))
		if string(begin) != mark.bytes { // a shorter text has no mark
			continue
		}
		t.utf16 = mark.order
		_, err = t.in.Discard(len(mark.bytes))
		return err
	}
	return nil
}

// decode reads at least one character, and any others that are already buffered.
func (t *reader) decode() error {
	t.out = t.out[:0]
	for len(t.out) == 0 || t.in.Buffered() >= 4 && len(t.out) < 4096 {
		first, err := t.unit()
		if err != nil {
			return err
		}
		r := rune(first)
		if utf16.IsSurrogate(r) {
			second, err := t.unit()
			if errors.Is(err, io.EOF) {
				return ErrNotUTF16
			} else if err != nil {
				return err
			}
			r = utf16.DecodeRune(r, rune(second))
			if r == utf8.RuneError {
				return ErrNotUTF16
			}
		}
		t.out = utf8.AppendRune(t.out, r)
	}
	return nil
}

func (t *reader) unit() (uint16, error) {
	var unit [2]byte
	if _, err := io.ReadFull(t.in, unit[:]); errors.Is(err, io.ErrUnexpectedEOF) {
		return 0, ErrNotUTF16
	} else if err != nil {
		return 0, err
	}
	return t.utf16.Uint16(unit[:]), nil
}
