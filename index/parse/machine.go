package parse

import (
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Package regexp/syntax compiles a grok pattern, and this file runs it by backtracking. Package regexp cannot: it has no
// assertions, and no way to end a match after a number of steps. A timeout would let two nodes read one line differently.
//
// A loop is entered at each position of the text at most once, because a second attempt would fail like the first. So
// patterns like (a+)+b and .*a.*b.*c take linear time, and only a huge one reaches the limit on steps.

const (
	// All patterns together may take stepsPerByte for each byte of a record, up to maxMatchSteps, which takes about 0.2 s. A
	// usual pattern needs 5 to 50.
	stepsPerByte, maxMatchSteps = 1000, 1 << 25
	maxChoices                  = 1 << 20 // a greedy .* leaves one for each character
	maxVisitBits                = 1 << 26
)

// program is a compiled expression, or the inside of one of its assertions.
type program struct {
	code  []instruction
	start uint32
	loops int
}

type instruction struct {
	syntax.Inst
	ascii     [2]uint64 // the ASCII characters that it matches
	loop      int       // 1 + its number among the first instructions of loops; 0 for the others
	mark      int       // what a capture sets in machine.marks, or -1
	assertion *lookaround
}

// lookaround is (?=…), (?!…), (?<=…), (?<!…), or the atomic group (?>…).
type lookaround struct {
	inside         *program
	behind         int // characters
	negated, takes bool
}

// compileProgram compiles an expression whose named groups have their index in groups as their name.
func compileProgram(tree *syntax.Regexp, groups []group) (*program, *Error) {
	numbers, assertions := map[int]int{}, map[int]*lookaround{} // by the number of a capture
	for todo := []*syntax.Regexp{tree}; len(todo) > 0; todo = todo[1:] {
		re := todo[0]
		if n, err := strconv.Atoi(re.Name); err == nil && n < len(groups) && groups[n].opener == "" {
			numbers[re.Cap] = n
		} else if err == nil && n < len(groups) {
			a, err := compileLookaround(re.Sub[0], groups, groups[n])
			if err != nil {
				return nil, err
			}
			assertions[re.Cap] = a
			re.Sub[0] = &syntax.Regexp{Op: syntax.OpEmptyMatch}
		}
		todo = append(todo, re.Sub...)
	}
	compiled, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return nil, errorAt(0, "%v", err)
	}
	p := &program{code: make([]instruction, len(compiled.Inst)), start: uint32(compiled.Start)}
	for pc, inst := range compiled.Inst {
		in := instruction{Inst: inst, mark: -1}
		if n, isField := numbers[int(inst.Arg/2)]; inst.Op == syntax.InstCapture && isField {
			in.mark = 2*n + int(inst.Arg%2)
		} else if inst.Op == syntax.InstCapture && inst.Arg%2 == 0 {
			in.assertion = assertions[int(inst.Arg/2)]
		}
		for c := rune(0); c < utf8.RuneSelf && len(inst.Rune) > 0; c++ {
			if inst.MatchRune(c) {
				in.ascii[c/64] |= 1 << (c % 64)
			}
		}
		p.code[pc] = in
	}
	p.numberLoops(p.start, make([]bool, len(p.code)), make([]bool, len(p.code)))
	return p, nil
}

func compileLookaround(inside *syntax.Regexp, groups []group, g group) (a *lookaround, err *Error) {
	a = &lookaround{negated: strings.HasSuffix(g.opener, "!"), takes: g.opener == "(?>"}
	if strings.Contains(g.opener, "<") {
		a.behind = fixedLength(inside)
	}
	if a.behind < 0 {
		return nil, errorAt(g.at, "a look-behind needs a fixed length")
	}
	a.inside, err = compileProgram(inside, groups)
	return a, err
}

// fixedLength returns the number of characters that every match has, or -1.
func fixedLength(re *syntax.Regexp) int {
	switch re.Op {
	case syntax.OpLiteral:
		return len(re.Rune)
	case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return 1
	case syntax.OpRepeat:
		if n := fixedLength(re.Sub[0]); n >= 0 && re.Min == re.Max {
			return n * re.Min
		}
	case syntax.OpConcat:
		sum := 0
		for _, sub := range re.Sub {
			n := fixedLength(sub)
			if n < 0 {
				return -1
			}
			sum += n
		}
		return sum
	}
	return -1
}

// numberLoops numbers the instructions to which a path returns.
func (p *program) numberLoops(pc uint32, seen, onPath []bool) {
	in := &p.code[pc]
	if onPath[pc] && in.loop == 0 {
		p.loops++
		in.loop = p.loops
	}
	if seen[pc] || in.Op == syntax.InstMatch || in.Op == syntax.InstFail {
		return
	}
	seen[pc] = true
	onPath[pc] = true
	p.numberLoops(in.Out, seen, onPath)
	if in.Op == syntax.InstAlt {
		p.numberLoops(in.Arg, seen, onPath)
	}
	onPath[pc] = false
}

// machine runs programs.
type machine struct {
	text    []byte
	steps   int     // that the record has left
	marks   []int32 // the start and the end of each group, or -1
	choices []choice
	visited []uint64 // a bit for each loop and position
}

// choice is where to continue after a failure. If pc is negative, it restores the mark ^pc to the position instead.
type choice struct{ pc, position int32 }

// allow sets the limit for a record of some size.
func (m *machine) allow(size int) { m.steps = min(stepsPerByte*(size+64), maxMatchSteps) }

func (m *machine) bytes() int { return 8*cap(m.choices) + 8*cap(m.visited) + 4*cap(m.marks) }

// find looks for the leftmost match, and sets marks. It also returns false if it runs out of steps.
func (m *machine) find(p *program, text []byte, groups int) bool {
	words := p.loops*(len(text)+1)/64 + 1
	m.steps -= words
	if m.steps < 0 || words > maxVisitBits/64 {
		return false
	}
	m.text = text
	m.visited = append(m.visited[:0], make([]uint64, words)...)
	m.marks = slices.Grow(m.marks[:0], 2*groups)[:2*groups]
	for i := range m.marks {
		m.marks[i] = -1
	}
	for start := 0; start <= len(text) && m.steps >= 0; {
		m.choices = m.choices[:0]
		if m.run(p, start, m.visited) >= 0 {
			return m.steps >= 0 // a negated assertion holds when the steps run out
		}
		_, size := utf8.DecodeRune(text[start:])
		start += max(size, 1)
	}
	return false
}

// run returns the end of the match of p at a position, or -1. Without visited, only the steps bound its loops.
func (m *machine) run(p *program, position int, visited []uint64) int {
	text, base := m.text, len(m.choices)
	for pc := p.start; ; {
		in := &p.code[pc]
		m.steps--
		ok := true
		if in.loop > 0 && visited != nil {
			bit := uint(position*p.loops + in.loop - 1)
			ok = visited[bit/64]&(1<<(bit%64)) == 0
			visited[bit/64] |= 1 << (bit % 64)
		}
		switch {
		case !ok:
		case len(in.Rune) > 0 && position < len(text) && text[position] < utf8.RuneSelf:
			c := text[position]
			ok = in.ascii[c/64]&(1<<(c%64)) != 0
			position++
		case in.Op == syntax.InstAlt:
			m.choices = append(m.choices, choice{int32(in.Arg), int32(position)})
			if m.steps < 0 || len(m.choices) > maxChoices {
				m.steps = -1
				return -1
			}
		case in.Op == syntax.InstMatch:
			return position
		default:
			position, ok = m.step(in, position)
		}
		pc = in.Out
		for !ok {
			if len(m.choices) == base || m.steps < 0 {
				return -1
			}
			c := m.choices[len(m.choices)-1]
			m.choices = m.choices[:len(m.choices)-1]
			if c.pc < 0 {
				m.marks[^c.pc] = c.position
			}
			pc, position, ok = uint32(c.pc), int(c.position), c.pc >= 0
		}
	}
}

// step runs one of the less frequent instructions.
func (m *machine) step(in *instruction, position int) (next int, ok bool) {
	switch {
	case in.mark >= 0:
		m.choices = append(m.choices, choice{^int32(in.mark), m.marks[in.mark]})
		m.marks[in.mark] = int32(position)
		return position, true
	case in.assertion != nil:
		return m.assert(in.assertion, position)
	case in.Op == syntax.InstCapture || in.Op == syntax.InstNop:
		return position, true
	}
	after, size := utf8.DecodeRune(m.text[position:])
	if in.Op != syntax.InstEmptyWidth {
		return position + size, size > 0 && len(in.Rune) > 0 && in.MatchRune(after)
	}
	before, _ := utf8.DecodeLastRune(m.text[:position])
	if position == 0 {
		before = -1
	}
	if size == 0 {
		after = -1
	}
	return position, syntax.EmptyOp(in.Arg)&^syntax.EmptyOpContext(before, after) == 0
}

func (m *machine) assert(a *lookaround, position int) (next int, ok bool) {
	start := position
	m.steps -= a.behind
	for range a.behind {
		if start == 0 {
			return position, a.negated
		}
		_, size := utf8.DecodeLastRune(m.text[:start])
		start -= size
	}
	base := len(m.choices)
	end := m.run(a.inside, start, nil)
	// Backtracking does not return into an assertion, but must undo its captures.
	kept := slices.DeleteFunc(m.choices[base:], func(c choice) bool { return c.pc >= 0 })
	m.choices = m.choices[:base+len(kept)]
	if a.takes {
		position = end
	}
	return position, (end >= 0) != a.negated
}
