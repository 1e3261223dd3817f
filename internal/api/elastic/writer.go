package elastic

import (
	"bytes"
	"encoding/json"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// writer appends JSON without reflection, because a response may have 10,000 hits. It inserts commas automatically.
type writer struct {
	buf []byte

	memory  *budget.Meter // accounts for buf; after its error, further output is dropped
	counted int           // the capacity of buf that is counted
}

// fits counts the memory for n more bytes, and reports whether there is enough.
func (w *writer) fits(n int) bool {
	if size := max(cap(w.buf), len(w.buf)+n); size > w.counted {
		_ = w.memory.Add(answerByteCost * int64(size-w.counted))
		w.counted = size
	}
	if w.memory.Err() != nil {
		w.buf = w.buf[:0]
		return false
	}
	return true
}

func (w *writer) comma() {
	if len(w.buf) == 0 {
		return
	}
	switch w.buf[len(w.buf)-1] { // outside of strings, which end with a quote
	case '{', '[', ':':
	default:
		w.buf = append(w.buf, ',')
	}
}

// open begins an object or an array.
func (w *writer) open(bracket byte) {
	w.comma()
	w.buf = append(w.buf, bracket)
}

func (w *writer) close(bracket byte) { w.buf = append(w.buf, bracket) }

// key writes a member's name. The caller writes the value next.
func (w *writer) key(name string) *writer {
	w.string(name)
	w.buf = append(w.buf, ':')
	return w
}

// raw writes a value that is JSON already.
func (w *writer) raw(value []byte) {
	if !w.fits(len(value)) {
		return
	}
	w.comma()
	w.buf = append(w.buf, value...)
}

func (w *writer) int(v int64) {
	w.comma()
	w.buf = strconv.AppendInt(w.buf, v, 10)
}

func (w *writer) bool(v bool) {
	w.comma()
	w.buf = strconv.AppendBool(w.buf, v)
}

func (w *writer) null() { w.raw([]byte("null")) }

// float writes a number, or null for NaN and infinities.
func (w *writer) float(v float64) {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		w.null()
		return
	}
	w.comma()
	format := byte('f')
	if size := math.Abs(v); size != 0 && (size < 1e-6 || size >= 1e21) {
		format = 'e'
	}
	w.buf = strconv.AppendFloat(w.buf, v, format, -1, 64)
}

// string writes text; bytes that are not UTF-8 become U+FFFD.
func (w *writer) string(text string) {
	if !w.fits(len(text)) {
		return
	}
	w.comma()
	w.buf = append(w.buf, '"')
	for from := 0; from < len(text); {
		i := from
		for i < len(text) && text[i] >= ' ' && text[i] < utf8.RuneSelf && text[i] != '"' && text[i] != '\\' {
			i++
		}
		w.buf = append(w.buf, text[from:i]...)
		if i == len(text) {
			break
		}
		r, size := utf8.DecodeRuneInString(text[i:])
		w.rune(r)
		from = i + size
	}
	w.buf = append(w.buf, '"')
}

func (w *writer) rune(r rune) {
	switch {
	case r == '"' || r == '\\':
		w.buf = append(w.buf, '\\', byte(r))
	case r == '\n':
		w.buf = append(w.buf, `\n`...)
	case r < ' ':
		const digits = "0123456789abcdef"
		w.buf = append(w.buf, '\\', 'u', '0', '0', digits[r>>4], digits[r&15])
	default:
		w.buf = utf8.AppendRune(w.buf, r)
	}
}

// any writes a value of a field or a sort key.
func (w *writer) any(v any) {
	switch v := v.(type) {
	case nil:
		w.null()
	case string:
		w.string(v)
	case int64:
		w.int(v)
	case float64:
		w.float(v)
	case bool:
		w.bool(v)
	default:
		w.marshal(v)
	}
}

// marshal writes a value with encoding/json. The value is Chronik's own data, so encoding cannot fail.
func (w *writer) marshal(v any) {
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		panic(err)
	}
	w.raw(bytes.TrimSuffix(out.Bytes(), []byte("\n")))
}
