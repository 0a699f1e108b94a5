// Runs one file of the end-to-end tests in @confluentinc/schemaregistry: theirs.js FILE BOOTSTRAP URL [7]
// It prints a line of JSON for each test. The tests expect Jest and Confluent's native Kafka client;
// the few functions of those that they use are made here from `expect` and KafkaJS.
// With the argument 7, responses lose the fields that Confluent's registry has only since version 8.
const { randomUUID } = require("node:crypto");
const Module = require("node:module");
const { expect } = require("expect");
const kafkajs = require("kafkajs");

const [file, bootstrap, url, version] = process.argv.slice(2);
const DIST = "@confluentinc/schemaregistry/dist";
const TEST_MAX_MS = 60_000;

// Jest 30 has dropped this name. The tests use it only after `rejects`, and without an argument.
expect.extend({
  toThrowError: (reason) => ({ pass: reason instanceof Error, message: () => `${reason} is not an error` }),
});

const tests = [];
let hooks = { before: [], after: [] };
const jest = {
  expect,
  describe(_name, declare) {
    const outer = hooks;
    hooks = { before: [...outer.before], after: [...outer.after] };
    declare();
    hooks = outer;
  },
  beforeEach: (hook) => hooks.before.push(hook),
  afterEach: (hook) => hooks.after.push(hook),
  it: (name, body) => tests.push({ name, body, hooks }),
};

class Kafka {
  client = new kafkajs.Kafka({ brokers: [bootstrap], logLevel: kafkajs.logLevel.NOTHING });

  producer() {
    return this.client.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner });
  }

  consumer({ kafkaJS: { groupId, fromBeginning } }) {
    // KafkaJS cannot have members with different topics in one group.
    const consumer = this.client.consumer({ groupId: `${groupId}-${randomUUID()}`, maxWaitTimeInMs: 100 });
    return { ...consumer, subscribe: (topics) => consumer.subscribe({ ...topics, fromBeginning }) };
  }
}

const replaced = { "@jest/globals": jest, "@confluentinc/kafka-javascript": { KafkaJS: { ...kafkajs, Kafka } } };
const load = Module._load;
Module._load = (name, ...more) => replaced[name] ?? load(name, ...more);

function asVersion7(text) {
  const document = JSON.parse(text);
  if (document.schema === undefined) return document;
  delete document.guid;
  delete document.deleted;
  if (document.schemaType === "AVRO") delete document.schemaType;
  if (document.id === undefined) {
    delete document.subject;
    delete document.version;
  }
  return document;
}

async function run({ body, hooks }) {
  for (const hook of hooks.before) await hook();
  try {
    await body();
  } finally {
    for (const hook of hooks.after) await hook();
  }
}

async function main() {
  const { clientConfig } = require(`${DIST}/test/test-constants`);
  clientConfig.baseURLs = [url];
  if (version === "7") clientConfig.createAxiosDefaults.transformResponse = asVersion7;
  require(`${DIST}/e2e/${file}`);
  for (const test of tests) {
    const late = new Promise((_, reject) => setTimeout(reject, TEST_MAX_MS, new Error("it does not end")));
    const failure = await Promise.race([run(test), late]).then(() => null, (error) => String(error));
    console.log(JSON.stringify({ name: test.name, failure }));
  }
  process.exit(0);
}

main();
