package testutil

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

func TestMutationsDependOnlyOnTheSeed(t *testing.T) {
	data := []byte("a corpus entry")
	entry := []reflect.Value{reflect.ValueOf(data), reflect.ValueOf("text"), reflect.ValueOf(uint16(7)), reflect.ValueOf(true)}
	draw := func(seed uint64) (inputs []string) {
		r := rand.New(rand.NewPCG(seed, 0))
		for range 1000 {
			input := mutate(r, entry)
			inputs = append(inputs, fmt.Sprintf("%q %q %d %t", input[0].Bytes(), input[1].String(), input[2].Uint(), input[3].Bool()))
		}
		return inputs
	}
	first := draw(1)
	if !slices.Equal(first, draw(1)) || slices.Equal(first, draw(2)) {
		t.Error("the inputs are not a function of the seed")
	}
	slices.Sort(first)
	if len(slices.Compact(first)) < 700 {
		t.Error("more than 300 of 1,000 inputs are repeats")
	}
	if string(data) != "a corpus entry" {
		t.Errorf("the entry became %q", data)
	}
}
