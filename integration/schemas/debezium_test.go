package schemas

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

const debeziumKey = `{"type":"record","name":"Key","namespace":"shop.public.orders",
	"fields":[{"name":"id","type":"int"}],"connect.name":"shop.public.orders.Key"}`

// envelopeSchema has the shape that Connect's Avro converter gives a table to which v columns have been added.
func envelopeSchema(v int) string {
	var columns string
	for i := range v {
		columns += fmt.Sprintf(`,{"name":"f%d","type":["null","int"],"default":null}`, i)
	}
	return `{"type":"record","name":"Envelope","namespace":"shop.public.orders","fields":[
		{"name":"before","default":null,"type":["null",{"type":"record","name":"Value","fields":[
			{"name":"id","type":"int"},{"name":"name","type":"string"},
			{"name":"due","type":{"type":"int","connect.version":1,"connect.name":"io.debezium.time.Date"}},
			{"name":"placed","type":{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}},
			{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2,
				"connect.parameters":{"scale":"2"},"connect.name":"org.apache.kafka.connect.data.Decimal"}},
			{"name":"weight","type":{"type":"record","name":"VariableScaleDecimal","namespace":"io.debezium.data",
				"fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}],
				"connect.name":"io.debezium.data.VariableScaleDecimal"}}` + columns + `],
			"connect.name":"shop.public.orders.Value"}]},
		{"name":"after","type":["null","Value"],"default":null},
		{"name":"source","type":{"type":"record","name":"Source","namespace":"io.debezium.connector.postgresql",
			"fields":[{"name":"table","type":"string"},{"name":"lsn","type":["null","long"],"default":null},
				{"name":"ts_ms","type":"long"}],"connect.name":"io.debezium.connector.postgresql.Source"}},
		{"name":"op","type":"string"},{"name":"ts_ms","type":["null","long"],"default":null}],
		"connect.name":"shop.public.orders.Envelope"}`
}

var firstChange = time.Date(2026, 1, 30, 0, 0, 0, 0, time.UTC)

func randomEnvelope(chance *rand.Rand, v, id, n int) map[string]any {
	at := firstChange.Add(time.Duration(n) * 123_456 * time.Millisecond)
	row := func() any {
		columns := map[string]any{
			"id": id, "name": []string{"kettle", "tea", "cup"}[chance.IntN(3)],
			"due": int(at.Unix()/86400) + chance.IntN(5), "placed": at.UnixMicro() - chance.Int64N(1e9),
			"price":  big.NewRat(chance.Int64N(2000)-500, 100),
			"weight": map[string]any{"scale": chance.IntN(3), "value": []byte{byte(chance.IntN(256))}},
		}
		for i := range v {
			columns[fmt.Sprint("f", i)] = []any{nil, 0, 1}[chance.IntN(3)]
		}
		return columns
	}
	op := []string{"c", "r", "u", "d"}[chance.IntN(4)]
	envelope := map[string]any{
		"op": op, "ts_ms": at.UnixMilli(),
		"source": map[string]any{"table": "orders", "lsn": n, "ts_ms": at.UnixMilli() - 250},
	}
	if op == "u" || op == "d" {
		envelope["before"] = row()
	}
	if op != "d" {
		envelope["after"] = row()
	}
	return envelope
}

// showDebezium converts what the library has decoded as docs/reference/schema-rules.md describes.
func showDebezium(record map[string]any) {
	for name, value := range record {
		switch nested, _ := value.(map[string]any); {
		case name == "ts_ms":
			record[name] = time.UnixMilli(value.(int64)).UTC()
		case name == "placed":
			record[name] = time.UnixMicro(value.(int64)).UTC()
		case name == "due":
			record[name] = time.Unix(int64(value.(int32))*86400, 0).UTC().Format(time.DateOnly)
		case name == "price":
			record[name], _ = value.(*big.Rat).Float64()
		case name == "weight":
			record[name] = float64(int8(nested["value"].([]byte)[0])) / math.Pow10(int(nested["scale"].(int32)))
		default:
			showDebezium(nested)
		}
	}
}

func envelopeCodec(schema *avro.Schema) codec {
	return codec{decode: func(payload []byte) ([]byte, error) {
		var record map[string]any
		if _, err := schema.Decode(payload, &record); err != nil {
			return nil, err
		}
		showDebezium(record)
		return json.Marshal(record)
	}}
}

func TestSearchEqualsAScanOfDebezium(t *testing.T) {
	const topic = "shop.public.orders"
	c := start(t, true)
	c.createTopic(topic)
	register := func(node int32, subject, text string) (*avro.Schema, int) {
		id, err := c.registry(node).RegisterSchema(c.ctx, subject, sr.Schema{Schema: text}, -1, -1)
		must(t, err)
		return avro.MustParse(text), id
	}
	encode := func(s *avro.Schema, id int, value any) []byte {
		payload, err := s.Encode(value)
		must(t, err)
		return append(prefix(id), payload...)
	}
	key, keyID := register(1, topic+"-key", debeziumKey)
	schemas, ids, codecs := make([]*avro.Schema, versions), make([]int, versions), map[int]codec{}
	for v := range versions {
		schemas[v], ids[v] = register(int32(v%3+1), topic+"-value", envelopeSchema(v))
		codecs[ids[v]] = envelopeCodec(schemas[v])
	}
	var records []*kgo.Record
	chance := rand.New(rand.NewPCG(3, 4))
	for n := range 2000 {
		v, id := chance.IntN(versions), chance.IntN(20)
		records = append(records, &kgo.Record{
			Topic: topic, Key: encode(key, keyID, map[string]any{"id": id}),
			Value: encode(schemas[v], ids[v], randomEnvelope(chance, v, id, n)),
		})
	}
	must(t, c.kafka.ProduceSync(c.ctx, records...).FirstErr())
	c.compare(topic, scan(t, records, codecs), envelopeQueries())
}

func envelopeQueries() queries {
	type object = map[string]any
	in := func(o object, part, name string) any {
		nested, _ := o[part].(object)
		return nested[name]
	}
	between := func(v any, low, high float64) bool {
		n, ok := v.(float64)
		return ok && low <= n && n <= high
	}
	since := func(v any, days int) bool {
		at, err := time.Parse(time.RFC3339, fmt.Sprint(v))
		return err == nil && !at.Before(firstChange.AddDate(0, 0, days))
	}
	all := queries{
		"source.table:orders":   func(object) bool { return true },
		"op:u AND after.id:7":   func(o object) bool { return o["op"] == "u" && in(o, "after", "id") == 7.0 },
		"NOT _exists_:after.id": func(o object) bool { return o["op"] == "d" },
		"_key.id:7": func(o object) bool {
			return in(o, "before", "id") == 7.0 || in(o, "after", "id") == 7.0
		},
		"before.name:tea AND after.name:cup": func(o object) bool {
			return in(o, "before", "name") == "tea" && in(o, "after", "name") == "cup"
		},
		"source.lsn:[100 TO 199]":     func(o object) bool { return between(in(o, "source", "lsn"), 100, 199) },
		"after.price:[-1.25 TO 2.5]":  func(o object) bool { return between(in(o, "after", "price"), -1.25, 2.5) },
		"before.weight:[-0.5 TO 7.5]": func(o object) bool { return between(in(o, "before", "weight"), -0.5, 7.5) },
		"after.due:2026-02-02":        func(o object) bool { return in(o, "after", "due") == "2026-02-02" },
		"ts_ms:>=2026-02-01":          func(o object) bool { return since(o["ts_ms"], 2) },
		"source.ts_ms:<2026-01-31":    func(o object) bool { return !since(in(o, "source", "ts_ms"), 1) },
		"after.placed:>=2026-01-31":   func(o object) bool { return since(in(o, "after", "placed"), 1) },
	}
	for i := range versions - 1 {
		field := fmt.Sprint("f", i)
		all["after."+field+":0"] = func(o object) bool { return in(o, "after", field) == 0.0 }
	}
	return all
}

func prefix(id int) []byte {
	header, _ := new(sr.ConfluentHeader).AppendEncode(nil, id, nil) // it cannot fail
	return header
}
