package dsl

import (
	"fmt"
	"slices"
	"strings"
)

// clauseList gathers the clauses of one level as Lucene's classic parser does.
type clauseList struct {
	queries []Query
	occurs  []modifier
	// implicit means that the default operator decides between two of the clauses.
	implicit bool
	open     bool // a clause that is not excluded has come since the last conjunction
	optional bool // and one of those has no +
}

// add appends a clause, and may change the previous one: AND makes it required, and OR makes it optional if AND is the
// default.
func (l *clauseList) add(c conjunction, m modifier, q Query, operator Operator) {
	if c != noConjunction {
		l.open, l.optional = false, false
	}
	if m != prohibited {
		l.implicit = l.implicit || l.open && (l.optional || m != required)
		l.open, l.optional = true, l.optional || m != required
	}
	if last := len(l.occurs) - 1; last >= 0 && l.occurs[last] != prohibited {
		switch {
		case c == andConjunction:
			l.occurs[last] = required
		case c == orConjunction && operator == And:
			l.occurs[last] = noModifier
		}
	}
	switch {
	case m == prohibited:
	case operator == And && c == orConjunction: // Lucene ignores a + here
		m = noModifier
	case operator == And || c == andConjunction:
		m = required
	}
	l.queries = append(l.queries, q)
	l.occurs = append(l.occurs, m)
}

// reading explains a list with an OR that does not offer alternatives, because AND and OR have no precedence. It is
// empty for any other list. texts has the text of each clause.
func (l *clauseList) reading(texts []string) string {
	var by [prohibited + 1][]string
	for i, m := range l.occurs {
		by[m] = append(by[m], texts[i])
	}
	if len(by[required]) == 0 || len(by[noModifier]) == 0 {
		return ""
	}
	return fmt.Sprintf("AND and OR have no precedence, so a record must match %.200s, and need not match %.200s. "+
		"Use parentheses for another meaning.", strings.Join(by[required], " AND "), strings.Join(by[noModifier], " OR "))
}

// lowercaseOperator explains a word such as "or" beside a clause with a field, where Kibana's query language has an
// operator. It is empty for plain words, such as: file not found.
func lowercaseOperator(texts []string, inField bool) string {
	if !inField && !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, ":") }) {
		return ""
	}
	for _, text := range texts {
		if strings.ContainsAny(text, `"(/[{`) {
			continue
		}
		for word := range strings.FieldsSeq(text) {
			if word == "or" || word == "and" || word == "not" {
				return fmt.Sprintf("%q is a word to find. For the operator, write %s.", word, strings.ToUpper(word))
			}
		}
	}
	return ""
}

func (l *clauseList) query() Query {
	if len(l.queries) == 1 && l.occurs[0] != prohibited {
		return l.queries[0]
	}
	var b Bool
	for i, q := range l.queries {
		switch l.occurs[i] {
		case required:
			b.Must = append(b.Must, q)
		case prohibited:
			b.MustNot = append(b.MustNot, q)
		default:
			b.Should = append(b.Should, q)
		}
	}
	return b
}
