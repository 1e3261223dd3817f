package exec

import (
	"math/rand/v2"
	"testing"

	"github.com/chronik-stream/chronik/index/mapping"
)

func TestPlainPhraseAgreesWithTokens(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"a", "B", "1", "2", "é", " ", " ", " ", ".", "-", ",", "_", "'", "\n", `\`, "n", "\x1b[", "m"}
	text := func(n int) (out []byte) {
		for range n {
			out = append(out, pieces[rng.IntN(len(pieces))]...)
		}
		return out
	}
	field, found := mapping.Field{Path: "m"}.WordField(), 0
	for range 200_000 {
		n := phraseNode{field: field}
		for _, token := range field.Analyze(text(4)) {
			n.terms = append(n.terms, phraseTerm{string(token.Term), token.Position})
		}
		value := text(16)
		has, known := newPlainPhrase(n).occursIn(value)
		if known && has != n.occursIn(value) {
			t.Fatalf("phrase %v in %q: got %v", n.terms, value, has)
		}
		if has {
			found++
		}
	}
	if found < 100 {
		t.Errorf("only %d texts had their phrase", found)
	}
}
