package testutil

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Fuzz is f.Fuzz. If CHRONIK_VARIANTS is set, it also runs target on mutations of each corpus entry that depend only on the
// seed. Go's own fuzzer cannot do that: its inputs depend on timing and on a cache, even with a fixed seed.
//
// Entry n gets CHRONIK_VARIANTS/(n+10) mutations, so that a corpus of hundreds takes only a few times as long as one of ten.
func Fuzz(f *testing.F, target any) {
	f.Helper()
	text := os.Getenv("CHRONIK_VARIANTS")
	if text == "" {
		f.Fuzz(target)
		return
	}
	variants, err := strconv.Atoi(text)
	if err != nil {
		f.Fatalf("CHRONIK_VARIANTS: %v", err)
	}
	seed, entries, run := Seed(f), 0, reflect.ValueOf(target)
	f.Fuzz(reflect.MakeFunc(run.Type(), func(args []reflect.Value) []reflect.Value {
		t, entry := args[0].Interface().(*testing.T), args[1:]
		random := rand.New(rand.NewPCG(seed, uint64(entries)))
		for n := range variants / (entries + 10) {
			if input := mutate(random, entry); !t.Run(strconv.Itoa(n), func(t *testing.T) { try(t, run, input) }) {
				break
			}
		}
		entries++
		return run.Call(args) // last, as it may change the entry or skip the test
	}).Interface())
}

// try runs a target, and prints an input that fails as a file for testdata/fuzz.
func try(t *testing.T, target reflect.Value, input []reflect.Value) {
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		var file strings.Builder
		for _, v := range input {
			if v.Kind() == reflect.Slice {
				fmt.Fprintf(&file, "[]byte(%q)\n", v.Bytes())
			} else {
				fmt.Fprintf(&file, "%s(%#v)\n", v.Type(), v.Interface())
			}
		}
		t.Logf("the input:\ngo test fuzz v1\n%s", &file)
	})
	args := []reflect.Value{reflect.ValueOf(t)}
	for _, v := range input {
		if v.Kind() == reflect.Slice {
			v = reflect.ValueOf(slices.Clone(v.Bytes())) // the target may change it
		}
		args = append(args, v)
	}
	target.Call(args)
}

// edges are the numbers at which lengths, offsets and their sums go wrong.
var edges = []int64{0, 1, -1, math.MaxInt8, math.MaxUint8, math.MaxInt16, math.MaxUint16, math.MaxInt32, math.MinInt32, math.MaxUint32, math.MaxInt64, math.MinInt64}

// mutate returns a copy of entry with one to four changes.
func mutate(r *rand.Rand, entry []reflect.Value) []reflect.Value {
	input := slices.Clone(entry)
	for range 1 + r.IntN(4) {
		i := r.IntN(len(input))
		var changed any
		switch v := input[i]; {
		case v.Kind() == reflect.Slice:
			changed = mutateBytes(r, slices.Clone(v.Bytes()))
		case v.Kind() == reflect.String:
			changed = mutateBytes(r, []byte(v.String()))
		case v.Kind() == reflect.Bool:
			changed = !v.Bool()
		default:
			changed = mutateNumber(r, v.Convert(reflect.TypeFor[int64]()).Int())
		}
		input[i] = reflect.ValueOf(changed).Convert(input[i].Type())
	}
	return input
}

func mutateNumber(r *rand.Rand, n int64) int64 {
	switch r.IntN(3) {
	case 0:
		return n + r.Int64N(17) - 8
	case 1:
		return edges[r.IntN(len(edges))]
	}
	return int64(r.Uint64() >> r.IntN(64))
}

func mutateBytes(r *rand.Rand, b []byte) []byte {
	if len(b) == 0 {
		return append(b, byte(r.Uint32()))
	}
	at := r.IntN(len(b))
	end := at + 1 + r.IntN(min(len(b)-at, 32))
	number := uint64(mutateNumber(r, int64(b[at])))
	switch r.IntN(10) {
	case 0:
		b[at] ^= 1 << r.IntN(8)
	case 1:
		b[at] = byte(number)
	case 2:
		copy(b[at:], binary.BigEndian.AppendUint64(nil, number)[8-2<<r.IntN(3):])
	case 3:
		copy(b[at:], binary.LittleEndian.AppendUint64(nil, number)[:2<<r.IntN(3)])
	case 4:
		copy(b[at:], binary.AppendUvarint(nil, number))
	case 5:
		copy(b[r.IntN(len(b)):], b[at:end])
	case 6:
		return slices.Insert(b, r.IntN(len(b)+1), slices.Clone(b[at:end])...)
	case 7:
		return slices.Insert(b, at, byte(r.Uint32()))
	case 8:
		return slices.Delete(b, at, end)
	default:
		return b[:at]
	}
	return b
}
