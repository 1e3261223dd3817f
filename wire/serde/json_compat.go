package serde

import (
	"cmp"
	"maps"
	"math/big"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// A reader is compatible if it accepts every document that the writer accepts. So each constraint of the reader must
// follow from the writer's constraints. The check is conservative, and reports anything that it cannot prove as a
// problem. The exceptions are changes that Confluent's registry allows: see unchecked, mayBeMissing and addCombinations.

type subschema = jsonschema.Schema

var (
	anything = &subschema{}
	nothing  = &subschema{Bool: new(false)}
)

func (s *jsonSchema) problems(writer language, c *comparison) {
	s.compare(writer.(*jsonSchema), c, true)
}

func (s *jsonSchema) compare(writer *jsonSchema, c *comparison, exceptions bool) {
	j := &jsonComparison{
		comparison: c, reader: s, writer: writer, exceptions: exceptions,
		assumed: map[[2]*subschema]bool{}, refuted: map[[2]*subschema]failure{},
		split: map[*subschema][]*subschema{},
	}
	if !j.accepts(s.root, j.writer.root) {
		c.report(j.path, "%s", j.reason)
	}
}

type jsonComparison struct {
	*comparison
	reader, writer *jsonSchema // swapped while a "not" or "if" is compared
	exceptions     bool

	assumed map[[2]*subschema]bool // see avroResolution
	refuted map[[2]*subschema]failure
	split   map[*subschema][]*subschema // see byType
	trail   [][2]*subschema
	depth   int
	failure // the innermost one
}

type failure struct{ path, reason string }

// accepts reports whether r accepts all that w does. nil stands for any document.
func (j *jsonComparison) accepts(r, w *subschema) bool {
	w = cmp.Or(w, anything)
	pair, mark := [2]*subschema{r, w}, len(j.trail)
	switch {
	case r == nil || r == anything || j.assumed[pair]:
		return true
	case j.refuted[pair].reason != "":
		j.failure = j.refuted[pair]
		return false
	case !j.spend(1):
		return false
	}
	j.assumed[pair], j.trail = true, append(j.trail, pair)
	if j.acceptsAll(r, w) {
		return true
	}
	for _, p := range j.trail[mark:] {
		delete(j.assumed, p)
	}
	j.refuted[pair], j.trail = j.failure, j.trail[:mark]
	return false
}

// acceptedBy is accepts with the roles swapped.
func (j *jsonComparison) acceptedBy(r, w *subschema) bool {
	j.reader, j.writer = j.writer, j.reader
	defer func() { j.reader, j.writer = j.writer, j.reader }()
	return j.accepts(w, r)
}

func (j *jsonComparison) equivalent(r, w *subschema) bool {
	return j.accepts(r, w) && j.acceptedBy(r, w)
}

// unchecked reports whether w is the other version of r, so that the keywords which Confluent's registry does not compare
// may differ: if, contains, propertyNames and patternProperties. Any other part of the writer has to imply them.
func (j *jsonComparison) unchecked(r, w *subschema) bool {
	inReference := func(s *subschema) bool { return !strings.HasPrefix(s.Location, jsonBase+"#") }
	return j.exceptions && r.Location != "" && w.Location != "" && fragmentOf(r) == fragmentOf(w) &&
		inReference(r) == inReference(w)
}

func (j *jsonComparison) acceptsAll(r, w *subschema) bool {
	for _, part := range append(slices.Clip(r.AllOf), r.Ref) {
		if !j.accepts(part, w) {
			return false
		}
	}
	for _, c := range j.constraintsOf(r, w) {
		before := j.failure
		j.reason = ""
		if !j.implied(w, r, c) {
			if j.reason == "" {
				j.path, j.reason = fragmentOf(r), c.problem
			}
			return false
		}
		j.failure = before
	}
	return true
}

// constraint is one requirement of a reader.
type constraint struct {
	of      typeSet // the types of document that it applies to
	problem string
	// follows reports whether the keywords of w itself guarantee it.
	follows func(w *subschema) bool
}

// implied reports whether w guarantees a constraint of r: by its own keywords, by a schema that it includes, or by each
// of its alternatives.
func (j *jsonComparison) implied(w, r *subschema, c constraint) bool {
	if !j.spend(1) || j.depth > 10*maxDepth {
		return false
	}
	j.depth++
	defer func() { j.depth-- }()
	one := func(part *subschema) bool { return part != nil && j.implied(part, r, c) }
	every := func(parts []*subschema) bool {
		return len(parts) > 0 && !slices.ContainsFunc(parts, func(part *subschema) bool { return !one(part) })
	}
	if typesOf(w)&c.of == 0 || one(w.Ref) {
		return true
	}
	ofRef := j.failure
	if c.follows(w) || j.acceptsValues(r, w) || slices.ContainsFunc(w.AllOf, one) || every(w.AnyOf) || every(w.OneOf) {
		return true
	}
	if w.Ref != nil && len(w.Properties) == 0 { // the change is in the target, not in the place that refers to it
		j.failure = ofRef
	}
	return false
}

// byType reports whether a test holds for w, or for each of the types that it lists.
func (j *jsonComparison) byType(w *subschema, test func(w *subschema) bool) bool {
	if test(w) {
		return true
	}
	if j.split[w] == nil && w.Types != nil && len(w.Types.ToStrings()) > 1 {
		for _, name := range w.Types.ToStrings() {
			part := *w
			part.Types = new(jsonschema.Types)
			part.Types.Add(name)
			j.split[w] = append(j.split[w], &part)
		}
	}
	return j.split[w] != nil && !slices.ContainsFunc(j.split[w], func(part *subschema) bool { return !test(part) })
}

// acceptsValues reports whether w lists its values, and r accepts all that w does.
func (j *jsonComparison) acceptsValues(r, w *subschema) bool {
	values := valuesOf(w)
	return values != nil && !slices.ContainsFunc(values, func(v any) bool {
		return j.validate(j.reader, r, v) != nil && (j.mayAccept(j.writer, w, v) || !j.spend(1))
	})
}

func (j *jsonComparison) validate(of *jsonSchema, s *subschema, v any) error {
	if s == anything {
		return nil
	} else if s == nothing || !j.spend(1) {
		return errSteps // any error but errUnsure rejects
	}
	spent, err := of.validate(s, v, maxSteps-j.steps)
	j.spend(1 + spent)
	return err
}

func (j *jsonComparison) mayAccept(of *jsonSchema, s *subschema, v any) bool {
	err := j.validate(of, s, v)
	return err == nil || err == errUnsure
}

// constraints holds the constraints of one subschema.
type constraints []constraint

func (list *constraints) add(has bool, of typeSet, problem string, follows func(w *subschema) bool) {
	if has {
		*list = append(*list, constraint{of, problem, follows})
	}
}

func never(*subschema) bool { return false }

func (j *jsonComparison) constraintsOf(r, whole *subschema) (list constraints) {
	list.add(typesOf(r) == 0, allTypes, "the reader accepts nothing here", never)
	list.add(typesOf(r) != allTypes, allTypes&^typesOf(r), "TYPE_NARROWED: the writer allows another type", never)
	list.add(valuesOf(r) != nil, allTypes, "ENUM_ARRAY_NARROWED: the writer allows other values",
		func(w *subschema) bool {
			return valuesOf(w) != nil && j.spend(len(valuesOf(w))) &&
				!slices.ContainsFunc(listOf(w).keys, func(key string) bool { return !listOf(r).set[key] })
		})
	j.addCombinations(&list, r, referenced(whole))
	addNumbers(&list, r)
	list.addCounts(stringType, "Length", r, func(s *subschema) (low, high *int) { return s.MinLength, s.MaxLength })
	list.add(r.Pattern != nil, stringType, "PATTERN_CHANGED: the writer does not have this pattern",
		func(w *subschema) bool { return w.Pattern != nil && w.Pattern.String() == r.Pattern.String() })
	j.addArrays(&list, r)
	j.addObjects(&list, r)
	j.addUnevaluated(&list, r)
	j.spend(len(list))
	return list
}

// addCombinations lets the alternatives of a oneOf overlap, unless the whole of the writer is a looser kind of choice.
func (j *jsonComparison) addCombinations(list *constraints, r, whole *subschema) {
	mayOverlap := j.exceptions && len(whole.AnyOf) < 2 && (whole.Types == nil || len(whole.Types.ToStrings()) < 2)
	const narrowed = "SUM_TYPE_NARROWED: no alternative of the reader accepts all of one of the writer's"
	anyOf, oneOf := j.branchesFor(r.AnyOf), j.branchesFor(r.OneOf)
	list.add(len(r.AnyOf) > 0, allTypes, narrowed, func(w *subschema) bool {
		return j.byType(w, func(w *subschema) bool {
			return slices.ContainsFunc(anyOf(w), func(branch *subschema) bool {
				return typesOf(referenced(branch))&typesOf(referenced(w)) != 0 && j.accepts(branch, w)
			})
		})
	})
	list.add(len(r.OneOf) > 0, allTypes, narrowed+", or several do", func(w *subschema) bool {
		if slices.EqualFunc(r.OneOf, w.OneOf, j.equivalent) {
			return true
		}
		return j.byType(w, func(w *subschema) bool {
			possible := slices.DeleteFunc(oneOf(w), func(branch *subschema) bool { return j.disjoint(branch, w) })
			return (len(possible) == 1 || mayOverlap) &&
				slices.ContainsFunc(possible, func(branch *subschema) bool { return j.accepts(branch, w) })
		})
	})
	list.add(r.Not != nil, allTypes, "NOT_TYPE_EXTENDED: the reader excludes more than the writer",
		func(w *subschema) bool { return w.Not != nil && j.acceptedBy(r.Not, w.Not) })
	list.add(r.If != nil, allTypes, "the writer does not have this if, then and else", func(w *subschema) bool {
		return w.If != nil &&
			(j.unchecked(r, w) || j.equivalent(r.If, w.If) && j.accepts(r.Then, w.Then) && j.accepts(r.Else, w.Else))
	})
}

// branchesFor returns a function that lists alternatives, without those that have none of the values that w lists.
// Thousands of const alternatives would otherwise be compared in pairs.
func (j *jsonComparison) branchesFor(branches []*subschema) func(w *subschema) []*subschema {
	var byValue map[string][]*subschema
	var unlisted []*subschema
	return func(w *subschema) (found []*subschema) {
		values := listOf(referenced(w))
		if values == nil || len(values.keys) != 1 {
			if j.spend(len(branches)) {
				found = slices.Clone(branches)
			}
			return found
		}
		if byValue == nil {
			byValue = map[string][]*subschema{}
			for _, branch := range branches {
				if own := listOf(referenced(branch)); own == nil {
					unlisted = append(unlisted, branch)
				} else if j.spend(len(own.keys)) {
					for _, key := range own.keys {
						byValue[key] = append(byValue[key], branch)
					}
				}
			}
		}
		found = slices.Concat(byValue[values.keys[0]], unlisted)
		j.spend(len(found))
		return found
	}
}

// disjoint reports whether the types, the values, or a required property tell the documents of two schemas apart.
func (j *jsonComparison) disjoint(r, w *subschema) bool {
	r, w = referenced(r), referenced(w)
	apart := func(r, w *subschema) bool {
		return typesOf(r)&typesOf(w) == 0 || valuesOf(w) != nil &&
			!slices.ContainsFunc(valuesOf(w), func(v any) bool { return j.mayAccept(j.reader, r, v) })
	}
	return apart(r, w) || typesOf(r)&typesOf(w) == objectType &&
		slices.ContainsFunc(slices.Concat(r.Required, w.Required), func(name string) bool {
			return apart(referenced(j.propertyOf(r, name)[0]), referenced(j.propertyOf(w, name)[0]))
		})
}

// referenced returns a schema that accepts at least what s does.
func referenced(s *subschema) *subschema {
	for i := 0; s.Ref != nil && i < maxDepth; i++ {
		s = s.Ref
	}
	return s
}

func addNumbers(list *constraints, r *subschema) {
	// bound adds a limit of the reader. sign is 1 for an upper one and -1 for a lower one.
	bound := func(limit *big.Rat, exclusive bool, sign int, problem string) {
		list.add(limit != nil, numberTypes, problem, func(w *subschema) bool {
			closed, open := w.Maximum, w.ExclusiveMaximum
			if sign < 0 {
				closed, open = w.Minimum, w.ExclusiveMinimum
			}
			return open != nil && sign*open.Cmp(limit) <= 0 ||
				closed != nil && (sign*closed.Cmp(limit) < 0 || !exclusive && closed.Cmp(limit) == 0)
		})
	}
	bound(r.Maximum, false, 1, "MAXIMUM_DECREASED: the writer allows larger numbers")
	bound(r.ExclusiveMaximum, true, 1, "EXCLUSIVE_MAXIMUM_DECREASED: the writer allows larger numbers")
	bound(r.Minimum, false, -1, "MINIMUM_INCREASED: the writer allows smaller numbers")
	bound(r.ExclusiveMinimum, true, -1, "EXCLUSIVE_MINIMUM_INCREASED: the writer allows smaller numbers")
	list.add(r.MultipleOf != nil, numberTypes, "MULTIPLE_OF_CHANGED: the writer allows other numbers",
		func(w *subschema) bool {
			return w.MultipleOf != nil && r.MultipleOf.Sign() != 0 && new(big.Rat).Quo(w.MultipleOf, r.MultipleOf).IsInt()
		})
}

// addCounts adds the keywords minNAME and maxNAME.
func (list *constraints) addCounts(of typeSet, name string, r *subschema, limits func(*subschema) (low, high *int)) {
	low, high := limits(r)
	list.add(low != nil && *low > 0, of, "the reader's min"+name+" is higher than the writer's", func(w *subschema) bool {
		own, _ := limits(w)
		return own != nil && *own >= *low
	})
	list.add(high != nil, of, "the reader's max"+name+" is lower than the writer's", func(w *subschema) bool {
		_, own := limits(w)
		return own != nil && *own <= *high
	})
}

func (j *jsonComparison) addArrays(list *constraints, r *subschema) {
	list.addCounts(arrayType, "Items", r, func(s *subschema) (low, high *int) { return s.MinItems, s.MaxItems })
	list.add(r.UniqueItems, arrayType, "UNIQUE_ITEMS_ADDED: the writer allows duplicates",
		func(w *subschema) bool { return w.UniqueItems })
	least := func(s *subschema) int { return *cmp.Or(s.MinContains, new(1)) }
	list.add(r.Contains != nil && least(r) > 0, arrayType, "the writer allows fewer items that match contains",
		func(w *subschema) bool {
			return j.unchecked(r, w) && (r.MinContains == nil || least(w) >= least(r)) ||
				w.Contains != nil && least(w) >= least(r) && j.accepts(r.Contains, w.Contains)
		})
	list.add(r.MaxContains != nil, arrayType, "the writer allows more items that match contains", func(w *subschema) bool {
		return w.MaxContains != nil && *w.MaxContains <= *r.MaxContains &&
			(j.unchecked(r, w) || j.acceptedBy(r.Contains, w.Contains))
	})
	prefix, rest := itemsOf(r)
	list.add(len(prefix) > 0 || rest != anything, arrayType, "the writer allows other items", func(w *subschema) bool {
		ownPrefix, ownRest := j.itemsAllowedBy(w)
		at := func(prefix []*subschema, rest *subschema, i int) *subschema {
			if i < len(prefix) {
				return prefix[i]
			}
			return rest
		}
		for i := range max(len(prefix), len(ownPrefix)) + 1 {
			if !j.accepts(at(prefix, rest, i), at(ownPrefix, ownRest, i)) {
				return false
			}
		}
		return true
	})
}

func (j *jsonComparison) addObjects(list *constraints, r *subschema) {
	list.addCounts(objectType, "Properties", r,
		func(s *subschema) (low, high *int) { return s.MinProperties, s.MaxProperties })
	for _, name := range r.Required {
		list.add(true, objectType, "REQUIRED_ATTRIBUTE_ADDED: the writer may leave out "+name, func(w *subschema) bool {
			return j.spend(len(w.Required)/64) && slices.Contains(w.Required, name) || j.mayBeMissing(r, w, name)
		})
	}
	for _, name := range slices.Sorted(maps.Keys(r.Properties)) {
		const open = "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL: the writer has no additionalProperties: false, so it allows " +
			"any value for "
		list.add(true, objectType, open+name, func(w *subschema) bool {
			own, before := j.propertyOf(w, name), j.failure
			ok := slices.ContainsFunc(own, func(one *subschema) bool { return j.accepts(r.Properties[name], one) })
			if own[0] == anything {
				j.failure = before
			}
			return ok || j.addedNextToPatterns(r, w, name)
		})
	}
	list.add(len(r.PatternProperties) > 0 || asSchema(r.AdditionalProperties) != anything, objectType,
		"PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL: the writer allows properties that the reader does not",
		func(w *subschema) bool {
			defer func() { j.reason = "" }()
			return j.acceptsOtherProperties(r, w)
		})
	list.add(r.PropertyNames != nil, objectType, "the writer allows other propertyNames",
		func(w *subschema) bool { return j.unchecked(r, w) || j.accepts(r.PropertyNames, w.PropertyNames) })
	dependencies := dependenciesOf(r)
	for _, name := range slices.Sorted(maps.Keys(dependencies)) {
		list.add(true, objectType, "DEPENDENCY_ADDED: the writer does not have the dependency of "+name,
			func(w *subschema) bool {
				own := dependenciesOf(w)
				return j.spend(len(own)) && j.accepts(dependencies[name], own[name])
			})
	}
}

// mayBeMissing reports whether w need not have a property that r requires. Confluent's registry allows that if the
// property has a default, or if r does not describe it.
func (j *jsonComparison) mayBeMissing(r, w *subschema, name string) bool {
	if own := r.Properties[name]; own != nil {
		return j.exceptions && (own.Default != nil || referenced(own).Default != nil)
	}
	return j.unchecked(r, w)
}

// addedNextToPatterns reports whether r adds a property that none of the patternProperties of w covers. Confluent's
// registry treats such an object as closed.
func (j *jsonComparison) addedNextToPatterns(r, w *subschema, name string) bool {
	if !j.unchecked(r, w) || len(w.PatternProperties) == 0 || asSchema(w.AdditionalProperties) != anything ||
		w.UnevaluatedProperties != nil {
		return false
	}
	sure, unsure := j.matching(w, name)
	return len(sure) == 0 &&
		!slices.ContainsFunc(unsure, func(p *pattern) bool { return !j.accepts(r.Properties[name], w.PatternProperties[p]) })
}

// acceptsOtherProperties checks the properties that r does not match by name.
func (j *jsonComparison) acceptsOtherProperties(r, w *subschema) bool {
	patterns, ownPatterns := patternsOf(r), patternsOf(w)
	for name := range w.Properties {
		if j.unchecked(r, w) && r.Properties[name] != nil {
			continue
		}
		for _, demand := range j.demandsOn(r, name, ownPatterns) {
			met := func(own *subschema) bool { return j.accepts(demand, own) }
			if demand != r.Properties[name] && !slices.ContainsFunc(j.propertyOf(w, name), met) {
				return false
			}
		}
	}
	rest, ownRest := asSchema(r.AdditionalProperties), asSchema(w.AdditionalProperties)
	if w.AdditionalProperties == nil && w.UnevaluatedProperties != nil && len(j.partsOf(w)) == 1 {
		ownRest = w.UnevaluatedProperties
	}
	if j.unchecked(r, w) {
		return j.accepts(rest, ownRest)
	}
	j.spend(len(patterns) * len(ownPatterns))
	for text, own := range ownPatterns {
		if patterns[text] == nil && !j.accepts(rest, own) {
			return false
		}
	}
	for text, demand := range patterns {
		sources := []*subschema{ownPatterns[text]}
		if sources[0] == nil { // a name that matches it may match any pattern of the writer, or none
			sources = append(slices.Collect(maps.Values(ownPatterns)), ownRest)
		}
		if slices.ContainsFunc(sources, func(own *subschema) bool { return !j.accepts(demand, own) }) {
			return false
		}
	}
	return j.accepts(rest, ownRest)
}

// matching returns the schemas that s is known to apply to a property by its name or by a pattern, and the patterns
// that may match because they are not enforced.
func (j *jsonComparison) matching(s *subschema, name string) (sure []*subschema, unsure []*pattern) {
	if own := s.Properties[name]; own != nil {
		sure = append(sure, own)
	}
	j.spend(1 + len(s.PatternProperties))
	for p, sub := range s.PatternProperties {
		if p := p.(*pattern); p.regexp == nil {
			unsure = append(unsure, p)
		} else if j.spend(p.cost(name)) && p.matches(name) {
			sure = append(sure, sub)
		}
	}
	return sure, unsure
}

// propertyOf returns schemas that s is known to apply to a property. There is at least one.
func (j *jsonComparison) propertyOf(s *subschema, name string) []*subschema {
	sure, unsure := j.matching(s, name)
	if len(sure) > 0 {
		return sure
	} else if len(unsure) > 0 {
		return []*subschema{anything}
	} else if s.UnevaluatedProperties != nil && !j.evaluates(s, name) {
		return []*subschema{s.UnevaluatedProperties}
	}
	return []*subschema{asSchema(s.AdditionalProperties)}
}

// demandsOn returns the schemas that r may apply to a property. It omits unenforced patterns that the writer has too,
// because those are compared with each other.
func (j *jsonComparison) demandsOn(r *subschema, name string, ofWriter map[string]*subschema) []*subschema {
	all, unsure := j.matching(r, name)
	if len(all) == 0 {
		all = append(all, asSchema(r.AdditionalProperties))
	}
	for _, p := range unsure {
		if ofWriter[p.text] == nil {
			all = append(all, r.PatternProperties[p])
		}
	}
	return all
}
