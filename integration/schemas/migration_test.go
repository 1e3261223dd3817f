package schemas

import (
	"encoding/json"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// TestMigration imports from another cluster's URL and stops that cluster. Records that name its schemas by id or by
// GUID must then be consumed as JSON.
func TestMigration(t *testing.T) {
	c := start(t, true)
	old := launch(t, fleet.Options{Binary: c.binary, Nodes: 1, Direct: true})
	from := old.registry(1)
	must(t, from.SetCompatibility(c.ctx, sr.SetCompatibility{Level: sr.CompatNone})[0].Err)
	register := func(subject string, s sr.Schema) sr.SubjectSchema {
		registered, err := from.CreateSchema(c.ctx, subject, s)
		must(t, err)
		return registered
	}
	register("gap", sr.Schema{Schema: `"int"`}) // so that counting from 1 gives other ids
	for _, how := range []sr.DeleteHow{sr.SoftDelete, sr.HardDelete} {
		must(t, from.DeleteSchema(c.ctx, "gap", 1, how))
	}

	var records []*kgo.Record
	var want []string
	for format, codecOf := range formats {
		for v, text := range []string{`{"name":"tea","qty":1}`, `{"name":"cup","qty":2,"f0":-1}`} {
			payload, err := codecOf(t, v).encode([]byte(text))
			must(t, err)
			records = append(records, framings(t, register(format+"-value", codecOf(t, v).schema), payload)...)
			want = append(want, text, text, text)
		}
		must(t, from.DeleteSchema(c.ctx, format+"-value", 1, sr.SoftDelete))
	}
	referrer := register("a-referrer", sr.Schema{ // its subject is listed before the one that it needs
		Schema:     `{"type":"record","name":"Parcel","fields":[{"name":"order","type":"Order"}]}`,
		References: []sr.SchemaReference{{Name: "Order", Subject: "avro-value", Version: 2}},
	})
	const inner = `{"name":"kettle","qty":3,"f0":4}`
	payload, err := avroCodec(t, 1).encode([]byte(inner))
	must(t, err)
	records = append(records, framings(t, referrer, payload)...)
	want = append(want, slices.Repeat([]string{`{"order":` + inner + "}"}, 3)...)

	for node := range int32(2) { // an import can be repeated
		if out := c.chronik(node+1, "schema", "import", old.url(1)); out != "Imported and verified 7 versions.\n" {
			t.Fatalf("import printed %q", out)
		}
	}
	if got, want := c.chronik(2, "schema", "export"), old.chronik(1, "schema", "export"); got != want {
		t.Errorf("the new registry has %s\nthe old one %s", got, want)
	}
	must(t, old.Stop(c.ctx))

	c.createPlainTopic("moved")
	must(t, c.kafka.ProduceSync(c.ctx, records...).FirstErr())
	for _, node := range c.Nodes() {
		got := strings.Split(strings.TrimSpace(c.chronik(node.ID, "consume", "moved", "--decode")), "\n")
		if !slices.EqualFunc(got, want, sameJSON) {
			t.Errorf("node %d: got  %q\nwant %q", node.ID, got, want)
		}
	}
	if hits := c.search(3, "moved", "name:tea OR name:cup OR order.name:kettle"); len(hits) != len(records) {
		t.Errorf("search finds %d of %d records", len(hits), len(records))
	}
	if id, err := c.registry(3).RegisterSchema(c.ctx, "new", sr.Schema{Schema: `"long"`}, -1, -1); id <= referrer.ID {
		t.Errorf("a new schema got id %d, %v; the last imported one has %d", id, err, referrer.ID)
	}
}

// framings returns a record with the id in front, one with the GUID in front, and one with the GUID in a header.
func framings(t *testing.T, s sr.SubjectSchema, payload []byte) []*kgo.Record {
	guid, err := schemaid.ParseGUID(s.GUID)
	must(t, err)
	named, indexes := append([]byte{1}, guid[:]...), 0
	if s.Type == sr.TypeProtobuf {
		indexes = 1
	}
	header := kgo.RecordHeader{Key: "__value_schema_id", Value: slices.Concat(named, payload[:indexes])}
	return []*kgo.Record{
		{Topic: "moved", Value: slices.Concat(prefix(s.ID), payload)},
		{Topic: "moved", Value: slices.Concat(named, payload)},
		{Topic: "moved", Value: payload[indexes:], Headers: []kgo.RecordHeader{header}},
	}
}

func sameJSON(a, b string) bool {
	var x, y any
	return json.Unmarshal([]byte(a), &x) == nil && json.Unmarshal([]byte(b), &y) == nil && reflect.DeepEqual(x, y)
}

// chronik runs a command against one node, and returns its standard output.
func (c *cluster) chronik(node int32, args ...string) string {
	n := c.Node(node)
	command := exec.CommandContext(c.ctx, c.binary, append(args, "-b", n.Kafka, "--http", "http://"+n.HTTP)...)
	command.Stderr = c.t.Output()
	out, err := command.Output()
	if err != nil {
		c.t.Fatalf("chronik %s: %v", strings.Join(args, " "), err)
	}
	return string(out)
}
