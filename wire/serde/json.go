package serde

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// jsonSchema is a JSON Schema of drafts 4 to 2020-12. Formats are annotations, and
// dynamic references resolve like $ref.
type jsonSchema struct {
	document *value
	root     *jsonschema.Schema

	mu     sync.Mutex // held during a validation; guards the rest
	steps  int        // that are left
	tried  int        // alternatives; one of another type or value takes no step
	unsure bool       // a pattern that is not enforced was consulted
}

const (
	// jsonBase is the URL of a schema without an $id. Nothing is ever loaded from it.
	jsonBase = "chronik://registry/"
	// maxSubschemas bounds the objects of a schema and its references, because compiling takes quadratic time.
	maxSubschemas = 10_000
)

func parseJSONSchema(src Source) (_ *jsonSchema, err error) {
	s, loader := &jsonSchema{}, &jsonLoader{references: src.References, documents: map[string]any{}}
	loader.names = newNameBudget(src)
	s.document, err = loader.parse(jsonBase, src.Text)
	if err != nil {
		return nil, err
	}
	patterns := newPatterns(s)
	for again := true; again; again = err != nil && loader.repair(err, src.Strict) {
		c := jsonschema.NewCompiler()
		c.DefaultDraft(jsonschema.Draft7)
		c.UseLoader(loader)
		c.UseRegexpEngine(patterns.compile)
		err = c.AddResource(jsonBase, loader.documents[jsonBase])
		if err == nil {
			s.root, err = c.Compile(jsonBase)
		}
		if patterns.instructions > maxInstructions {
			return nil, errPatterns
		}
	}
	if invalid, ok := errors.AsType[*jsonschema.SchemaValidationError](err); ok {
		path, reason := firstCause(invalid.Err)
		if at := s.document.find(path); at != nil && strings.TrimSuffix(invalid.URL, "#") == jsonBase {
			return nil, errorAt(src.Text, at.offset, "%w", reason)
		}
		return nil, reason
	} else if failed, ok := errors.AsType[*jsonschema.LoadURLError](err); ok {
		return nil, failed.Err
	} else if err != nil {
		return nil, errors.New(strings.ReplaceAll(err.Error(), jsonBase, ""))
	}
	s.meter(s.root)
	return s, nil
}

// firstCause returns one specific reason of a failed validation, and where in the document it applies.
func firstCause(err error) (path []string, _ error) {
	cause, ok := errors.AsType[*jsonschema.ValidationError](err)
	if !ok {
		return nil, err
	}
	for len(cause.Causes) > 0 {
		cause = cause.Causes[0]
	}
	return cause.InstanceLocation, fmt.Errorf("%.300s", cause.Error())
}

// find follows a path of keys as far as there are objects.
func (v *value) find(path []string) *value {
	for _, key := range path {
		if v.get(key) == nil {
			break
		}
		v = v.get(key)
	}
	return v
}

// jsonLoader resolves $ref to references only.
type jsonLoader struct {
	references []Reference
	documents  map[string]any // by URL, with their repairs
	objects    int
	repairs    int
	names      nameBudget
}

// Load implements jsonschema.URLLoader. A relative name has been resolved against the $id of its referrer.
func (l *jsonLoader) Load(location string) (any, error) {
	if document, ok := l.documents[location]; ok {
		return document, nil
	}
	r := l.reference(location)
	if r.Name == "" {
		return nil, fmt.Errorf("%.200q is not listed under references", strings.TrimPrefix(location, jsonBase))
	}
	if _, err := l.parse(location, r.Text); err != nil {
		return nil, fmt.Errorf("reference %.200q: %w", r.Name, err)
	}
	return l.documents[location], nil
}

// reference returns the one with the longest name that a URL ends with, or the zero value.
func (l *jsonLoader) reference(location string) (best Reference) {
	unescaped, _ := url.PathUnescape(location)
	location, unescaped = "/"+location, "/"+unescaped
	for _, r := range l.references {
		name := "/" + strings.TrimLeft(strings.TrimSuffix(r.Name, "#"), "./")
		if (strings.HasSuffix(location, name) || strings.HasSuffix(unescaped, name)) && len(r.Name) > len(best.Name) {
			best = r
		}
	}
	return best
}

func (l *jsonLoader) parse(location, text string) (*value, error) {
	v, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	l.count(v, len(location))
	if l.objects > maxSubschemas {
		return nil, fmt.Errorf("%w: it has more than %d objects and booleans", ErrTooLarge, maxSubschemas)
	}
	if err := l.names.check("paths"); err != nil {
		return nil, err
	}
	l.documents[location] = v.native()
	eachObject(l.documents[location], l.dropUnknownDialect)
	return v, nil
}

// count adds up the possible subschemas, and the lengths of their URLs.
func (l *jsonLoader) count(v *value, path int) {
	if v.kind == objectValue || v.kind == boolValue {
		path += len(v.get("$id").string()) + len(v.get("id").string())
		l.objects++
		l.names.spend(path)
	}
	for _, m := range v.members {
		l.count(m, path+1+len(m.key))
	}
}

// meter has every subschema count its visits. The validator has no budget of its own, and alternatives that refer to
// each other take exponential time.
func (s *jsonSchema) meter(sub *jsonschema.Schema) {
	const hook = "here" // a failure reads "... is not valid here"
	if sub == nil || sub == anything || sub == nothing || sub.Format != nil && sub.Format.Name == hook {
		return
	}
	listed := takeValues(sub)
	sub.Format = &jsonschema.Format{Name: hook, Validate: func(v any) error {
		if listed != nil && !listed.has(v, s.spend) {
			return listed
		}
		s.tried += len(sub.AnyOf) + len(sub.OneOf)
		s.step(v)
		return nil
	}}
	if sub.RecursiveRef != nil {
		sub.AllOf, sub.RecursiveRef = append(sub.AllOf, sub.RecursiveRef), nil
	}
	if sub.DynamicRef != nil {
		sub.AllOf, sub.DynamicRef = append(sub.AllOf, sub.DynamicRef.Ref), nil
	}
	prefix, rest := itemsOf(sub)
	children := slices.Concat(sub.AllOf, sub.AnyOf, sub.OneOf, prefix, []*jsonschema.Schema{
		sub.Ref, sub.Not, sub.If, sub.Then, sub.Else, sub.PropertyNames, sub.UnevaluatedProperties, sub.Contains,
		sub.UnevaluatedItems, rest, asSchema(sub.AdditionalProperties),
	})
	children = slices.AppendSeq(children, maps.Values(sub.Properties))
	children = slices.AppendSeq(children, maps.Values(sub.PatternProperties))
	children = slices.AppendSeq(children, maps.Values(dependenciesOf(sub)))
	for _, child := range children {
		s.meter(child)
	}
}

var errSteps = fmt.Errorf("%w: validating it takes too many steps", ErrTooLarge)

func (s *jsonSchema) step(v any) {
	switch v := v.(type) {
	case string:
		s.spend(1 + len(v)/256)
	case []any:
		s.spend(1 + len(v))
	case map[string]any:
		s.spend(1 + len(v))
	default:
		s.spend(1)
	}
}

// spend ends the validation when its steps are used up. The validator cannot be stopped in any other way.
func (s *jsonSchema) spend(steps int) {
	s.steps -= steps
	if s.steps < 0 {
		panic(errSteps)
	}
}

// errUnsure is the result of a validation that has consulted a pattern that is not enforced. Under "not", "oneOf" or
// "patternProperties" a match can reject a value, so neither answer of the pattern is safe.
var errUnsure = errors.New("a pattern is not enforced")

// validate checks a value against a part of s, and returns how many steps that took.
func (s *jsonSchema) validate(sub *jsonschema.Schema, v any, steps int) (spent int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() {
		spent = steps - s.steps + s.tried
		if recover() != nil {
			err = errSteps
		}
	}()
	s.steps, s.tried, s.unsure = steps, 0, false
	err = sub.Validate(v)
	if s.unsure {
		err = errUnsure
	}
	return 0, err
}

func (s *jsonSchema) check(payload []byte, memory *budget.Meter) error {
	const valueBytes = 512 // a value, its native form, and the validator's error about it
	values := 1 + bytes.Count(payload, []byte(",")) + bytes.Count(payload, []byte("[")) + bytes.Count(payload, []byte("{"))
	if err := memory.Add(int64(valueBytes*values + 2*len(payload))); err != nil {
		return err
	}
	v, err := parseJSON(string(payload))
	if err != nil {
		return err
	}
	return s.checkValue(v, len(payload))
}

// checkValue validates a value whose text has size bytes.
func (s *jsonSchema) checkValue(v *value, size int) error {
	const baseSteps = 20_000
	_, err := s.validate(s.root, v.native(), baseSteps+4*size)
	if err == errUnsure {
		return nil
	}
	_, err = firstCause(err)
	return err
}

func (s *jsonSchema) forms(normalize bool) (string, []byte) {
	out := s.document.append(nil, normalize)
	return string(out), out
}

var errNotJSON = errors.New("the payload is not JSON")

func (s *jsonSchema) decode(w *walker, f *schemaid.Frame) error {
	if err := w.room(len(f.Payload)); err != nil {
		return err
	}
	if !json.Valid(f.Payload) {
		return errNotJSON
	}
	if w.exact && bytes.ContainsAny(f.Payload, "\r\n") { // a record is one line
		out := bytes.NewBuffer(w.out)
		err := json.Compact(out, f.Payload)
		w.out = out.Bytes()
		return err
	}
	w.out = append(w.out, bytes.TrimSpace(f.Payload)...)
	return nil
}

func (s *jsonSchema) encode(dst []byte, v *value, _ string) ([]byte, error) {
	out := v.append(dst, false)
	return out, s.checkValue(v, len(out)-len(dst))
}

func (s *jsonSchema) recordName(*schemaid.Frame) string { return s.document.get("title").string() }
