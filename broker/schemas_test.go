package broker

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/api/registry"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// expectRegistry sends "METHOD PATH" to the registry, and checks that the status and the body together contain want.
func (n *testNode) expectRegistry(authorization, request, body, want string) {
	n.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	w := n.askAs(method, registry.Prefix+path, authorization, body)
	if got := fmt.Sprint(w.Code, " ", w.Body); !strings.Contains(got, want) {
		n.t.Errorf("%s %.100s: %.400s, want %s", request, body, got, want)
	}
}

// schemaBody returns a request with a schema and more members.
func schemaBody(text string, members ...string) string {
	quoted, _ := json.Marshal(text)
	return "{" + strings.Join(append(members, `"schema":`+string(quoted)), ",") + "}"
}

func avroOrder(fields string) string {
	return `{"type":"record","name":"Order","fields":[{"name":"item","type":"string"}` + fields + `]}`
}

// avroString encodes a short string in Avro. The result also fits a record with one string field.
func avroString(id int32, text string) string {
	return string(schemaid.Prefix(id)) + string(rune(2*len(text))) + text
}

func TestRegistryAPI(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	v1, v2 := schemaBody(avroOrder("")), schemaBody(avroOrder(`,{"name":"n","type":"int","default":0}`))
	bad := schemaBody(avroOrder(`,{"name":"m","type":"int"}`))
	referrer := schemaBody(`{"type":"array","items":"Order"}`, `"references":[{"name":"Order","subject":"a/b","version":-1}]`)
	for _, step := range [][3]string{
		{"GET /subjects", "", "200 []"},
		{"GET /associations/resources/-/o", "", "404"},
		{"POST /compatibility/subjects/o/versions/latest", v1, `{"is_compatible":true}`},
		{"POST /subjects/o/versions", v1, `"version":1,"id":1,`},
		{"POST /subjects/o/versions", schemaBody(" " + avroOrder("") + "\n"), `"version":1,"id":1,`},
		{"POST /subjects/a%2Fb/versions", v1, `"version":1,"id":1,`},
		{"POST /subjects/o/versions", bad, `409 {"error_code":409,"message":"Schema being registered is incompatible`},
		{"POST /compatibility/subjects/o/versions?verbose=True", bad, "Order.m: READER_FIELD_MISSING_DEFAULT_VALUE"},
		{"POST /subjects/o/versions", schemaBody("{\n \"type\": x}"), `42201,"message":"Invalid schema: line 2, column 10`},
		{"POST /subjects/o/versions", schemaBody(strings.Repeat(" ", 1<<20+1)), "42209"},
		{"POST /subjects/:.c:o/versions", v1, "42208"},
		{"POST /subjects/o/versions", v2, `"version":2,"id":2,`},
		{"POST /subjects/o", v1, `"subject":"o","version":1,"id":1`},
		{"POST /subjects/o", bad, "40403"},
		{"POST /subjects/none", v1, "40401"},
		{"POST /subjects/s/versions", schemaBody(`{"type":"string"}`, `"metadata":{"properties":{"v":"1"}}`), `"id":3`},
		{"GET /schemas/ids/3/schema", "", `200 "string"`},
		{"GET /subjects/s/metadata?key=v&value=1", "", `"id":3`},
		{"GET /subjects/s/metadata?key=v&value=2", "", "40403"},
		{"GET /schemas/ids/1/subjects", "", `["a/b","o"]`},
		{"GET /subjects?offset=1&limit=1", "", `["o"]`},
		{"GET /schemas?subjectPrefix=o&latestOnly=true", "", `[{"subject":"o","version":2`},
		{"GET /subjects/o/versions/0", "", "42202"},
		{"GET /subjects/o/versions/9", "", "40402"},

		{"POST /subjects/r/versions", referrer, `"id":4`},
		{"GET /schemas/ids/4", "", `"references":[{"name":"Order","subject":"a/b","version":1}]`},
		{"GET /subjects/a%2Fb/versions/1/referencedby", "", "[4]"},
		{"GET /schemas/ids/4/schema?format=resolved", "", `"items":{"type":"record","name":"Order"`},
		{"DELETE /subjects/a%2Fb", "", "42206"},
		{"DELETE /subjects/a%2Fb/versions/1", "", "subject 'a/b'; version 1 is referenced by version 1 of 'r'"},
		{"DELETE /subjects/r", "", "200 [1]"},
		{"DELETE /subjects/a%2Fb", "", "200 [1]"},
		{"DELETE /subjects/a%2Fb?permanent=true", "", "42206"},
		{"DELETE /subjects/a%2Fb?permanent=true", "", "/referencedby?deleted=true"},
		{"GET /subjects?deletedOnly=true", "", `["a/b","r"]`},

		{"DELETE /subjects/o/versions/2?permanent=true", "", "40407"},
		{"DELETE /subjects/o/versions/latest", "", "200 2"},
		{"DELETE /subjects/o/versions/2", "", "40406"},
		{"GET /schemas/ids/2", "", "200"},
		{"POST /subjects/o/versions", v2, `"version":3,"id":2,`},
		{"DELETE /subjects/o?permanent=true", "", "40405"},
		{"DELETE /subjects/o", "", "[1,3]"},
		{"DELETE /subjects/o", "", "40404"},
		{"DELETE /subjects/o?permanent=true", "", "[1,2,3]"},
		{"GET /schemas/ids/2", "", "40403"},
		{"POST /subjects/o/versions", v2, `"version":1,"id":5,`},

		{"POST /subjects/o/versions", `{"references":1}`, "references cannot be a JSON number"},
		{"GET /v1/metadata/id", "", `"kafka-cluster":"` + n.b.meta.Image().ClusterID().String()},
		{"GET /config/:.:", "", `{"compatibilityLevel":"BACKWARD"}`},
		{"GET /mode/:.:", "", `{"mode":"READWRITE"}`},
		{"DELETE /subjects/:.:", "", `{"error_code":404,`},
		{"PUT /config/o", `{"compatibility":"NONE","validateFields":true}`, "validateFields is not supported"},
		{"GET /config/o", "", "40408"},
		{"GET /config/o?defaultToGlobal=true", "", `{"compatibilityLevel":"BACKWARD"}`},
		{"PUT /config/o", `{"compatibility":"SOME"}`, "42203"},
		{"PUT /config/o", `{"compatibility":"NONE","alias":"p"}`, "alias is not supported"},
		{"PUT /config/o", `{"compatibility":"NONE"}`, `{"compatibility":"NONE"}`},
		{"POST /subjects/o/versions", bad, `"version":2`},
		{"DELETE /config/o", "", `{"compatibilityLevel":"NONE"}`},
		{"PUT /mode/o", `{"mode":"READONLY"}`, "200"},
		{"POST /subjects/o/versions", v1, "42205"},
		{"POST /subjects/o/versions", bad, `"version":2`},
		{"DELETE /subjects/o", "", "42205"},
		{"POST /subjects/i/versions", schemaBody(`"int"`, `"id":100`), "not in import mode"},
		{"PUT /mode", `{"mode":"IMPORT"}`, "found existing subjects"},
		{"PUT /mode?force=true", `{"mode":"IMPORT"}`, "200"},
		{"POST /subjects/i/versions", schemaBody(`"int"`, `"id":1`), "42205"},
		{"POST /subjects/i/versions", schemaBody(` "int"`, `"id":100`, `"version":7`), `"version":7,"id":100`},
		{"GET /subjects/i/versions/latest/schema", "", `200  "int"`},
		{"DELETE /mode", "", `{"mode":"IMPORT"}`},
		{"POST /subjects/l/versions", schemaBody(`"long"`), `"id":101`},
		{"GET /_search", "", "index_not_found_exception"},
	} {
		n.expectRegistry("", step[0], step[1], step[2])
	}
	n.stop()
	n.start()
	byGUID := "GET /schemas/guids/" + schemaid.GUID(n.b.meta.Image().Schema("", 101).GUID).String()
	n.expectRegistry("", byGUID, "", `"id":101`)
	n.expectRegistry("", byGUID+"/ids", "", `[{"context":".","id":101}]`)
}

func TestRegistryGuardsEveryRoute(t *testing.T) {
	n := &testNode{t: t, dir: t.TempDir()}
	n.options.AuditLog = filepath.Join(t.TempDir(), "audit.log")
	n.start()
	n.addUser("boss", "right")
	n.addUser("alice", "right")
	n.addTenant("acme", map[string]int64{raftmeta.LimitSchemaBytes: 6000})
	secret := schemaBody(avroOrder(`,{"name":"secret","type":"int"}`))
	n.expectRegistry("", "POST /subjects/hidden-value/versions", secret, `"id":1`)
	guid := schemaid.GUID(n.b.meta.Image().Schema("", 1).GUID).String()
	n.stop()
	n.options.Config = map[string]string{"chronik.security": "enforcing", "super.users": "User:boss"}
	n.options.Security.KafkaAuth = "required"
	n.start()
	fill := strings.NewReplacer(registry.Prefix, "", "{subject}", "hidden-value", "{version}", "1", "{id}", "1", "{guid}", guid)
	body := schemaBody(`"int"`, `"mode":"READONLY"`, `"compatibility":"NONE"`)
	for _, route := range registry.Routes() {
		n.expectRegistry("", fill.Replace(route), body, `401 {"error_code":401`)
		want := "40301"
		if strings.HasPrefix(route, "GET") && !strings.Contains(route, "{") {
			want = "200"
		}
		n.expectRegistry(basic("alice"), fill.Replace(route), body, want)
		if method, path, _ := strings.Cut(fill.Replace(route), " "); method == http.MethodGet {
			if w := n.askAs(method, registry.Prefix+path, basic("acme/root"), ""); strings.Contains(w.Body.String(), "secret") {
				t.Errorf("%s shows a tenant %s", route, w.Body)
			}
		}
	}
	n.expectRegistry(basic("alice"), "GET /schemas", "", "200 []")

	// A reference is readable with its referrer, and not before.
	const write, topic, literal, allow = 4, 2, 3, 3
	n.propose(&raftmeta.AlterACLs{Add: []raftmeta.ACL{{
		Principal: "User:alice", Host: "*", Resource: topic, Pattern: literal, Name: "mine", Operation: write, Permission: allow,
	}}})
	referrer := schemaBody(`["Order"]`, `"references":[{"name":"Order","subject":"hidden-value","version":1}]`)
	n.expectRegistry(basic("alice"), "POST /subjects/mine-value/versions", referrer, "40301")
	n.expectRegistry(basic("boss"), "POST /subjects/mine-value/versions", referrer, `"id":2`)
	n.expectRegistry(basic("alice"), "GET /subjects/hidden-value/versions/1", "", "secret")
	n.expectRegistry(basic("alice"), "POST /subjects/mine-key/versions", schemaBody(`"int"`), `"id":3`)
	n.expectRegistry(basic("alice"), "DELETE /subjects/mine-key", "", "40301")

	n.expectRegistry(basic("acme/root"), "POST /subjects/a/versions", schemaBody(`"long"`), `"id":1`)
	n.expectRegistry(basic("acme/root"), "POST /subjects/b/versions", secret, "[schema_bytes]")
	n.stop()
	const entry = `"act":"RegisterSchema","resource":"subject mine-key","change":"version=1, id=3","outcome":"ok"`
	if log, err := os.ReadFile(n.options.AuditLog); !strings.Contains(string(log), entry) {
		t.Errorf("the audit log lacks the registration (%v):\n%s", err, log)
	}
}

// TestSearchFollowsTheRegistry checks that a search is never wrong between a change of a schema id and the rebuilt
// index.
func TestSearchFollowsTheRegistry(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	n.createTopic("t", 1, "search.enable", "true")
	n.expectRegistry("", "POST /subjects/t-value/versions", schemaBody(avroOrder("")), `"id":1`)
	n.raw().produce(9, -1, "t", 0,
		testBatch(t, nil, avroString(1, "tea"), avroString(9, "tea"), avroString(1, "tea")+"more", `{"item":"tea"}`))
	n.finds("t", "item:tea", "0-0", "0-3")
	for id, want := range map[string]string{
		"0-0": `"_source":{"item":"tea"}`, "0-1": `"_undecoded":["value: schema 9 is not in the registry"]`,
		"0-2": "does not match schema 1: bytes are left over",
	} {
		if w := n.askWeb(http.MethodGet, "/t/_doc/"+id, ""); !strings.Contains(w.Body.String(), want) {
			t.Errorf("record %s is %s, want %s", id, w.Body, want)
		}
	}
	onlyFinds := func(want string) {
		t.Helper()
		until(t, "the index is not built again", func() bool {
			found, err := n.find("t", "item:tea")
			if err == nil && fmt.Sprint(found) != want {
				t.Fatalf("a complete search found %s, want %s", found, want)
			}
			return err == nil
		})
	}
	n.expectRegistry("", "PUT /mode/late", `{"mode":"IMPORT"}`, "200")
	n.expectRegistry("", "POST /subjects/late/versions", schemaBody(avroOrder(""), `"id":9`), `"id":9`)
	onlyFinds("[0-0 0-1 0-3]")
	n.expectRegistry("", "DELETE /subjects/t-value", "", "200")
	n.expectRegistry("", "DELETE /subjects/t-value?permanent=true", "", "200")
	onlyFinds("[0-1 0-3]")
}

// TestEveryReadDoubtsBinaryDataThatMatchesASchema has 64-bit numbers that begin like id 1, and end like the string "ab".
func TestEveryReadDoubtsBinaryDataThatMatchesASchema(t *testing.T) {
	t.Parallel()
	const ofResult, ofRecord = "decoded with the wrong schema", "may be binary data, such as a 64-bit number"
	number, window := avroString(1, "ab"), avroString(1, "abcdefghij")
	n := startNode(t, nil)
	n.expectRegistry("", "POST /subjects/other-key/versions", schemaBody(`"string"`), `"id":1`)
	for topic, records := range map[string]string{"keys": number + "=v", "windows": window + "=v", "values": "k=" + number, "longer": "k=" + window} {
		n.createTopic(topic, 1, "search.enable", "true")
		n.writeKeyed(topic, records)
	}
	n.shows("GET /keys/_count?q=v", "", `"count":1`, ofResult, false)
	n.shows("GET /longer/_search", "", "abcdefghij", "binary data", false)
	n.evaluates("values", "ab", ofResult)
	n.expectRegistry("", "POST /subjects/number/versions", schemaBody(`"long"`), `"id":2`)
	n.expectRegistry("", "POST /subjects/twin-number/versions", schemaBody(`"int"`), `"id":3`)
	n.createTopic("twins", 1, "search.enable", "true")
	n.writeKeyed("twins", "\x00\x00\x00\x00\x02\x80\x80\x01=v") // 8192 with either schema
	n.shows("GET /v1/topics/twins/record?key_hex=0000000002808001", "", `"offset"`, "other bytes", false)
	n.expectWeb("", "GET /v1/topics/twins/record?key_hex=0000000003808001", "", http.StatusBadRequest, "the key 0000000002808001 decodes")
	for _, doubted := range []bool{true, false} {
		for _, read := range [][4]string{
			{"GET /keys/_count?q=_key:ab", "", `"count":1`, ofResult},
			{"POST /keys/_search?size=0", `{"aggs":{"a":{"terms":{"field":"_key"}}}}`, `"key":"ab"`, ofResult},
			{"GET /values/_count?q=ab", "", `"count":1`, ofResult},
			{"GET /keys/_search", "", `"ab"`, ofRecord},
			{"GET /windows/_search", "", `"abcdefghij"`, ofRecord},
			{"GET /values/_search", "", `"ab"`, ofRecord},
			{"GET /keys/_doc/0-0", "", `"ab"`, ofRecord},
			{"GET /keys/_doc/ab", "", `"found":true`, ofRecord},
			{"GET /v1/topics/keys/record?key=ab", "", `"offset"`, ofRecord},
			{"GET /console/api/topics/keys/records/0-0", "", `"decoded"`, ofRecord},
		} {
			n.shows(read[0], read[1], read[2], read[3], doubted)
		}
		for _, subject := range []string{"keys-key", "windows-key", "values-value"} {
			n.expectRegistry("", "POST /subjects/"+subject+"/versions", schemaBody(`"string"`), `"id":1`)
		}
	}
}

func TestEveryReadReportsTheMissingSchemaOfAKey(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil)
	for topic, key := range map[string]string{"typed": "tea", "number": "ab"} { // the second has the size of a 64-bit number
		n.createTopic(topic, 1, "search.enable", "true")
		n.writeKeyed(topic, avroString(77, key)+"=v")
		n.shows("GET /"+topic+"/_search", "", `"value":1,`, "schema 77 is not in the registry", topic == "typed")
		n.shows("GET /"+topic+"/_count?q=_key.id:7", "", `"count":0`, "missing or unusable", topic == "typed")
		n.shows("GET /v1/topics/"+topic+"/record?key=k", "", "no record has", "missing or unusable", topic == "typed")
	}
	n.evaluates("typed", "v", `"count":1`)
	n.evaluates("typed", "v OR _key.id:7", "missing or unusable")
}

func TestSearchWithAnExternalRegistry(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	var failed atomic.Int32
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch user, password, _ := r.BasicAuth(); {
		case down.Load() || user+":"+password != "me:secret":
			failed.Add(1)
			http.NotFound(w, r) // as a proxy would; this does not mean that the schema is missing
		case r.URL.Path == "/schemas/ids/7":
			fmt.Fprint(w, schemaBody(`"Order"`, `"references":[{"name":"Order","subject":"order","version":1}]`))
		case r.URL.Path == "/subjects/order/versions/1":
			fmt.Fprint(w, schemaBody(avroOrder("")))
		default:
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprintf(w, `{"error_code":%d}`, confluent.SchemaNotFound)
		}
	}))
	defer other.Close()
	down.Store(true)
	n := startNode(t, map[string]string{"schema.registry.url": other.URL, "schema.registry.basic.auth.user.info": "me:secret"})
	n.createTopic("t", 1, "search.enable", "true")
	n.raw().produce(9, -1, "t", 0, testBatch(t, nil, avroString(7, "tea"), avroString(8, "tea"), `{"item":"tea"}`))
	until(t, "the registry is not asked", func() bool { return failed.Load() > 0 })
	if found, _ := n.find("t", "*"); len(found) > 0 {
		t.Errorf("during the outage %s were indexed", found)
	}
	down.Store(false)
	n.finds("t", "item:tea", "0-0", "0-2")
}

func TestAnIDIsUncertainInARegistryWithContexts(t *testing.T) {
	t.Parallel()
	for contexts, doubted := range map[string]bool{`[".",".prod"]`: true, `["."]`: false, "": false} {
		responses := map[string]string{
			"/contexts": contexts, "/schemas/ids/7": schemaBody(avroOrder("")), "/schemas/ids/7/versions": `[{"subject":"own-value"}]`,
		}
		other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if responses[r.URL.Path] == "" {
				w.WriteHeader(http.StatusNotFound)
			}
			fmt.Fprint(w, responses[r.URL.Path])
		}))
		t.Cleanup(other.Close)
		n := startNode(t, map[string]string{"schema.registry.url": other.URL})
		for topic, warns := range map[string]bool{"own": false, "other": doubted} {
			n.createTopic(topic, 1, "search.enable", "true")
			n.writeKeyed(topic, "k="+avroString(7, "tea"))
			n.shows("GET /"+topic+"/_count?q=item:tea", "", `"count":1`, "decoded with the wrong schema", warns)
			n.shows("GET /console/api/topics/"+topic+"/records/0-0", "", `"decoded"`, "another registry or context", warns)
		}
	}
}

func TestProduceValidatesSchemas(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("t", 1, "confluent.value.schema.validation", "true", "schema.validation.payload", "true")
	n.createTopic("r", 1, "confluent.value.schema.validation", "true", "confluent.value.subject.name.strategy", "RecordNameStrategy")
	n.expectRegistry("", "POST /subjects/t-value/versions", schemaBody(avroOrder("")), `"id":1`)
	n.expectRegistry("", "POST /subjects/other/versions", schemaBody(`"string"`), `"id":2`)
	c, good := n.raw(), avroString(1, "tea")
	for value, want := range map[string]string{
		"text": "has no schema id", avroString(3, "tea"): "not in the registry", good + "!": "bytes are left over",
		avroString(2, "tea"): `not a version of subject "t-value"`,
	} {
		r := c.produce(9, -1, "t", 0, testBatch(t, nil, good, value))
		if r.ErrorCode != kerr.InvalidRecord.Code || len(r.ErrorRecords) != 1 || r.ErrorRecords[0].RelativeOffset != 1 ||
			!strings.Contains(deref(r.ErrorMessage), want) {
			t.Errorf("%q: code %d, %s, %+v; want %s", value, r.ErrorCode, deref(r.ErrorMessage), r.ErrorRecords, want)
		}
	}
	if r := c.produce(9, -1, "r", 0, testBatch(t, nil, good)); !strings.Contains(deref(r.ErrorMessage), `subject "Order"`) {
		t.Errorf("by record name: %s", deref(r.ErrorMessage))
	}
	n.expectRegistry("", "POST /subjects/Order/versions", schemaBody(avroOrder("")), `"id":1`)
	if r := c.produce(9, -1, "r", 0, testBatch(t, nil, good)); r.ErrorCode != 0 {
		t.Errorf("by record name: %s", deref(r.ErrorMessage))
	}
	for _, when := range []string{"first", "again after the schema was deleted"} {
		if r := c.produce(9, -1, "t", 0, testBatch(t, &producer{id: 5}, good)); r.ErrorCode != 0 || r.BaseOffset != 0 {
			t.Errorf("sent %s: code %d, offset %d", when, r.ErrorCode, r.BaseOffset)
		}
		n.askWeb(http.MethodDelete, "/registry/subjects/t-value", "")
	}
	if r := c.produce(9, -1, "t", 0, testBatch(t, &producer{id: 5, sequence: 1}, good)); r.ErrorCode != kerr.InvalidRecord.Code {
		t.Errorf("a new batch of the deleted schema: code %d", r.ErrorCode)
	}
}
