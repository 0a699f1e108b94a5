// Does the jobs of serializers.py with Confluent's serializers for JavaScript.
const fs = require("node:fs");
const pb = require("@bufbuild/protobuf");
const { FileDescriptorSetSchema } = require("@bufbuild/protobuf/wkt");
const sr = require("@confluentinc/schemaregistry");

const HEADER = "__value_schema_id";
const files = pb.createFileRegistry(pb.fromBinary(FileDescriptorSetSchema, fs.readFileSync(process.argv[2])));
const order = files.getMessage("shop.Order");

async function work(job) {
  const client = new sr.SchemaRegistryClient({ baseURLs: [job.url] });
  const kind = { AVRO: "Avro", JSON: "Json", PROTOBUF: "Protobuf" }[job.schema.schemaType];
  const isProtobuf = kind === "Protobuf";
  const headers = job.header ? { [HEADER]: Buffer.from(job.header, "base64") } : {};
  if (job.bytes) {
    const reader = new sr[`${kind}Deserializer`](client, sr.SerdeType.VALUE, {});
    const value = await reader.deserialize(job.topic, Buffer.from(job.bytes, "base64"), headers);
    return { value: isProtobuf ? pb.toJson(order, value) : value };
  }
  // For the other formats it would make a schema from the value.
  if (job.registers && !isProtobuf) {
    await client.register(`${job.topic}-value`, job.schema, false);
  }
  const writer = new sr[`${kind}Serializer`](client, sr.SerdeType.VALUE, {
    autoRegisterSchemas: job.registers && isProtobuf,
    useLatestVersion: !isProtobuf,
    registry: isProtobuf ? pb.createMutableRegistry(files) : undefined,
    schemaIdSerializer: job.inHeader ? sr.HeaderSchemaIdSerializer : undefined,
  });
  const bytes = await writer.serialize(job.topic, isProtobuf ? pb.fromJson(order, job.value) : job.value, headers);
  return { bytes: bytes.toString("base64"), header: headers[HEADER]?.toString("base64") ?? "" };
}

Promise.all(JSON.parse(fs.readFileSync(0)).map(work)).then((all) => console.log(JSON.stringify(all)));
