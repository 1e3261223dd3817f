package serde

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/chronik-stream/chronik/internal/budget"
	"github.com/chronik-stream/chronik/internal/schemaid"
)

// jsonSchema is a JSON Schema of drafts 4 to 2020-12. Formats are annotations, and
// dynamic references resolve like $ref.
type jsonSchema struct {
	document *value
	root     *jsonschema.Schema

	mu    sync.Mutex // held during a validation; guards steps
	steps int        // that are left
}

const (
	// jsonBase is the URL of a schema without an $id. Nothing is ever loaded from it.
	jsonBase = "chronik://registry/"
	// maxSubschemas bounds the objects of a schema and its references, because compiling takes quadratic time.
	maxSubschemas = 10_000
)

func parseJSONSchema(src Source) (_ *jsonSchema, err error) {
	s, loader := &jsonSchema{}, &jsonLoader{references: src.References}
	if s.document, err = loader.parse(src.Text); err != nil {
		return nil, err
	}
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft7)
	c.UseLoader(loader)
	c.UseRegexpEngine(newPatterns(s).compile)
	if err = c.AddResource(jsonBase, s.document.native()); err == nil {
		s.root, err = c.Compile(jsonBase)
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
	s.meter(s.root, &jsonschema.Format{Validate: s.step})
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
	objects    int
}

// Load implements jsonschema.URLLoader. A relative name has been resolved against the $id of its referrer.
func (l *jsonLoader) Load(url string) (any, error) {
	var best Reference
	for _, r := range l.references {
		name := strings.TrimLeft(strings.TrimSuffix(r.Name, "#"), "./")
		if (url == name || strings.HasSuffix(url, "/"+name)) && len(r.Name) > len(best.Name) {
			best = r
		}
	}
	if best.Name == "" {
		return nil, fmt.Errorf("%.200q is not listed under references", strings.TrimPrefix(url, jsonBase))
	}
	v, err := l.parse(best.Text)
	if err != nil {
		return nil, fmt.Errorf("reference %.200q: %w", best.Name, err)
	}
	return v.native(), nil
}

func (l *jsonLoader) parse(text string) (*value, error) {
	v, err := parseJSON(text, false)
	if err != nil {
		return nil, err
	}
	if l.count(v); l.objects > maxSubschemas {
		return nil, fmt.Errorf("%w: it has more than %d objects and booleans", ErrTooLarge, maxSubschemas)
	}
	return v, nil
}

func (l *jsonLoader) count(v *value) {
	if v.kind == objectValue || v.kind == boolValue {
		l.objects++
	}
	for _, m := range v.members {
		l.count(m)
	}
}

// meter has every subschema count its visits. The validator has no budget of its own, and alternatives that refer to
// each other take exponential time.
func (s *jsonSchema) meter(sub *jsonschema.Schema, hook *jsonschema.Format) {
	if sub == nil || sub == anything || sub == nothing || sub.Format == hook {
		return
	}
	if sub.Format = hook; sub.RecursiveRef != nil {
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
		s.meter(child, hook)
	}
}

var errSteps = fmt.Errorf("%w: validating it takes too many steps", ErrTooLarge)

func (s *jsonSchema) step(v any) error {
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
	return nil
}

// spend ends the validation when its steps are used up. The validator cannot be stopped in any other way.
func (s *jsonSchema) spend(steps int) {
	if s.steps -= steps; s.steps < 0 {
		panic(errSteps)
	}
}

// validate checks a value against a part of s, and returns how many steps that took.
func (s *jsonSchema) validate(sub *jsonschema.Schema, v any, steps int) (spent int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() {
		if spent = steps - s.steps; recover() != nil {
			err = errSteps
		}
	}()
	s.steps = steps
	if err := sub.Validate(v); err != nil {
		_, err = firstCause(err)
		return 0, err
	}
	return 0, nil
}

func (s *jsonSchema) check(payload []byte, memory *budget.Meter) error {
	const valueBytes, baseSteps = 512, 20_000 // a value, its native form, and the validator's error about it
	values := 1 + bytes.Count(payload, []byte(",")) + bytes.Count(payload, []byte("[")) + bytes.Count(payload, []byte("{"))
	if err := memory.Add(int64(valueBytes*values + 2*len(payload))); err != nil {
		return err
	}
	v, err := parseJSON(string(payload), false)
	if err == nil {
		_, err = s.validate(s.root, v.native(), baseSteps+4*len(payload))
	}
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
	w.out = append(w.out, bytes.TrimSpace(f.Payload)...)
	return nil
}

func (s *jsonSchema) encode(dst []byte, v *value, _ string) ([]byte, error) {
	payload := v.append(nil, false)
	return append(dst, payload...), s.check(payload, nil)
}

func (s *jsonSchema) recordName(*schemaid.Frame) string { return s.document.get("title").string() }
