// The Redpanda module of Testcontainers starts the image; a record with an Avro schema is produced and consumed.
const { SchemaRegistry, SchemaType } = require("@kafkajs/confluent-schema-registry");
const { RedpandaContainer } = require("@testcontainers/redpanda");
const { Kafka, logLevel } = require("kafkajs");

const schema = JSON.stringify({ type: "record", name: "Greeting", fields: [{ name: "text", type: "string" }] });

async function write(client, registry) {
  const { id } = await registry.register({ type: SchemaType.AVRO, schema }, { subject: "greetings-value" });
  const producer = client.producer();
  await producer.connect();
  await producer.send({ topic: "greetings", messages: [{ value: await registry.encode(id, { text: "hello" }) }] });
  await producer.disconnect();
}

async function read(client, registry) {
  const consumer = client.consumer({ groupId: "readers", maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topic: "greetings", fromBeginning: true });
  const message = await new Promise((resolve, reject) => {
    consumer.run({ eachMessage: async (delivered) => resolve(delivered.message) }).catch(reject);
  });
  console.log(`consumed ${(await registry.decode(message.value)).text}`);
  await consumer.disconnect();
}

async function main() {
  const redpanda = await new RedpandaContainer("walrus-redpanda:latest").start();
  const client = new Kafka({ brokers: [redpanda.getBootstrapServers()], logLevel: logLevel.ERROR });
  const host = redpanda.getSchemaRegistryAddress();
  await write(client, new SchemaRegistry({ host }));
  // A second client has no cache, so it has to fetch the schema.
  await read(client, new SchemaRegistry({ host }));
  await redpanda.stop();
}

main();
