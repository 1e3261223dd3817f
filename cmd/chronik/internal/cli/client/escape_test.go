package client

import (
	"strings"
	"testing"
)

func TestEscapingKeepsCharactersThatSpanWrites(t *testing.T) {
	var out strings.Builder
	w := &escapingWriter{to: &out}
	for _, b := range []byte("Zürich 😀\u009b\xff\t\n") {
		if _, err := w.Write([]byte{b}); err != nil {
			t.Fatal(err)
		}
	}
	if want := `Zürich 😀\u009b\xff` + "\t\n"; out.String() != want {
		t.Errorf("%q, want %q", out.String(), want)
	}
}
