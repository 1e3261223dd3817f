package category

import (
	"cmp"
	"context"
	"hash/fnv"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const (
	// manyWords is how many different words in one place show that it varies. Fewer are more likely different events, such as
	// started, paused and stopped. Two words are enough if another message has a variable there.
	manyWords = 4
	// leastWords must remain in a pattern. Its first word always does.
	leastWords = 2
	// maxRounds bounds the words of a pattern that can become wildcards.
	maxRounds = 8
)

// Pattern is a mask, or the text of a Group.
type Pattern struct {
	text   string
	tokens []token
}

// token is a word or a wildcard of a Pattern.
type token struct {
	text string
	at   int
}

// Parse reads the text of a pattern.
func Parse(text string) Pattern {
	p, at := Pattern{text: text}, 0
	for piece := range pieces([]byte(text)) {
		at += strings.Index(text[at:], string(piece.text))
		last := len(p.tokens) - 1
		afterVariable := last >= 0 && p.tokens[last].text == variable
		switch {
		case string(piece.text) != variable:
			if piece.isWord() {
				p.tokens = append(p.tokens, token{text[at : at+len(piece.text)], at})
			}
		case last >= 0 && p.tokens[last].text == anyWord && p.tokens[last].at == at-1:
		case strings.HasPrefix(text[at:], anyWord):
			p.tokens = append(p.tokens, token{anyWord, at})
		case !afterVariable:
			p.tokens = append(p.tokens, token{variable, at})
		}
		at += len(piece.text)
	}
	return p
}

// Covers reports whether every message with the pattern other also has p.
func (p Pattern) Covers(other Pattern) bool {
	return slices.EqualFunc(p.tokens, other.tokens, func(ours, theirs token) bool {
		return ours.text == anyWord || ours.text == theirs.text
	})
}

// Words returns the words that every message of p has.
func (p Pattern) Words() (words []string) {
	for _, t := range p.tokens {
		if t.isWord() {
			words = append(words, t.text)
		}
	}
	return words
}

// Regexp returns an expression that matches the messages of p and some others, in the form that Elasticsearch returns.
func (p Pattern) Regexp() string {
	var out strings.Builder
	for _, word := range p.Words() {
		out.WriteString(".*?" + regexp.QuoteMeta(word))
	}
	return out.String() + ".*?"
}

func (t token) isWord() bool { return t.text[0] != '*' }

// widened returns p with anyWord in one place. Spaces keep it apart from a variable, and from the rest of a word in Chinese.
func (p Pattern) widened(place int) Pattern {
	t := p.tokens[place]
	if t.text == anyWord {
		return p
	}
	end := t.at + len(t.text)
	if t.text == variable { // it may have several stars, with brackets between them
		next := len(p.text)
		if place+1 < len(p.tokens) {
			next = p.tokens[place+1].at
		}
		end = strings.LastIndex(p.text[:next], variable) + len(variable)
	}
	before, after := p.text[:t.at], p.text[end:]
	if strings.HasSuffix(before, variable) {
		before += " "
	}
	if strings.HasPrefix(after, variable) {
		after = " " + after
	}
	return Parse(before + anyWord + after)
}

// key identifies the tokens of p, with anyWord in one place unless that is -1.
func (p Pattern) key(place int) string {
	var out strings.Builder
	for i, t := range p.tokens {
		if i == place {
			t.text = anyWord
		}
		out.WriteString(t.text)
		out.WriteByte(' ')
	}
	return out.String()
}

// Group is one kind of message. It has exactly the messages that its pattern covers and that none of Except does.
type Group struct {
	Text    string
	Members []string
	Except  []string // the texts of other groups
}

// Merge groups patterns. The result does not depend on their order. The error is that of ctx.
func Merge(ctx context.Context, texts []string) ([]Group, error) {
	given := make([]Pattern, len(texts))
	for i, text := range texts {
		given[i] = Parse(text)
	}
	slices.SortFunc(given, longestFirst)
	patterns := distinct(given)
	for range maxRounds {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		merged := distinct(mergeOnce(patterns))
		if len(merged) == len(patterns) {
			break
		}
		patterns = merged
	}
	return assign(ctx, given, patterns)
}

// longestFirst prefers, among equal patterns, the text that shows the most variables.
func longestFirst(a, b Pattern) int {
	return cmp.Or(len(b.text)-len(a.text), strings.Compare(a.text, b.text))
}

// distinct keeps the first of the patterns that differ only in punctuation.
func distinct(patterns []Pattern) (kept []Pattern) {
	seen := make(map[string]bool, len(patterns))
	for _, p := range patterns {
		if key := p.key(-1); !seen[key] {
			seen[key] = true
			kept = append(kept, p)
		}
	}
	return kept
}

// variant is one place of one pattern. Those with the same hash are patterns that differ only in that place.
type variant struct {
	hash           uint64
	pattern, place int32
}

// variantsOf lists the places of the patterns that may become wildcards, sorted by hash.
func variantsOf(patterns []Pattern) (variants []variant) {
	var hashes []uint64
	for i, p := range patterns {
		sum, words := uint64(len(p.tokens)), 0
		hashes = hashes[:0]
		for place, t := range p.tokens {
			hashes = append(hashes, hashOf(place, t.text))
			sum += hashes[place]
			words += oneIf(t.isWord())
		}
		first := slices.IndexFunc(p.tokens, token.isWord)
		for place := first + 1; place < len(p.tokens); place++ {
			if words-oneIf(p.tokens[place].isWord()) >= leastWords {
				variants = append(variants, variant{sum - hashes[place] + hashOf(place, ""), int32(i), int32(place)})
			}
		}
	}
	slices.SortFunc(variants, func(a, b variant) int {
		return cmp.Or(cmp.Compare(a.hash, b.hash), cmp.Compare(a.pattern, b.pattern))
	})
	return variants
}

func hashOf(place int, text string) uint64 {
	h := fnv.New64a()
	h.Write([]byte{byte(place), byte(place >> 8)})
	h.Write([]byte(text))
	sum := h.Sum64()
	return (sum ^ sum>>32) * 0x9e3779b97f4a7c15 // sums of plain FNV hashes collide
}

// mergeOnce replaces the patterns that differ in one varying place by one pattern. The largest sets go first.
func mergeOnce(patterns []Pattern) (merged []Pattern) {
	var sets [][]variant
	for rest := variantsOf(patterns); len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].hash == rest[0].hash {
			n++
		}
		if n > 1 {
			sets = append(sets, rest[:n])
		}
		rest = rest[n:]
	}
	slices.SortStableFunc(sets, func(a, b []variant) int { return len(b) - len(a) })
	used := make([]bool, len(patterns))
	for _, set := range sets {
		place := int(set[0].place)
		wide := patterns[set[0].pattern].widened(place)
		set = slices.DeleteFunc(set, func(v variant) bool { return used[v.pattern] || !wide.Covers(patterns[v.pattern]) })
		if !varies(patterns, set) {
			continue
		}
		merged = append(merged, wide)
		for _, v := range set {
			used[v.pattern] = true
		}
	}
	for i, p := range patterns {
		if !used[i] {
			merged = append(merged, p)
		}
	}
	return merged
}

// varies reports whether the place in which some patterns differ is a variable part of one message.
func varies(patterns []Pattern, set []variant) bool {
	words, least := 0, manyWords
	for _, v := range set {
		switch t := patterns[v.pattern].tokens[v.place]; {
		case t.text == anyWord:
			least = 1
		case t.text == variable:
			least = min(least, 2)
		case t.namesError():
			return false
		default:
			words++
		}
	}
	return words >= least
}

// namesError reports whether a word is like IOException, TypeError or ECONNRESET. Each is a kind of message, however many there are.
func (t token) namesError() bool { return errorName.MatchString(t.text) }

var errorName = regexp.MustCompile(`\w(Exception|Error)\.?$|^E[A-Z]{4,}\.?$`)

// assign gives each of given to the first pattern that covers it. The widest patterns come first.
func assign(ctx context.Context, given, patterns []Pattern) ([]Group, error) {
	wildcards := func(p Pattern) int { return strings.Count(p.text, anyWord) }
	slices.SortFunc(patterns, func(a, b Pattern) int { return cmp.Or(wildcards(b)-wildcards(a), longestFirst(a, b)) })
	exact, wide := map[string]int{}, map[int][]int{} // the others by their number of tokens
	for i, p := range patterns {
		if wildcards(p) == 0 {
			exact[p.key(-1)] = i
		} else {
			wide[len(p.tokens)] = append(wide[len(p.tokens)], i)
		}
	}
	groups := make([]Group, len(patterns))
	except := map[[2]int]bool{}
	for _, member := range given {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		first := -1
		for _, i := range wide[len(member.tokens)] {
			switch {
			case !patterns[i].Covers(member):
			case first < 0:
				first = i
			default:
				except[[2]int{i, first}] = true
			}
		}
		if first < 0 {
			first = exact[member.key(-1)]
		}
		groups[first].Text = patterns[first].text
		groups[first].Members = append(groups[first].Members, member.text)
	}
	for _, pair := range slices.SortedFunc(maps.Keys(except), func(a, b [2]int) int { return a[1] - b[1] }) {
		groups[pair[0]].Except = append(groups[pair[0]].Except, patterns[pair[1]].text)
	}
	return slices.DeleteFunc(groups, func(g Group) bool { return len(g.Members) == 0 }), nil
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}
