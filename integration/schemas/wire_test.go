package schemas

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
)

const proto3 = `syntax = "proto3"; package shop; `

// layouts are Protobuf schemas that Wire prints in another order or spelling. None has a list as the value of an
// option, because Wire parses such a list but fails to print it.
var layouts = []string{
	proto3 + `message O { message L { string s = 1; } repeated L l = 1; map<string, L> m = 2; message K {} }`,
	proto3 + `message O { oneof o { bool a = 3; } enum E { A = 0; } optional E e = 2; reserved 9, 5 to 7; reserved "x";
		option deprecated = true; map<int32, E> z = 4; map<int32, E> y = 1; }`,
	proto3 + `service S { rpc A(M) returns (stream M) {} rpc B(stream M) returns (M) { option deprecated = true; }; }
		enum E { Z = 0; N = -1; H = 0x10; } message M {}`,
	proto3 + `import public "google/type/date.proto"; import "google/type/money.proto"; option java_package = 'a' "b";
		message M { google.type.Money m = 1 [json_name = "x", deprecated = true]; }`,
	proto3 + `import "confluent/meta.proto"; message M { option (confluent.message_meta).tags = "A";
		string a = 1 [(confluent.field_meta).tags = "PII", (confluent.field_meta).doc = "é\n\"q\""];
		string b = 2 [(confluent.field_meta) = {tags: "A" params {key: "k" value: "v"} tags: "B"}]; }`,
	proto3 + `message M { int32 a = 1 [(v.rules).int32 = {gt: 0 in: [1, 2]}, (x) = {a {b: C} a {b: D} s: 'q'; f: -1.50}]; }
		service S { rpc G(M) returns (M) { option (google.api.http) = {get: "/a" more {get: "/b"}}; } }`,
	`message M { message N {} optional group G = 1 { optional int32 n = 2; } optional double d = 3 [default = 1e3];
		extensions 100 to max; optional string s = 4 [default = "a\tb"]; optional int32 h = 5 [default = 0x10];
		extend M { optional N x = 101; } } extend M { optional int32 e = 100; }`,
}

// TestWireReprints looks each schema up as Wire prints it, and as it was written after Wire's text is registered.
func TestWireReprints(t *testing.T) {
	c, dir := start(t, true), t.TempDir()
	args := []string{"-cp", "../../.cache/schemas/jars/*", "clients/java/Reprint.java"}
	file := func(i int) string { return filepath.Join(dir, fmt.Sprint(i)) }
	for i, text := range layouts {
		must(t, os.WriteFile(file(i), []byte(text), 0o600))
		args = append(args, file(i))
	}
	if out, err := exec.CommandContext(c.ctx, "java", args...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for i, text := range layouts {
		printed, err := os.ReadFile(file(i) + ".printed")
		must(t, err)
		forms := []sr.Schema{{Schema: text, Type: sr.TypeProtobuf}, {Schema: string(printed), Type: sr.TypeProtobuf}}
		ids := map[int]bool{}
		for j, form := range forms {
			subject := fmt.Sprint("s", i, "-", j)
			registered, err := c.registry(1).CreateSchema(c.ctx, subject, form)
			must(t, err)
			ids[registered.ID] = true
			if _, err := c.registry(2).LookupSchema(c.ctx, subject, forms[1-j]); err != nil {
				t.Errorf("%s\nis not found as\n%s\n%v", form.Schema, forms[1-j].Schema, err)
			}
		}
		if len(ids) != 1 {
			t.Errorf("%s has the ids %v", text, ids)
		}
	}
}
