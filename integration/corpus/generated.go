package corpus

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
)

// The generated set is as large as Debian's, with as many subjects and about as many different words.
const (
	generatedPackages = 60_000
	generatedSubjects = 500
	subjectWords      = 40
	commonWords       = 20_000
)

// Generated returns a deterministic synthetic set. Each package has one to five subjects, and its description mixes
// their words with common ones, so a search for a description finds related packages.
func Generated() Set {
	rng := rand.New(rand.NewPCG(1, 2))
	set := Set{Origin: fmt.Sprintf("%d generated packages (no package lists of apt here)", generatedPackages)}
	for i := range generatedPackages {
		p := Package{
			Name: fmt.Sprintf("%s-%d", word(often(rng, commonWords)), i), Version: fmt.Sprintf("%d.%d-1", rng.IntN(9), rng.IntN(40)),
			Section: word(often(rng, 60)), Priority: "optional", Architecture: []string{"all", "amd64"}[i%2],
			Maintainer:    fmt.Sprintf("%s %s <%d@example.org>", word(often(rng, 500)), word(often(rng, 500)), i%500),
			InstalledSize: int64(often(rng, 1<<20)), Size: int64(often(rng, 1<<28)),
		}
		var description []string
		for range 1 + rng.IntN(5) {
			subject := often(rng, generatedSubjects)
			p.Tags = append(p.Tags, fmt.Sprintf("subject::%s", word(subject)))
			description = append(description, word(commonWords+subject*subjectWords+often(rng, subjectWords)), word(often(rng, commonWords)))
		}
		for range rng.IntN(8) {
			p.Depends = append(p.Depends, "lib"+word(often(rng, 5000)))
		}
		p.Description = strings.Join(description, " ")
		set.Packages = append(set.Packages, p)
	}
	return set
}

// often returns a random number below n, with small ones far more frequent, like words in text.
func often(rng *rand.Rand, n int) int { return int(math.Pow(float64(n), rng.Float64())) - 1 }

// word spells a number with syllables.
func word(n int) string {
	const first, second = "bdfgklmnprstvz", "aeiou"
	var b strings.Builder
	for n += len(first) * len(second); n > 0; n /= len(first) * len(second) {
		b.WriteByte(first[n%len(first)])
		b.WriteByte(second[n/len(first)%len(second)])
	}
	return b.String()
}
