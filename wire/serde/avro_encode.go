package serde

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// encode reads JSON as decode writes it. It also accepts a union's value inside an object that names its branch, as in
// Avro's own JSON encoding, and times as numbers.
func (t *avroType) encode(dst []byte, v *value, _ string) ([]byte, error) {
	e := avroEncoder{out: dst}
	if t.kind == avroBytes { // see decode
		if b, ok := e.bytesOf(t, v); ok {
			return append(dst, b...), nil
		}
	}
	err := e.value(t, v, "the value")
	return e.out, err
}

type avroEncoder struct {
	out       []byte
	steps     int
	inDefault int // above 0 inside a default, where each character of a string stands for a byte
}

func (e *avroEncoder) long(n int64) { e.out = binary.AppendVarint(e.out, n) }

func (e *avroEncoder) sized(b []byte) {
	e.long(int64(len(b)))
	e.out = append(e.out, b...)
}

func (e *avroEncoder) value(t *avroType, v *value, path string) error {
	e.steps++
	if e.steps > maxSteps || e.inDefault > maxDepth {
		return ErrTooLarge
	}
	switch {
	case t.kind == avroUnion:
		return e.union(t, v, path)
	case t.kind == avroRecord && v.kind == objectValue:
		return e.record(t, v, path)
	case t.kind == avroArray && v.kind == arrayValue, t.kind == avroMap && v.kind == objectValue:
		return e.block(t, v, path)
	case e.scalar(t, v):
		return nil
	}
	return fmt.Errorf("%s: %.60s is not a valid %s", path, v.append(nil, false), t.describe())
}

func (t *avroType) describe() string {
	switch {
	case t.kind == avroEnum:
		return fmt.Sprintf("%s (%.200s)", t, strings.Join(t.symbols, ", "))
	case t.kind == avroUnion:
		return fmt.Sprintf("union of %.200s", t.branches)
	case t.decimal && t.precision > 0:
		return fmt.Sprintf("decimal with at most %d digits before the point and %d after it",
			t.precision-t.scale, t.scale)
	case t.decimal:
		return fmt.Sprintf("decimal with at most %d digits after the point", t.scale)
	case t.kind == avroBytes || t.kind == avroFixed && !t.uuid:
		return t.String() + " in base64"
	}
	return cmp.Or(t.definition.get("logicalType").string(), t.String())
}

func (e *avroEncoder) union(t *avroType, v *value, path string) error {
	start := len(e.out)
	try := func(i int, v *value) error {
		e.out = e.out[:start]
		e.long(int64(i))
		return e.value(t.branches[i], v, path)
	}
	if i := t.branchNamed(v); i >= 0 && try(i, v.members[0]) == nil {
		return nil
	}
	var reasons []error
	var fitting, complete []*avroType // complete are those that need no default
	var encoded []byte
	for _, i := range t.branchesFor(v) {
		branch, err := t.branches[i], try(i, v)
		switch {
		case err == nil && (v.kind != objectValue || e.inDefault > 0):
			return nil
		case err == nil:
			fitting = append(fitting, branch)
			if len(branch.fields) <= len(v.members) {
				complete = append(complete, branch)
			}
			if len(complete) == 0 || complete[0] == branch {
				encoded = slices.Clone(e.out[start:])
			}
		case branch.kind != avroNull:
			reasons = append(reasons, err)
		}
	}
	switch {
	case e.steps > maxSteps:
		return ErrTooLarge
	case len(fitting) == 1 || len(complete) == 1:
		e.out = append(e.out[:start], encoded...)
		return nil
	case len(fitting) > 1:
		return fmt.Errorf("%s: it fits several branches of a union, %.200s; name one, as in {%q:%.60s}",
			path, fitting, fitting[0], v.append(nil, false))
	case len(reasons) == 1:
		return reasons[0]
	}
	return fmt.Errorf("%s: %.60s is not a valid %s", path, v.append(nil, false), t.describe())
}

// branchNamed returns the branch that the only key of an object names, or -1.
func (t *avroType) branchNamed(v *value) int {
	if v.kind != objectValue || len(v.members) != 1 {
		return -1
	}
	return slices.IndexFunc(t.branches, func(branch *avroType) bool { return branch.String() == v.members[0].key })
}

// branchesFor returns the order in which to try the branches of a union. Those that would round v come after the others,
// and integer types come last for a number such as 1.0.
func (t *avroType) branchesFor(v *value) (order []int) {
	var rounding, integers []int
	for i, branch := range t.branches {
		switch {
		case (branch.kind == avroInt || branch.kind == avroLong) && v.is(numberValue) && strings.ContainsAny(v.text, ".eE"):
			integers = append(integers, i)
		case branch.kind == avroDouble && rounds(v, 64):
			rounding = slices.Insert(rounding, 0, i)
		case branch.kind == avroFloat && rounds(v, 32):
			rounding = append(rounding, i)
		default:
			order = append(order, i)
		}
	}
	return slices.Concat(order, rounding, integers)
}

// rounds reports whether v is a number that would be decoded as another one.
func rounds(v *value, bits int) bool {
	if v.kind != numberValue {
		return false
	}
	f, _ := floatOf(v, bits) // an infinity is no Rat
	given, ok := new(big.Rat).SetString(v.text)
	kept, finite := new(big.Rat).SetString(strconv.FormatFloat(f, 'g', -1, bits))
	return !ok || !finite || given.Cmp(kept) != 0
}

func (e *avroEncoder) record(t *avroType, v *value, path string) error {
	for _, m := range v.members {
		if !slices.ContainsFunc(t.fields, func(f *avroField) bool { return f.name == m.key }) {
			return fmt.Errorf("%s: record %s has no field %.100q", path, t, m.key)
		}
	}
	for _, f := range t.fields {
		var err error
		switch m := v.get(f.name); {
		case m != nil:
			err = e.value(f.typ, m, f.label)
		case f.fallback != nil:
			e.inDefault++
			err = e.value(f.typ, f.fallback, "the default of "+f.label)
			e.inDefault--
		default:
			err = fmt.Errorf("%s of record %s is missing, and has no default", f.label, t)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (e *avroEncoder) block(t *avroType, v *value, path string) error {
	if len(v.members) > 0 {
		e.long(int64(len(v.members)))
	}
	for _, m := range v.members {
		if t.kind == avroMap {
			e.sized([]byte(m.key))
		}
		if err := e.value(t.element, m, path); err != nil {
			return err
		}
	}
	e.long(0)
	return nil
}

// scalar reports whether v fits t. If not, the caller must discard the output.
func (e *avroEncoder) scalar(t *avroType, v *value) bool {
	switch t.kind {
	case avroNull:
		return v.kind == nullValue
	case avroBoolean:
		e.out = append(e.out, byte(slices.Index([]string{"false", "true"}, v.text)))
		return v.kind == boolValue
	case avroInt, avroLong:
		n, ok := integerOf(v, t.unit)
		e.long(n)
		return ok && (t.kind == avroLong || int64(int32(n)) == n)
	case avroFloat:
		f, ok := floatOf(v, 32)
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(f)))
		return ok
	case avroDouble:
		f, ok := floatOf(v, 64)
		e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(f))
		return ok
	case avroString:
		e.sized([]byte(v.text))
		return v.kind == stringValue
	case avroEnum:
		i := slices.Index(t.symbols, v.string())
		e.long(int64(i))
		return i >= 0
	case avroBytes:
		b, ok := e.bytesOf(t, v)
		e.sized(b)
		return ok
	case avroFixed:
		b, ok := e.bytesOf(t, v)
		e.out = append(e.out, b...)
		return ok && len(b) == t.size
	}
	if !t.variableDecimal || v.kind != numberValue {
		return false
	}
	_, fraction, _ := strings.Cut(v.text, ".")
	unscaled, ok := unscaledOf(v.text, int64(len(fraction)), 0, 0)
	e.long(int64(len(fraction)))
	e.sized(unscaled)
	return ok
}

func integerOf(v *value, unit time.Duration) (int64, bool) {
	if v.kind == numberValue && strings.ContainsAny(v.text, ".eE") {
		r, ok := new(big.Rat).SetString(v.text)
		if !ok || !r.IsInt() {
			return 0, false
		}
		return r.Num().Int64(), r.Num().IsInt64()
	} else if v.kind != stringValue || unit == 0 {
		n, err := strconv.ParseInt(v.text, 10, 64)
		return n, err == nil && v.kind == numberValue
	}
	if unit == day {
		t, err := time.Parse(time.DateOnly, v.text)
		return t.Unix() / int64(day/time.Second), err == nil
	}
	t, err := time.Parse(time.RFC3339Nano, v.text)
	n := big.NewInt(t.Unix())
	n.Add(n.Mul(n, big.NewInt(int64(time.Second/unit))), big.NewInt(int64(t.Nanosecond())/int64(unit)))
	return n.Int64(), err == nil && n.IsInt64()
}

func floatOf(v *value, bits int) (float64, bool) {
	f, err := strconv.ParseFloat(v.text, bits)
	return f, err == nil && (v.kind == numberValue || slices.Contains([]string{"NaN", "Infinity", "-Infinity"}, v.text))
}

func (e *avroEncoder) bytesOf(t *avroType, v *value) (b []byte, ok bool) {
	switch {
	case e.inDefault > 0 && v.kind == stringValue:
		for _, r := range v.text {
			b = append(b, byte(r))
		}
		return b, true
	case t.decimal && v.kind == numberValue:
		return unscaledOf(v.text, t.scale, t.precision, t.size)
	case t.decimal || v.kind != stringValue:
		return nil, false
	case t.uuid:
		id, err := schemaid.ParseGUID(v.text)
		return id[:], err == nil
	}
	b, err := base64.StdEncoding.DecodeString(v.text)
	return b, err == nil
}

// unscaledOf returns number times 10^scale in two's complement, in at least size bytes. It does not round. A
// precision above 0 limits the digits.
func unscaledOf(number string, scale, precision int64, size int) ([]byte, bool) {
	r, ok := new(big.Rat).SetString(number)
	if !ok || scale < 0 || scale > maxScale || size > maxDecimalBytes {
		return nil, false
	}
	r.Mul(r, new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(scale), nil)))
	n := new(big.Int).Set(r.Num())
	if precision > 0 && int64(len(strings.TrimPrefix(n.String(), "-"))) > precision {
		return nil, false
	}
	negative := n.Sign() < 0
	if negative {
		n.Not(n)
	}
	b := n.FillBytes(make([]byte, max(size, n.BitLen()/8+1)))
	for i := 0; negative && i < len(b); i++ {
		b[i] = ^b[i]
	}
	return b, r.IsInt()
}
