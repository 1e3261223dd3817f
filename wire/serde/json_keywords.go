package serde

import "strings"

// This file reads the keywords that the drafts of JSON Schema spell in different ways.

// typeSet has a bit for each type of document.
type typeSet uint8

const (
	nullType typeSet = 1 << iota
	booleanType
	integerType
	fractionType // a number that is not an integer
	stringType
	arrayType
	objectType

	numberTypes = integerType | fractionType
	allTypes    = objectType<<1 - 1
)

// typesOf returns the types that the keyword "type" allows.
func typesOf(s *subschema) (set typeSet) {
	if s.Bool != nil && !*s.Bool {
		return 0
	} else if s.Types == nil || s.Types.IsEmpty() {
		return allTypes
	}
	for _, name := range s.Types.ToStrings() {
		switch name {
		case "null":
			set |= nullType
		case "boolean":
			set |= booleanType
		case "integer":
			set |= integerType
		case "number":
			set |= numberTypes
		case "string":
			set |= stringType
		case "array":
			set |= arrayType
		case "object":
			set |= objectType
		}
	}
	return set
}

// asSchema reads a keyword that may be missing, a boolean or a schema.
func asSchema(keyword any) *subschema {
	if s, ok := keyword.(*subschema); ok && s != nil {
		return s
	} else if keyword == false {
		return nothing
	}
	return anything
}

// itemsOf returns the schemas of the first items of an array, and that of all others.
func itemsOf(s *subschema) (prefix []*subschema, rest *subschema) {
	switch items := s.Items.(type) {
	case []*subschema:
		return items, asSchema(s.AdditionalItems)
	case *subschema:
		return nil, items
	}
	return s.PrefixItems, asSchema(s.Items2020)
}

// dependenciesOf returns what an object must satisfy if it has a property. The keys name the keyword and the property.
func dependenciesOf(s *subschema) map[string]*subschema {
	all := map[string]*subschema{}
	for name, dependency := range s.Dependencies {
		all[name] = asSchema(dependency)
		if all[name] == anything {
			required, _ := dependency.([]string)
			all[name] = &subschema{Required: required}
		}
	}
	for name, required := range s.DependentRequired {
		all[name+" (dependentRequired)"] = &subschema{Required: required}
	}
	for name, dependency := range s.DependentSchemas {
		all[name+" (dependentSchemas)"] = dependency
	}
	return all
}

func patternsOf(s *subschema) map[string]*subschema {
	all := map[string]*subschema{}
	for p, sub := range s.PatternProperties {
		all[p.String()] = sub
	}
	return all
}

// fragmentOf returns where a subschema is in its document, such as #/properties/id.
func fragmentOf(s *subschema) string {
	_, fragment, _ := strings.Cut(s.Location, "#")
	return "#" + fragment
}
