package main

import (
	"io"
	"math"
	"regexp"
	"strings"
	"testing"
)

// smokeSecurity uses very short windows, and checks that each row has a result and a target.
func smokeSecurity(t *testing.T, bin string) {
	var out strings.Builder
	err := bench(t.Context(), []string{"--security", "--pairs", "2", "--window", "100ms", "--fill-gb", "0.01", "--bin", bin, "--dir", t.TempDir()}, &out, io.Discard)
	if rows := regexp.MustCompile(`\| \d+\.\d{3} \|.*at most`).FindAllString(out.String(), -1); err != nil || len(rows) != len(prices) {
		t.Errorf("%v\n%s", err, &out)
	}
}

func TestInterval(t *testing.T) {
	mean, low, high := interval([]float64{1, math.E, math.E * math.E}) // logarithms with a mean and a standard deviation of 1
	half := 4.30 / math.Sqrt(3)
	if math.Abs(math.Log(mean)-1)+math.Abs(math.Log(low)-1+half)+math.Abs(math.Log(high)-1-half) > 1e-9 {
		t.Errorf("%v, from %v to %v", mean, low, high)
	}
}
