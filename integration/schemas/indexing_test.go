package schemas

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/bufbuild/protocompile"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

const (
	saleAvro = `{"type":"record","name":"Sale","fields":[{"name":"id","type":"int"},{"name":"customer","type":"string"},
		{"name":"state","type":{"type":"enum","name":"State","symbols":["NEW","PAID","SENT"]}},
		{"name":"gift","type":"boolean"},{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},
		{"name":"note","type":["null","string"]},{"name":"total","type":"double"},
		{"name":"lines","type":{"type":"array","items":{"type":"record","name":"Line","fields":[
			{"name":"item","type":"string"},{"name":"count","type":"int"},{"name":"weight","type":"double"}]}}},
		{"name":"tags","type":{"type":"map","values":"string"}}]}`
	saleProto = `syntax = "proto3"; import "google/protobuf/timestamp.proto";
		message Sale { int32 id = 1; string customer = 2; State state = 3; bool gift = 4;
			google.protobuf.Timestamp at = 5; optional string note = 6; double total = 7;
			repeated Line lines = 8; map<string, string> tags = 9;
			enum State { NEW = 0; PAID = 1; SENT = 2; }
			message Line { string item = 1; int32 count = 2; double weight = 3; } }`
)

// randomSale has about 300 bytes as JSON.
func randomSale(chance *rand.Rand, id int) map[string]any {
	pick := func(options ...string) string { return options[chance.IntN(len(options))] }
	line := func() any {
		return map[string]any{
			"item": pick("kettle", "green tea", "cup", "sugar bowl"), "count": 1 + chance.IntN(12),
			"weight": float64(chance.IntN(500)) / 100,
		}
	}
	return map[string]any{
		"id": id, "customer": fmt.Sprint(pick("Zoë", "Ana", "Li"), " Miller ", chance.IntN(5000)),
		"state": pick("NEW", "PAID", "SENT"), "gift": chance.IntN(5) == 0,
		"at":    firstChange.Add(time.Duration(id) * 37 * time.Millisecond),
		"note":  pick("leave it at the door", "ring twice and wait", "call before the delivery"),
		"total": float64(chance.IntN(100_000)) / 100, "lines": []any{line(), line()},
		"tags": map[string]any{"channel": pick("web", "app"), "region": pick("eu-west", "us-east", "ap-south")},
	}
}

// sales returns the same records in each format, without a prefix.
func sales(t *testing.T, count int) map[string][][]byte {
	texts := map[string]string{"s": saleProto}
	source := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(texts)}
	files, err := (&protocompile.Compiler{Resolver: protocompile.WithStandardImports(source)}).Compile(t.Context(), "s")
	must(t, err)
	schema, message := avro.MustParse(saleAvro), dynamicpb.NewMessage(files[0].Messages().Get(0))
	payloads, chance := map[string][][]byte{}, rand.New(rand.NewPCG(5, 6))
	for id := range count {
		sale := randomSale(chance, id)
		text, err := json.Marshal(sale)
		must(t, err)
		asAvro, err := schema.Encode(sale)
		must(t, err)
		must(t, protojson.Unmarshal(text, message))
		// Generated code writes fields in the order of their numbers; dynamicpb does only with Deterministic.
		asProto, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte{0}, message)
		must(t, err)
		for format, payload := range map[string][]byte{"json": text, "avro": asAvro, "protobuf": asProto} {
			payloads[format] = append(payloads[format], payload)
		}
	}
	return payloads
}

// TestTimingsOfIndexing compares the CPU time that a new node takes to store and index the same records as plain JSON,
// as Avro and as Protobuf. The formats take turns, and the median of each counts.
func TestTimingsOfIndexing(t *testing.T) {
	testutil.SkipUnlessFull(t, "test-full")
	const count, rounds, bar = 100_000, 7, 1.15
	binary := build(t)
	payloads, seconds := sales(t, count), map[string][]float64{}
	schemas := map[string]sr.Schema{"avro": {Schema: saleAvro}, "protobuf": {Schema: saleProto, Type: sr.TypeProtobuf}}
	node := fleet.Options{Binary: binary, Nodes: 1, Direct: true, Settings: []string{"search.cpu.percent=200"}}
	for range rounds {
		for _, format := range []string{"json", "avro", "protobuf"} {
			c := launch(t, node)
			seconds[format] = append(seconds[format], c.indexingSeconds(schemas[format], payloads[format]))
			must(t, c.Node(1).Kill())
			c.kafka.Close()
		}
	}
	median := func(format string) float64 { return slices.Sorted(slices.Values(seconds[format]))[rounds/2] }
	t.Logf("json: %.2f CPU seconds for %d records of about %d bytes",
		seconds["json"], count, len(payloads["json"][count/2]))
	for _, format := range []string{"avro", "protobuf"} {
		ratio := median(format) / median("json")
		t.Logf("%s: %.2f CPU seconds, %.2f times those of JSON", format, seconds[format], ratio)
		if ratio > bar {
			t.Errorf("%s is above the bar of %.2f", format, bar)
		}
	}
}

// indexingSeconds returns the node's CPU time from the first produce request until all records are found by field.
func (c *cluster) indexingSeconds(schema sr.Schema, payloads [][]byte) float64 {
	c.createPlainTopic("sales")
	var header []byte
	if schema.Schema != "" {
		id, err := c.registry(1).RegisterSchema(c.ctx, "sales-value", schema, -1, -1)
		must(c.t, err)
		header = prefix(id)
	}
	var records []*kgo.Record
	for _, payload := range payloads {
		records = append(records, &kgo.Record{Topic: "sales", Value: slices.Concat(header, payload)})
	}
	cpu := func() float64 {
		seconds, err := c.Node(1).Metric(c.ctx, "process_cpu_seconds_total")
		must(c.t, err)
		return seconds
	}
	before := cpu()
	must(c.t, c.kafka.ProduceSync(c.ctx, records...).FirstErr())
	last := c.search(1, "sales", fmt.Sprint("id:", len(records)-1))
	spent := cpu() - before
	var found struct{ Count int }
	must(c.t, c.Node(1).Get(c.ctx, "/sales/_count?q=lines.count:[1+TO+12]", &found))
	if len(last) != 1 || found.Count != len(records) {
		c.t.Fatalf("%d hits for the last record, and %d of %d for a field", len(last), found.Count, len(records))
	}
	return spent
}
