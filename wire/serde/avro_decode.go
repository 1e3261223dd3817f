package serde

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strconv"

	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

var (
	errBranch  = errors.New("a union branch or an enum symbol is out of range")
	errBoolean = errors.New("a boolean is neither 0 nor 1")
)

func (t *avroType) decode(w *walker, f *schemaid.Frame) error {
	if t.kind == avroBytes { // Confluent's serializers write a whole payload of bytes without a length
		if t.decimal {
			return w.decimal(f.Payload, t.scale)
		}
		return w.base64(f.Payload)
	}
	w.in = f.Payload
	if err := w.avro(t, 0); err != nil || len(w.in) == 0 {
		return err
	}
	return errTrailing
}

func (w *walker) long() (int64, error) {
	n, size := binary.Varint(w.in)
	if size == 0 {
		return 0, errTruncated
	} else if size < 0 {
		return 0, errVarint
	}
	w.in = w.in[size:]
	return n, nil
}

func (w *walker) take(n int64) (b []byte, _ error) {
	if n < 0 || n > int64(len(w.in)) {
		return nil, errTruncated
	}
	b, w.in = w.in[:n], w.in[n:]
	return b, nil
}

// sized reads bytes that have their length in front.
func (w *walker) sized() ([]byte, error) {
	n, err := w.long()
	if err != nil {
		return nil, err
	}
	return w.take(n)
}

func (w *walker) index(of int) (int, error) {
	n, err := w.long()
	if err == nil && (n < 0 || n >= int64(of)) {
		err = errBranch
	}
	return int(n), err
}

// avro writes one value. Each writes at least a byte, so the limit of the output also bounds the time.
func (w *walker) avro(t *avroType, depth int) error {
	if len(w.out) > w.limit {
		return errOutput
	}
	switch t.kind {
	case avroNull:
		w.out = append(w.out, "null"...)
		return nil
	case avroInt, avroLong:
		return w.avroInteger(t)
	case avroBoolean, avroFloat, avroDouble:
		return w.avroScalar(t.kind)
	case avroString, avroBytes, avroFixed:
		return w.avroBytes(t)
	case avroEnum:
		i, err := w.index(len(t.symbols))
		if err == nil {
			w.out = appendString(w.out, t.symbols[i])
		}
		return err
	case avroUnion:
		i, err := w.index(len(t.branches))
		if err != nil {
			return err
		}
		start := len(w.out)
		err = w.avro(t.branches[i], depth)
		if err == nil && w.exact && !t.implies(i, w.out[start:]) {
			w.out = append(slices.Insert(w.out, start, []byte("{"+jsonKey(t.branches[i].String()))...), '}')
		}
		return err
	}
	switch {
	case depth == maxDepth:
		return errDepth
	case t.variableDecimal:
		return w.variableDecimal()
	case t.kind != avroRecord:
		return w.avroBlocks(t, depth)
	}
	w.out = append(w.out, '{')
	for _, f := range t.fields {
		w.out = append(w.out, f.key...)
		if err := w.avro(f.typ, depth+1); err != nil {
			return err
		}
		w.out = append(w.out, ',')
	}
	w.out = closeWith(w.out, '}')
	return nil
}

// implies reports whether the encoder chooses a branch of a union for the JSON of its value.
func (t *avroType) implies(branch int, text []byte) bool {
	if !slices.ContainsFunc(t.branches, func(other *avroType) bool { // the usual optional value needs no trial
		return other != t.branches[branch] && other.kind != avroNull ||
			text[0] == '{' && bytes.HasPrefix(text[1:], []byte(jsonKey(other.String())))
	}) || string(text) == "null" {
		return true
	}
	var e avroEncoder
	v, err := parseJSON(string(text))
	if err != nil || v.is(objectValue) && t.branchNamed(v) >= 0 || e.union(t, v, "") != nil {
		return false
	}
	chosen, _ := binary.Varint(e.out)
	return chosen == int64(branch)
}

func (w *walker) avroInteger(t *avroType) error {
	switch n, err := w.long(); {
	case err != nil:
		return err
	case t.kind == avroInt && int64(int32(n)) != n:
		return errVarint
	case t.unit != 0:
		w.out = appendTime(w.out, n, t.unit)
	default:
		w.out = strconv.AppendInt(w.out, n, 10)
	}
	return nil
}

func (w *walker) avroScalar(kind avroKind) error {
	switch b, err := w.take([...]int64{avroBoolean: 1, avroFloat: 4, avroDouble: 8}[kind]); {
	case err != nil:
		return err
	case kind == avroFloat:
		w.out = appendFloat(w.out, float64(math.Float32frombits(binary.LittleEndian.Uint32(b))), 32)
	case kind == avroDouble:
		w.out = appendFloat(w.out, math.Float64frombits(binary.LittleEndian.Uint64(b)), 64)
	case b[0] > 1:
		return errBoolean
	default:
		w.out = strconv.AppendBool(w.out, b[0] == 1)
	}
	return nil
}

func (w *walker) avroBytes(t *avroType) (err error) {
	var b []byte
	if t.kind == avroFixed {
		b, err = w.take(int64(t.size))
	} else {
		b, err = w.sized()
	}
	switch {
	case err != nil:
		return err
	case t.kind == avroString:
		return w.string(b)
	case t.decimal:
		return w.decimal(b, t.scale)
	case t.uuid:
		w.out = appendString(w.out, schemaid.GUID(b).String())
		return nil
	}
	return w.base64(b)
}

func (w *walker) variableDecimal() error {
	scale, err := w.long()
	if err != nil {
		return err
	}
	unscaled, err := w.sized()
	if err != nil {
		return err
	}
	return w.decimal(unscaled, scale)
}

// avroBlocks writes an array or a map.
func (w *walker) avroBlocks(t *avroType, depth int) error {
	brackets := "[]"
	if t.kind == avroMap {
		brackets = "{}"
	}
	w.out = append(w.out, brackets[0])
	for {
		count, err := w.long()
		if err == nil && count < 0 { // the size of the block in bytes follows
			count = -count
			_, err = w.long()
		}
		if err != nil || count == 0 {
			w.out = closeWith(w.out, brackets[1])
			return err
		}
		for range uint64(count) {
			if err := w.avroElement(t, depth); err != nil {
				return err
			}
			w.out = append(w.out, ',')
		}
	}
}

func (w *walker) avroElement(t *avroType, depth int) error {
	if t.kind == avroMap {
		key, err := w.sized()
		if err == nil {
			err = w.string(key)
		}
		if err != nil {
			return err
		}
		w.out = append(w.out, ':')
	}
	return w.avro(t.element, depth+1)
}
