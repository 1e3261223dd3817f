// Package script evaluates the Painless expressions that bucket_script and bucket_selector use in practice: arithmetic,
// comparisons, conditions and a few functions of Math. There are no statements or loops, so the cost of an expression is
// bounded by its length.
package script

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const maxBytes = 4096

// Expression is a parsed script.
type Expression struct{ root term }

// Eval returns the value of the expression for the variables, in the order of their names. True is 1, and null is NaN.
func (e *Expression) Eval(variables []float64) float64 { return e.root.eval(variables) }

type valueType int

const (
	integer valueType = iota // as in Java, dividing two of them truncates
	double
	boolean
	null
)

type term struct {
	valueType
	eval func(variables []float64) float64
}

func constant(t valueType, v float64) term { return term{t, func([]float64) float64 { return v }} }

// Parse reads an expression that has params.NAME for variables and constants. The result is a boolean if condition is
// set, and else a number.
func Parse(source string, variables []string, constants map[string]string, condition bool) (*Expression, error) {
	if len(source) > maxBytes {
		return nil, fmt.Errorf("it has more than %d bytes", maxBytes)
	}
	p := &parser{variables: variables, constants: constants}
	p.tokens = token.FindAllString(source, -1)
	p.accept("return")
	root := p.conditional()
	p.accept(";")
	if len(p.tokens) > 0 {
		p.unexpected()
	}
	p.require((root.valueType == boolean) == condition, "its result has the wrong type")
	return &Expression{root}, p.err
}

var token = regexp.MustCompile(`\d+\.?\d*([eE][-+]?\d+)?[dDfFlL]?|\.\d+|\w+|'[^']*'|"[^"]*"|[<>=!]=|&&|\|\||\S`)

type parser struct {
	tokens    []string
	variables []string
	constants map[string]string
	err       error
}

func (p *parser) require(ok bool, format string, args ...any) {
	if !ok && p.err == nil {
		p.err, p.tokens = fmt.Errorf(format, args...), nil
	}
}

func (p *parser) unexpected() {
	p.require(false, "unexpected [%s]; a script is one expression of numbers, params.NAME, operators and Math functions", p.next())
}

func (p *parser) next() (token string) {
	if len(p.tokens) > 0 {
		token, p.tokens = p.tokens[0], p.tokens[1:]
	}
	return token
}

func (p *parser) accept(token string) bool {
	found := len(p.tokens) > 0 && p.tokens[0] == token
	if found {
		p.next()
	}
	return found
}

func (p *parser) expect(token string) {
	if !p.accept(token) {
		p.unexpected()
	}
}

func (p *parser) conditional() term {
	test := p.binary(0)
	if !p.accept("?") {
		return test
	}
	yes := p.conditional()
	p.expect(":")
	no := p.conditional()
	p.require(test.valueType == boolean && (yes.valueType == boolean) == (no.valueType == boolean), "?: has operands of the wrong type")
	return term{min(max(yes.valueType, no.valueType), max(min(yes.valueType, no.valueType), double)), func(v []float64) float64 {
		if test.eval(v) != 0 {
			return yes.eval(v)
		}
		return no.eval(v)
	}}
}

// levels has the binary operators by ascending precedence.
var levels = [][]string{{"||"}, {"&&"}, {"==", "!="}, {"<", "<=", ">", ">="}, {"+", "-"}, {"*", "/", "%"}}

var operators = map[string]func(a, b float64) float64{
	"||": math.Max, "&&": math.Min, "%": math.Mod,
	"==": func(a, b float64) float64 { return oneIf(a == b) }, "!=": func(a, b float64) float64 { return oneIf(a != b) },
	"<": func(a, b float64) float64 { return oneIf(a < b) }, "<=": func(a, b float64) float64 { return oneIf(a <= b) },
	">": func(a, b float64) float64 { return oneIf(a > b) }, ">=": func(a, b float64) float64 { return oneIf(a >= b) },
	"+": func(a, b float64) float64 { return a + b }, "-": func(a, b float64) float64 { return a - b },
	"*": func(a, b float64) float64 { return a * b }, "/": func(a, b float64) float64 { return a / b },
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func (p *parser) binary(level int) term {
	if level == len(levels) {
		return p.operand()
	}
	left := p.binary(level + 1)
	for len(p.tokens) > 0 && slices.Contains(levels[level], p.tokens[0]) {
		operator := p.next()
		left = p.combine(level, operator, left, p.binary(level+1))
	}
	return left
}

func (p *parser) combine(level int, operator string, a, b term) term {
	const equality, sums = 2, 4 // levels
	apply, result := operators[operator], max(a.valueType, b.valueType)
	switch {
	case level < equality:
		p.require(a.valueType == boolean && b.valueType == boolean, "%s needs conditions", operator)
	case level > equality:
		p.require(result <= double, "%s needs numbers", operator)
	}
	if level < sums {
		result = boolean
	}
	return term{result, func(v []float64) float64 {
		if result == integer {
			return math.Trunc(apply(a.eval(v), b.eval(v)))
		}
		return apply(a.eval(v), b.eval(v))
	}}
}

func (p *parser) operand() term {
	switch {
	case p.accept("("):
		defer p.expect(")")
		return p.conditional()
	case p.accept("-"):
		return p.combine(len(levels), "-", constant(integer, 0), p.operand())
	case p.accept("!"):
		inner := p.operand()
		p.require(inner.valueType == boolean, "! needs a condition")
		return term{boolean, func(v []float64) float64 { return 1 - inner.eval(v) }}
	case p.accept("true"):
		return constant(boolean, 1)
	case p.accept("false"):
		return constant(boolean, 0)
	case p.accept("null"):
		return constant(null, math.NaN())
	case p.accept("params"):
		return p.parameter()
	case p.accept("Math"):
		return p.function()
	case len(p.tokens) > 0 && strings.ContainsAny(p.tokens[0][:1], "0123456789."):
		return p.number(p.next())
	}
	p.unexpected()
	return constant(double, 0)
}

func (p *parser) number(text string) term {
	v, err := strconv.ParseFloat(strings.TrimRight(text, "dDfFlL"), 64)
	p.require(err == nil, "[%s] is not a number", text)
	if strings.ContainsAny(text, ".eEdDfF") {
		return constant(double, v)
	}
	return constant(integer, v)
}

// parameter reads .NAME or ['NAME'].
func (p *parser) parameter() term {
	if p.accept("[") {
		defer p.expect("]")
	} else {
		p.expect(".")
	}
	name := strings.Trim(p.next(), `'"`)
	if i := slices.Index(p.variables, name); i >= 0 {
		return term{double, func(v []float64) float64 { return v[i] }}
	}
	text, known := p.constants[name]
	p.require(known, "params.%s is neither in buckets_path nor in params", name)
	return p.number(text)
}

var (
	unaryFunctions = map[string]func(float64) float64{
		"abs": math.Abs, "ceil": math.Ceil, "floor": math.Floor, "sqrt": math.Sqrt, "exp": math.Exp, "log": math.Log,
		"log10": math.Log10, "round": func(v float64) float64 { return math.Floor(v + 0.5) },
	}
	binaryFunctions = map[string]func(a, b float64) float64{"min": math.Min, "max": math.Max, "pow": math.Pow}
)

func (p *parser) function() term {
	p.expect(".")
	name := p.next()
	one, two := unaryFunctions[name], binaryFunctions[name]
	p.require(one != nil || two != nil, "Math.%s is not supported", name)
	p.expect("(")
	defer p.expect(")")
	a := p.conditional()
	if two != nil {
		p.expect(",")
		b := p.conditional()
		return term{double, func(v []float64) float64 { return two(a.eval(v), b.eval(v)) }}
	}
	result := double
	if name == "round" {
		result = integer
	}
	return term{result, func(v []float64) float64 { return one(a.eval(v)) }}
}
