// Command goclient serializes a record in each format with Confluent's Go serializers against one node, reads it back
// through another, and prints it. See TestConfluentSerializers.
package main

import (
	"encoding/json"
	"log"
	"os"

	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov2"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/test"
)

// Order is the record in Avro and JSON.
type Order struct {
	Name string `json:"name" avro:"name"`
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func roundTrip(topic string, s serde.Serializer, d serde.Deserializer, sent, back any, name *string) {
	value := must(s.Serialize(topic, sent))
	if err := d.DeserializeInto(topic, value, back); err != nil || *name != "kettle" {
		log.Fatalf("%s: read back %q: %v", topic, *name, err)
	}
	must(0, json.NewEncoder(os.Stdout).Encode(map[string]any{"topic": topic, "value": value}))
}

func main() {
	w := must(schemaregistry.NewClient(schemaregistry.NewConfig(os.Args[1])))
	r := must(schemaregistry.NewClient(schemaregistry.NewConfig(os.Args[2])))
	var fromAvro, fromJSON Order
	var author test.Author
	roundTrip("go-avro", must(avrov2.NewSerializer(w, serde.ValueSerde, avrov2.NewSerializerConfig())),
		must(avrov2.NewDeserializer(r, serde.ValueSerde, avrov2.NewDeserializerConfig())),
		&Order{"kettle"}, &fromAvro, &fromAvro.Name)
	roundTrip("go-protobuf", must(protobuf.NewSerializer(w, serde.ValueSerde, protobuf.NewSerializerConfig())),
		must(protobuf.NewDeserializer(r, serde.ValueSerde, protobuf.NewDeserializerConfig())),
		&test.Author{Name: "kettle"}, &author, &author.Name)
	roundTrip("go-json", must(jsonschema.NewSerializer(w, serde.ValueSerde, jsonschema.NewSerializerConfig())),
		must(jsonschema.NewDeserializer(r, serde.ValueSerde, jsonschema.NewDeserializerConfig())),
		&Order{"kettle"}, &fromJSON, &fromJSON.Name)
}
