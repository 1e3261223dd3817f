package cmdline

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/config"
)

// Suggest suggests the flag, variable or broker config that a wrong name most resembles, if any.
func Suggest(name string, known []string) string {
	for _, candidate := range known {
		if plain(candidate) == plain(name) {
			return fmt.Sprintf(": did you mean %s?", candidate)
		}
	}
	for _, key := range config.Broker.Keys() {
		if plain(key.Name) == strings.TrimPrefix(plain(name), "chronik") {
			return fmt.Sprintf(": Kafka's configs are given with --set %s=…, in CHRONIK_SET, or below set: in the file", key.Name)
		}
	}
	near, distance := "", len(strings.TrimPrefix(plain(name), "chronik"))/3+1 // allow one typo in three letters
	for _, candidate := range slices.Sorted(slices.Values(known)) {
		if d := edits(plain(candidate), plain(name)); d < distance {
			near, distance = candidate, d
		}
	}
	if near == "" {
		return ""
	}
	return fmt.Sprintf(": did you mean %s?", near)
}

var withoutSeparators = strings.NewReplacer("_", "", "-", "", ".", "")

// plain returns a name in lower case and without separators.
func plain(name string) string { return strings.ToLower(withoutSeparators.Replace(name)) }

// edits returns the edit distance between a and b.
func edits(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal = row[j+1]
			row[j+1] = min(cost, row[j]+1, diagonal+1)
		}
	}
	return row[len(b)]
}
