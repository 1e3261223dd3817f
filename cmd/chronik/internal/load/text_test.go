package load

import (
	"encoding/binary"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
)

func inUTF16(order binary.AppendByteOrder, text string) string {
	var bytes []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		bytes = order.AppendUint16(bytes, unit)
	}
	return string(bytes)
}

// TestTextAsItIsSaved checks that the same text gives the same records, however Windows or a spreadsheet has saved it.
func TestTextAsItIsSaved(t *testing.T) {
	const text = "{\"city\":\"Zürich\"}\n\n😀\tx\n"
	want := []string{`{"city":"Zürich"}`, "", "😀\tx"}
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	for name, saved := range map[string]string{
		"as it is": text, "without the last line feed": strings.TrimSuffix(text, "\n"), "Windows": windows, "with a mark": "\ufeff" + windows,
		"UTF-16": inUTF16(binary.LittleEndian, windows), "UTF-16, big end first": inUTF16(binary.BigEndian, text),
	} {
		if got, err := allLines(strings.NewReader(saved), "text"); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q, %v, want %q", name, got, err, want)
		}
		if got, err := allLines(iotest.OneByteReader(strings.NewReader(saved)), "text"); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s, byte by byte: %q, %v, want %q", name, got, err, want)
		}
	}
}

// TestBytesBelongToTheirOwner checks that bytes which look like a byte-order mark or a line ending can be part of a
// record.
func TestBytesBelongToTheirOwner(t *testing.T) {
	const bytes = "\ufeffa\r\n\xff\xfe\x00\r\nend"
	for kind, want := range map[string][]string{"bytes": {"\ufeffa\r", "\xff\xfe\x00\r", "end"}, "whole": {bytes}} {
		if got, err := allLines(strings.NewReader(bytes), kind); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q, %v, want %q", kind, got, err, want)
		}
	}
	if got, err := allLines(strings.NewReader("\xff\xfb\xef\xbb\n\xef\xbb\xbfx"), "text"); err != nil || !slices.Equal(got, []string{"\xff\xfb\xef\xbb", "\ufeffx"}) {
		t.Errorf("what no mark begins: %q, %v", got, err)
	}
}

func allLines(r io.Reader, kind string) (all []string, err error) {
	for next := (&Reader{Input: kind}).Records(r); ; {
		record, _, err := next()
		if err == io.EOF {
			return all, nil
		} else if err != nil {
			return all, err
		}
		all = append(all, string(record.Value))
	}
}
