// Serializes a record in each format against one node, reads it back through another, and prints it.
const assert = require("node:assert");
const { create, createFileRegistry, fromJson } = require("@bufbuild/protobuf");
const { FileDescriptorProtoSchema } = require("@bufbuild/protobuf/wkt");
const sr = require("@confluentinc/schemaregistry");

const file = fromJson(FileDescriptorProtoSchema, {
  name: "order.proto",
  package: "shop",
  syntax: "proto3",
  messageType: [
    {
      name: "Order",
      field: [{ name: "name", jsonName: "name", number: 1, label: "LABEL_OPTIONAL", type: "TYPE_STRING" }],
    },
  ],
});
const order = createFileRegistry(file, () => undefined).getMessage("shop.Order");

async function main() {
  const [writer, reader] = process.argv.slice(2).map((url) => new sr.SchemaRegistryClient({ baseURLs: [url] }));
  for (const format of ["Avro", "Protobuf", "Json"]) {
    const topic = `node-${format.toLowerCase()}`;
    const serializer = new sr[`${format}Serializer`](writer, sr.SerdeType.VALUE, { autoRegisterSchemas: true });
    serializer.registry?.add(order);
    const record = format === "Protobuf" ? create(order, { name: "kettle" }) : { name: "kettle" };
    const value = await serializer.serialize(topic, record);
    const back = await new sr[`${format}Deserializer`](reader, sr.SerdeType.VALUE, {}).deserialize(topic, value);
    assert.strictEqual(back.name, "kettle");
    process.stdout.write(`${JSON.stringify({ topic, value: value.toString("base64") })}\n`);
  }
}

void main();
