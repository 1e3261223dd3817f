package console

import (
	"flag"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/service/preview"
)

var update = flag.Bool("update", false, "write the TypeScript types from the Go types")

// typeWriter declares Go structs as TypeScript interfaces, in the form that encoding/json gives them.
type typeWriter struct {
	pending []reflect.Type
	seen    map[reflect.Type]bool
}

func (w *typeWriter) nameOf(t reflect.Type) string {
	if t == reflect.TypeFor[apitypes.Addresses]() {
		return "Record<string, string>"
	}
	switch t.Kind() {
	case reflect.Bool:
		return "boolean"
	case reflect.String:
		return "string"
	case reflect.Pointer:
		return w.nameOf(t.Elem()) + " | null"
	case reflect.Map:
		return "Record<string, " + w.nameOf(t.Elem()) + ">"
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return "Base64 | null"
		}
		return strings.TrimSuffix(w.nameOf(t.Elem()), " | null") + "[]"
	case reflect.Struct:
		if !w.seen[t] {
			w.seen[t], w.pending = true, append(w.pending, t)
		}
		return strings.ToUpper(t.Name()[:1]) + t.Name()[1:]
	}
	return "number"
}

func (w *typeWriter) declare(t reflect.Type) string {
	text := "\nexport interface " + w.nameOf(t) + " {\n"
	for field := range t.Fields() {
		tag := strings.Split(field.Tag.Get("json"), ",")
		name, kind := tag[0], "string"
		if !field.IsExported() {
			continue
		}
		if !slices.Contains(tag[1:], "string") {
			kind = w.nameOf(field.Type)
		}
		if slices.Contains(tag[1:], "omitempty") {
			name += "?"
		}
		text += fmt.Sprintf("  %s: %s;\n", name, kind)
	}
	return text + "}\n"
}

func TestTypeScriptHasTheGoTypes(t *testing.T) {
	w := typeWriter{seen: map[reflect.Type]bool{}}
	for _, v := range []any{
		sessionInfo{}, topicList{}, topicDetail{}, scanRequest{}, scanResult{}, produceRequest{}, produced{},
		groupList{}, groupDetail{}, resetQuestion{}, resetPlan{}, decision{}, configChange{}, configPreview{}, preview.Drain{},
		apitypes.Cluster{}, apitypes.Raft{}, apitypes.Transaction{}, apitypes.Tenant{},
	} {
		w.nameOf(reflect.TypeOf(v))
	}
	want := "// Generated from the Go types, which have the comments: go test ./internal/api/console -update\n\n" +
		"export type Base64 = string;\n"
	for i := 0; i < len(w.pending); i++ {
		want += w.declare(w.pending[i])
	}
	const path = "web/src/api/types.ts"
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s is out of date (%v): run this test with -update", path, err)
	}
}
