package client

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

// Escape replaces control characters other than those in keep, text direction overrides and invalid UTF-8 by escape
// sequences. Within a JSON string they mean the same as the characters.
func Escape(text, keep string) string {
	if IsPlainASCII(text) {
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

// IsPlainASCII reports whether a text has only characters that are safe to print, as most do.
func IsPlainASCII(text string) bool {
	for i := range len(text) {
		if text[i]-' ' > '~'-' ' {
			return false
		}
	}
	return true
}

// Inline keeps user text on one line of a terminal. Pipes and files get it as it is.
func (a *App) Inline(text string) string {
	if a.Terminal == nil {
		return text
	}
	return Escape(text, "\t")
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
	_, err := io.WriteString(w.to, Escape(string(text[:end]), "\n\t"))
	return len(p), err
}

// GuardTerminals puts an escapingWriter in front of stdout and stderr where they are terminals.
func (a *App) GuardTerminals() {
	if cmdline.HasTerminal(a.Stdout) {
		a.Terminal, a.Stdout = a.Stdout, &escapingWriter{to: a.Stdout}
	}
	if cmdline.HasTerminal(a.Stderr) {
		a.Attended, a.Stderr = true, &escapingWriter{to: a.Stderr}
	}
}

// ShellQuoted quotes text for a shell.
func ShellQuoted(text string) string {
	plain := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_.:/@=,", r)
	}
	if text != "" && !strings.ContainsFunc(text, func(r rune) bool { return !plain(r) }) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
