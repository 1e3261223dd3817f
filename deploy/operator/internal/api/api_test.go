package api

import (
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

type schemaNode struct {
	Type                 string
	IntOrString          bool `json:"x-kubernetes-int-or-string"`
	Properties           map[string]schemaNode
	AdditionalProperties *schemaNode
	Items                *schemaNode
	Maximum              *float64
}

// TestCRDsMatchTheTypes matters in both directions: the API server drops a field that the schema lacks, and one
// resource that does not fit its type keeps the operator from listing any.
func TestCRDsMatchTheTypes(t *testing.T) {
	for _, resource := range []any{ChronikCluster{}, ChronikTopic{}, ChronikUser{}} {
		kind := reflect.TypeOf(resource)
		text, err := os.ReadFile("../../../chart/crds/" + strings.ToLower(kind.Name()) + "s.yaml")
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(string(text), "---\n") {
			t.Errorf("the file of %s does not begin with ---; Helm 3 joins the files without separators", kind.Name())
		}
		var crd struct {
			Spec struct {
				Group    string
				Versions []struct {
					Name   string
					Schema struct{ OpenAPIV3Schema schemaNode }
				}
			}
		}
		if err := yaml.Unmarshal(text, &crd); err != nil {
			t.Fatal(err)
		}
		version := crd.Spec.Versions[0]
		if crd.Spec.Group != GroupVersion.Group || version.Name != GroupVersion.Version {
			t.Errorf("%s is in %s/%s", kind.Name(), crd.Spec.Group, version.Name)
		}
		compare(t, kind.Name(), kind, version.Schema.OpenAPIV3Schema)
	}
}

func compare(t *testing.T, path string, goType reflect.Type, s schemaNode) {
	if goType.Kind() == reflect.Pointer {
		goType = goType.Elem()
	}
	want := "integer"
	switch name, kind := goType.Name(), goType.Kind(); {
	case (name == "Quantity" || name == "Value") && s.IntOrString, name == "ObjectMeta":
		return
	case name == "Quantity", name == "Duration", name == "Time", kind == reflect.String:
		want = "string"
	case kind == reflect.Bool:
		want = "boolean"
	case kind == reflect.Slice && s.Items != nil:
		want = "array"
		compare(t, path+"[]", goType.Elem(), *s.Items)
	case kind == reflect.Map && s.AdditionalProperties != nil:
		want = "object"
		compare(t, path+".*", goType.Elem(), *s.AdditionalProperties)
	case kind == reflect.Struct:
		want = "object"
		fields := jsonFields(goType)
		if a, b := slices.Sorted(maps.Keys(fields)), slices.Sorted(maps.Keys(s.Properties)); !slices.Equal(a, b) {
			t.Errorf("%s has %v in Go, and %v in the CRD", path, a, b)
		}
		for name, field := range fields {
			compare(t, path+"."+name, field, s.Properties[name])
		}
	case strings.Contains(path, ".spec.") && (s.Maximum == nil || goType.OverflowInt(int64(*s.Maximum))):
		t.Errorf("%s needs a maximum that fits %v", path, goType)
	}
	if s.Type != want {
		t.Errorf("%s is %v in Go, and %q in the CRD", path, goType, s.Type)
	}
}

func jsonFields(goType reflect.Type) map[string]reflect.Type {
	fields := map[string]reflect.Type{}
	for field := range goType.Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name == "" {
			maps.Copy(fields, jsonFields(field.Type))
		} else {
			fields[name] = field.Type
		}
	}
	return fields
}

// valuesNode is a part of the chart's values schema. The schema true, which allows any value, leaves it empty.
type valuesNode struct {
	Ref                     string `json:"$ref"`
	Properties, Definitions map[string]valuesNode
	AdditionalProperties    *bool
	Items                   *valuesNode
}

// TestChartKnowsTheNamesOfTheSpec keeps the chart from rejecting a new field, and from accepting a misspelled one.
func TestChartKnowsTheNamesOfTheSpec(t *testing.T) {
	text, err := os.ReadFile("../../../chart/values.schema.json")
	if err != nil {
		t.Fatal(err)
	}
	var root valuesNode
	if err := json.Unmarshal([]byte(strings.ReplaceAll(string(text), ": true", ": {}")), &root); err != nil {
		t.Fatal(err)
	}
	var check func(path string, goType reflect.Type, s valuesNode)
	check = func(path string, goType reflect.Type, s valuesNode) {
		if name, ok := strings.CutPrefix(s.Ref, "#/definitions/"); ok {
			s = root.Definitions[name]
		}
		switch name, kind := goType.Name(), goType.Kind(); {
		case kind == reflect.Pointer:
			check(path, goType.Elem(), s)
		case kind == reflect.Slice:
			check(path+"[]", goType.Elem(), *cmp.Or(s.Items, new(valuesNode)))
		case kind == reflect.Struct && name != "Quantity" && name != "Duration":
			fields := jsonFields(goType)
			a, b := slices.Sorted(maps.Keys(fields)), slices.Sorted(maps.Keys(s.Properties))
			if !slices.Equal(a, b) || s.AdditionalProperties == nil {
				t.Errorf("%s has %v in Go; the chart has %v, and must allow no others", path, a, b)
			}
			for name, field := range fields {
				check(path+"."+name, field, s.Properties[name])
			}
		}
	}
	check("cluster", reflect.TypeFor[ClusterSpec](), root.Properties["cluster"])
}

func TestValueTakesLargeIntegersAndStrings(t *testing.T) {
	var got map[string]Value
	if err := json.Unmarshal([]byte(`{"a": 9223372036854775807, "b": "x\"y", "c": -1}`), &got); err != nil {
		t.Fatal(err)
	}
	if want := (map[string]Value{"a": "9223372036854775807", "b": `x"y`, "c": "-1"}); !maps.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}
