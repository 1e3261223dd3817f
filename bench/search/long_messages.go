package main

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"strings"
)

// longKinds is how many kinds of long messages are generated.
const longKinds = 3000

// messageKinds are examples of messages. Each stands for the messages that differ from it only in some of its numbers.
type messageKinds []string

var digits = regexp.MustCompile(`\d+`)

// generatedKinds returns messages of 12 to 40 words, with numbers and ids among them.
func generatedKinds() (kinds messageKinds) {
	rng := rand.New(rand.NewPCG(9, 9))
	syllables := strings.Fields("re con de in ex pro sub tran ver lo ca ti on ment al er ing ed sto mi gra par qu est ac ces si ble")
	vocabulary := make([]string, 4000)
	for i := range vocabulary {
		for range 1 + rng.IntN(3) {
			vocabulary[i] += syllables[rng.IntN(len(syllables))]
		}
	}
	for range longKinds {
		words := make([]string, 12+rng.IntN(29))
		for i := range words {
			words[i] = pick(rng, vocabulary)
			if rng.IntN(6) == 0 {
				words[i] += fmt.Sprintf(pick(rng, []string{"=%d", " %d", ":%d,", " [%d]", " %x"}), rng.Uint32()>>rng.IntN(32))
			}
		}
		kinds = append(kinds, strings.Join(words, " "))
	}
	return kinds
}

// loghubKinds returns one line of each kind in loghub's samples, which are the files SYSTEM/SYSTEM_2k.log of a directory.
func loghubKinds(dir string) (kinds messageKinds, _ error) {
	paths, _ := filepath.Glob(filepath.Join(dir, "*", "*_2k.log")) // a bad pattern finds no files
	seen := map[string]bool{}
	for _, path := range paths {
		lines, err := readLines(path)
		if err != nil {
			return nil, err
		}
		for _, line := range lines {
			if kind := digits.ReplaceAllString(line, "0"); !seen[kind] {
				seen[kind], kinds = true, append(kinds, line)
			}
		}
	}
	if len(kinds) == 0 {
		return nil, fmt.Errorf("%s has no files like HDFS/HDFS_2k.log", dir)
	}
	rand.New(rand.NewPCG(9, 9)).Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
	return kinds, nil
}

// next returns a message. A third of the numbers of each kind vary, in their last four digits.
func (kinds messageKinds) next(rng *rand.Rand) string {
	kind := skewed(rng, len(kinds))
	number := kind
	return digits.ReplaceAllStringFunc(kinds[kind], func(example string) string {
		number++
		if number%3 != 0 {
			return example
		}
		kept := max(len(example)-4, 0)
		return example[:kept] + fmt.Sprintf("%04d", rng.IntN(10_000))[:len(example)-kept]
	})
}
