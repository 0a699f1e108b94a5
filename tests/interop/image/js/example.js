// The Kafka module of Testcontainers starts the image; a record is produced and consumed.
const { KafkaContainer } = require("@testcontainers/kafka");
const { Kafka, logLevel } = require("kafkajs");

async function roundTrip(server) {
  const client = new Kafka({ brokers: [server], logLevel: logLevel.ERROR });
  const producer = client.producer();
  await producer.connect();
  await producer.send({ topic: "greetings", messages: [{ value: "hello" }] });
  await producer.disconnect();

  const consumer = client.consumer({ groupId: "readers", maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topic: "greetings", fromBeginning: true });
  const message = await new Promise((resolve, reject) => {
    consumer.run({ eachMessage: async (delivered) => resolve(delivered.message) }).catch(reject);
  });
  console.log(`consumed ${message.value}`);
  await consumer.disconnect();
}

async function withKraft() {
  const kafka = await new KafkaContainer("walrus-kafka:8.0.0").start();
  await roundTrip(`${kafka.getHost()}:${kafka.getMappedPort(9093)}`);
  await kafka.stop();
}

// With a tag below 8.0.0 the module starts ZooKeeper in the container, and waits for its port too.
async function withZooKeeper() {
  const kafka = await new KafkaContainer("walrus-kafka:4.3.1").start();
  await roundTrip(`${kafka.getHost()}:${kafka.getMappedPort(9093)}`);
  await kafka.stop();
}

withKraft().then(withZooKeeper);
