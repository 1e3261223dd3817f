package serde

import (
	"maps"
	"slices"
)

// unevaluatedProperties and unevaluatedItems apply to what neither a subschema nor its parts describe. Its parts are
// the subschemas that apply to the same document. An alternative counts as a part whether it matches or not.

// partsOf returns s and its parts.
func (j *jsonComparison) partsOf(s *subschema) []*subschema {
	parts, seen := []*subschema{s}, map[*subschema]bool{s: true, nil: true}
	for i := 0; i < len(parts) && j.spend(1); i++ {
		p := parts[i]
		children := slices.Concat(p.AllOf, p.AnyOf, p.OneOf, []*subschema{p.Ref, p.If, p.Then, p.Else})
		for _, child := range slices.AppendSeq(children, maps.Values(p.DependentSchemas)) {
			if !seen[child] {
				seen[child] = true
				parts = append(parts, child)
			}
		}
	}
	return parts
}

// takesAllProperties reports whether a part of s leaves no property unevaluated.
func takesAllProperties(part, s *subschema) bool {
	return part.AdditionalProperties != nil || part != s && part.UnevaluatedProperties != nil
}

// evaluates reports whether s or a part of it may describe a property.
func (j *jsonComparison) evaluates(s *subschema, name string) bool {
	return slices.ContainsFunc(j.partsOf(s), func(part *subschema) bool {
		sure, unsure := j.matching(part, name)
		return len(sure)+len(unsure) > 0 || takesAllProperties(part, s)
	})
}

func (j *jsonComparison) addUnevaluated(list *constraints, r *subschema) {
	list.add(r.UnevaluatedProperties != nil, objectType,
		"UNEVALUATED_PROPERTIES_NARROWED: the writer allows properties that the reader does not",
		func(w *subschema) bool {
			defer func() { j.reason = "" }()
			return j.acceptsUnevaluatedProperties(r, w)
		})
	list.add(r.UnevaluatedItems != nil, arrayType,
		"UNEVALUATED_ITEMS_NARROWED: the writer allows items that the reader does not",
		func(w *subschema) bool {
			defer func() { j.reason = "" }()
			return j.acceptsUnevaluatedItems(r, w)
		})
}

// acceptsUnevaluatedProperties checks each property that w allows and that r does not describe.
func (j *jsonComparison) acceptsUnevaluatedProperties(r, w *subschema) bool {
	patterns := map[string]*subschema{}
	for _, part := range j.partsOf(r) {
		if takesAllProperties(part, r) {
			return true
		}
		maps.Copy(patterns, patternsOf(part))
	}
	parts, others := []*subschema{w}, []*subschema{asSchema(w.AdditionalProperties)}
	if w.AdditionalProperties == nil {
		parts, others = j.partsOf(w), []*subschema{w.UnevaluatedProperties}
	}
	for _, part := range parts {
		for name, own := range part.Properties {
			if !j.evaluates(r, name) {
				others = append(others, own)
			}
		}
		for text, own := range patternsOf(part) {
			if patterns[text] == nil {
				others = append(others, own)
			}
		}
		if part != w && part.AdditionalProperties != nil {
			others = append(others, asSchema(part.AdditionalProperties))
		} else if part != w && part.UnevaluatedProperties != nil {
			others = append(others, part.UnevaluatedProperties)
		}
	}
	return !slices.ContainsFunc(others, func(own *subschema) bool { return !j.accepts(r.UnevaluatedProperties, own) })
}

// acceptsUnevaluatedItems checks each item that w allows and that r does not describe.
func (j *jsonComparison) acceptsUnevaluatedItems(r, w *subschema) bool {
	described, contains := 0, false
	for _, part := range j.partsOf(r) {
		prefix, rest := itemsOf(part)
		if rest != anything || part.AdditionalItems != nil || part != r && part.UnevaluatedItems != nil {
			return true
		}
		described, contains = max(described, len(prefix)), contains || part.Contains != nil
	}
	parts, others := []*subschema{w}, []*subschema(nil)
	if _, rest := itemsOf(w); rest == anything {
		parts, others = j.partsOf(w), []*subschema{w.UnevaluatedItems}
	}
	for _, part := range parts {
		prefix, rest := itemsOf(part)
		others = append(others, prefix[min(described, len(prefix)):]...)
		if rest != anything || part.AdditionalItems != nil {
			others = append(others, rest)
		} else if part != w && part.UnevaluatedItems != nil {
			others = append(others, part.UnevaluatedItems)
		}
		if part.Contains != nil && !contains {
			others = append(others, part.Contains)
		}
	}
	return !slices.ContainsFunc(others, func(own *subschema) bool { return !j.accepts(r.UnevaluatedItems, own) })
}

// itemsAllowedBy is itemsOf with unevaluatedItems, if no part of w describes more items.
func (j *jsonComparison) itemsAllowedBy(w *subschema) (prefix []*subschema, rest *subschema) {
	prefix, rest = itemsOf(w)
	if w.UnevaluatedItems == nil || slices.ContainsFunc(j.partsOf(w), func(part *subschema) bool {
		own, others := itemsOf(part)
		return len(own) > len(prefix) || others != anything || part.AdditionalItems != nil || part.Contains != nil ||
			part != w && part.UnevaluatedItems != nil
	}) {
		return prefix, rest
	}
	return prefix, w.UnevaluatedItems
}
