"""Serializes a record in each format against one node, reads it back through another, and prints it."""

import base64
import json
import sys

from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format
from google.type import money_pb2

AVRO = '{"type": "record", "name": "Order", "namespace": "shop", "fields": [{"name": "name", "type": "string"}]}'
JSON = '{"title": "Order", "type": "object", "properties": {"name": {"type": "string"}}}'
FILES = [
    'name: "shop/buyer.proto" package: "shop" syntax: "proto3" message_type { name: "Buyer" }',
    f"""name: "shop/order.proto" package: "shop" syntax: "proto3"
    dependency: "shop/buyer.proto" dependency: "{money_pb2.DESCRIPTOR.name}"
    message_type {{ name: "First" }}
    message_type {{ name: "Outer" nested_type {{ name: "Order"
      field {{ name: "name" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }}
      field {{ name: "buyer" number: 2 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".shop.Buyer" }}
      field {{ name: "price" number: 3 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".google.type.Money" }}
    }} }}""",
]


def round_trip(topic, serialize, deserialize, record):
    context = SerializationContext(topic, MessageField.VALUE, [])
    value = serialize(record, context)
    assert deserialize(value, context) == record, topic
    headers = {name: base64.b64encode(data).decode() for name, data in context.headers}
    print(json.dumps({"topic": topic, "value": base64.b64encode(value).decode(), "headers": headers}))


def main():
    writer, reader = (SchemaRegistryClient({"url": url}) for url in sys.argv[1:3])
    pool = descriptor_pool.Default()
    for text in FILES:
        pool.AddSerializedFile(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()).SerializeToString())
    order = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Outer.Order"))
    plain = {"name": "kettle"}
    for suffix, conf in {"": {}, "-guid": {"schema.id.serializer": header_schema_id_serializer}}.items():
        round_trip("python-avro" + suffix, AvroSerializer(writer, AVRO, conf=conf), AvroDeserializer(reader), plain)
        round_trip(
            "python-protobuf" + suffix,
            ProtobufSerializer(order, writer, conf),
            ProtobufDeserializer(order, {}, reader),
            order(name="kettle", price={"units": 3}),
        )
        round_trip(
            "python-json" + suffix,
            JSONSerializer(JSON, writer, conf=conf),
            JSONDeserializer(None, schema_registry_client=reader),
            plain,
        )


main()
