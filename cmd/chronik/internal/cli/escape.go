package cli

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
)

// Names and records come from any client. On a terminal, their control characters could move the cursor, set the title
// or forge lines, so run puts an escapingWriter in front of every terminal, whatever the command prints.

// escape replaces control characters other than those in keep, text direction overrides and invalid UTF-8 by escape
// sequences. Within a JSON string they mean the same as the characters.
func escape(text, keep string) string {
	if isPlainASCII(text) {
		return text
	}
	var out strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&out, `\x%02x`, text[0])
		case strings.ContainsRune(keep, r) || !unicode.IsControl(r) && !unicode.Is(unicode.Bidi_Control, r):
			out.WriteString(text[:size])
		case r == '\n':
			out.WriteString(`\n`)
		case r == '\t':
			out.WriteString(`\t`)
		default:
			fmt.Fprintf(&out, `\u%04x`, r)
		}
		text = text[size:]
	}
	return out.String()
}

// isPlainASCII reports whether a text has only characters that are safe to print, as most do.
func isPlainASCII(text string) bool {
	for i := range len(text) {
		if text[i]-' ' > '~'-' ' {
			return false
		}
	}
	return true
}

// inline keeps user text on one line of a terminal. Pipes and files get it as it is.
func (a *app) inline(text string) string {
	if a.terminal == nil {
		return text
	}
	return escape(text, "\t")
}

// escapingWriter escapes everything but line feeds and tabs.
type escapingWriter struct {
	to io.Writer

	mu      sync.Mutex
	partial []byte // the beginning of a character whose end comes with the next write
}

func (w *escapingWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := append(w.partial, p...)
	end := len(text)
	for i := max(0, end-utf8.UTFMax+1); i < end; i++ {
		if utf8.RuneStart(text[i]) && !utf8.FullRune(text[i:]) {
			end = i
		}
	}
	w.partial = text[end:]
	_, err := io.WriteString(w.to, escape(string(text[:end]), "\n\t"))
	return len(p), err
}

// guardTerminals puts an escapingWriter in front of stdout and stderr where they are terminals.
func (a *app) guardTerminals() {
	if cmdline.HasTerminal(a.stdout) {
		a.terminal, a.stdout = a.stdout, &escapingWriter{to: a.stdout}
	}
	if cmdline.HasTerminal(a.stderr) {
		a.attended, a.stderr = true, &escapingWriter{to: a.stderr}
	}
}
