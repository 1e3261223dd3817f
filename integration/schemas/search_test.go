package schemas

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
)

// codec converts between JSON and the payloads of one schema, through the reference library.
type codec struct {
	schema         sr.Schema
	encode, decode func([]byte) ([]byte, error)
}

// Version v has the fields name, qty and f0 to f(v-1). qty is an integer, then a double, then a string.
const versions = 20

func kindOfQty(v int) int { return v * 3 / versions }

func avroCodec(t *testing.T, v int) codec {
	text := `{"type":"record","name":"Order","fields":[{"name":"name","type":"string"},{"name":"qty","type":"` +
		[]string{"int", "double", "string"}[kindOfQty(v)] + `"}`
	for i := range v {
		text += fmt.Sprintf(`,{"name":"f%d","type":["null","int"]}`, i)
	}
	s, err := avro.Parse(text + "]}")
	must(t, err)
	return codec{sr.Schema{Schema: text + "]}"}, func(text []byte) ([]byte, error) {
		var record any
		if err := s.DecodeJSON(text, &record); err != nil {
			return nil, err
		}
		return s.Encode(record)
	}, func(payload []byte) ([]byte, error) {
		var record any
		if _, err := s.Decode(payload, &record); err != nil {
			return nil, err
		}
		return json.Marshal(record)
	}}
}

func protoCodec(t *testing.T, v int) codec {
	text := `syntax = "proto3"; message Order { string name = 1; ` + []string{"int32", "double", "string"}[kindOfQty(v)] + " qty = 2;"
	for i := range v {
		text += fmt.Sprintf("sint32 f%d = %d;", i, i+3)
	}
	source := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(map[string]string{"o": text + "}"})}
	files, err := (&protocompile.Compiler{Resolver: source}).Compile(t.Context(), "o")
	must(t, err)
	m := dynamicpb.NewMessage(files[0].Messages().Get(0))
	return codec{sr.Schema{Schema: text + "}", Type: sr.TypeProtobuf}, func(text []byte) ([]byte, error) {
		if err := protojson.Unmarshal(text, m); err != nil {
			return nil, err
		}
		return proto.MarshalOptions{}.MarshalAppend([]byte{0}, m)
	}, func(payload []byte) ([]byte, error) {
		if err := proto.Unmarshal(payload[1:], m); err != nil {
			return nil, err
		}
		return protojson.MarshalOptions{EmitUnpopulated: true}.Marshal(m)
	}}
}

func jsonCodec(_ *testing.T, v int) codec {
	text := fmt.Sprintf(`{"type":"object","minProperties":%d,"properties":{"qty":{"type":"%s"}}}`,
		v+2, []string{"integer", "number", "string"}[kindOfQty(v)])
	same := func(b []byte) ([]byte, error) { return b, nil }
	return codec{sr.Schema{Schema: text, Type: sr.TypeJSON}, same, same}
}

var formats = map[string]func(*testing.T, int) codec{"avro": avroCodec, "protobuf": protoCodec, "json": jsonCodec}

// TestSearchEqualsAScan also covers franz-go's registry client, which registers and frames all records.
func TestSearchEqualsAScan(t *testing.T) {
	c := start(t, true)
	for topic, codecOf := range formats {
		c.createTopic(topic)
		must(t, c.registry(1).SetCompatibility(c.ctx, sr.SetCompatibility{Level: sr.CompatNone}, topic+"-value")[0].Err)
		var ids []int
		codecs := map[int]codec{}
		for v := range versions {
			registered, err := c.registry(int32(v%3+1)).CreateSchema(c.ctx, topic+"-value", codecOf(t, v).schema)
			must(t, err)
			ids, codecs[registered.ID] = append(ids, registered.ID), codecOf(t, v)
		}
		records := orders(t, topic, ids, codecs)
		must(t, c.kafka.ProduceSync(c.ctx, records...).FirstErr())
		c.compare(topic, scan(t, records, codecs), orderQueries())
	}
}

func orders(t *testing.T, topic string, ids []int, codecs map[int]codec) (records []*kgo.Record) {
	chance := rand.New(rand.NewPCG(1, 2))
	for n := range 2000 {
		v, qty := chance.IntN(versions), chance.IntN(10)
		order := map[string]any{
			"name": []string{"kettle", "tea", "cup"}[chance.IntN(3)],
			"qty":  []any{qty, float64(qty) / 2, strings.Repeat("x", qty+1)}[kindOfQty(v)],
		}
		for i := range v {
			order[fmt.Sprint("f", i)] = chance.IntN(5) - 2
		}
		text, _ := json.Marshal(order)
		payload, err := codecs[ids[v]].encode(text)
		must(t, err)
		header, _ := new(sr.ConfluentHeader).AppendEncode(nil, ids[v], nil)
		records = append(records, &kgo.Record{Topic: topic, Key: fmt.Append(nil, n), Value: append(header, payload...)})
	}
	return records
}

func scan(t *testing.T, records []*kgo.Record, codecs map[int]codec) map[string]map[string]any {
	all := map[string]map[string]any{}
	for _, r := range records {
		id, payload, err := new(sr.ConfluentHeader).DecodeID(r.Value)
		must(t, err)
		text, err := codecs[id].decode(payload)
		must(t, err)
		var order map[string]any
		must(t, json.Unmarshal(text, &order))
		all[idOf(r)] = order
	}
	return all
}

// queries maps query strings to what they mean for a record of a scan.
type queries map[string]func(map[string]any) bool

func orderQueries() queries {
	queries := queries{
		"*":                           func(map[string]any) bool { return true },
		"qty:xxx":                     func(o map[string]any) bool { return o["qty"] == "xxx" },
		"qty:2":                       func(o map[string]any) bool { return o["qty"] == 2.0 },
		"kettle AND NOT f9:[-2 TO 2]": func(o map[string]any) bool { return o["name"] == "kettle" && o["f9"] == nil },
		"qty:[1.5 TO 4]": func(o map[string]any) bool {
			qty, _ := o["qty"].(float64)
			return qty >= 1.5 && qty <= 4
		},
	}
	for i := range versions - 1 {
		field := fmt.Sprint("f", i)
		queries["name:tea AND "+field+":0"] = func(o map[string]any) bool { return o["name"] == "tea" && o[field] == 0.0 }
		queries["_exists_:"+field] = func(o map[string]any) bool { return o[field] != nil }
	}
	return queries
}

func (c *cluster) compare(topic string, all map[string]map[string]any, queries queries) {
	for _, node := range c.Nodes() {
		c.compareOn(node.ID, topic, all, queries)
	}
}

func (c *cluster) compareOn(node int32, topic string, all map[string]map[string]any, queries queries) {
	for query, matches := range queries {
		var want, got []string
		for id, order := range all {
			if matches(order) {
				want = append(want, id)
			}
		}
		for _, h := range c.search(node, topic, query) {
			got = append(got, h.ID)
			if !reflect.DeepEqual(h.Source, all[h.ID]) {
				c.t.Fatalf("%s %s is %v, and the scan has %v", topic, h.ID, h.Source, all[h.ID])
			}
		}
		slices.Sort(want)
		slices.Sort(got)
		if len(want) == 0 || !slices.Equal(got, want) {
			c.t.Errorf("node %d, %s, %s: search finds %d records, the scan %d", node, topic, query, len(got), len(want))
		}
	}
}
