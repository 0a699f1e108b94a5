// Four readers follow one topic at the same time, for six lives of a token.
"use strict";

const assert = require("node:assert/strict");
const { after, before, test } = require("node:test");
const { PASSWORD, createRealm } = require("../keycloak.js");
const { CA, sleep, writeFile } = require("../programs.js");
const { CLIENT, Stage, shows } = require("../stage.js");

const FOLLOW_SECONDS = 180;
/** With this pause all records fit on one page of the console. */
const PAUSE_SECONDS = 4;

const stage = new Stage("follow");
const sent = [];
const readers = {};
let page;
let loads = 0;

function startJava(tokenUrl) {
  const classes = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLogin";
  const properties = writeFile("java.properties", `
    security.protocol=SASL_SSL
    ssl.truststore.type=PEM
    ssl.truststore.location=${CA}
    sasl.mechanism=OAUTHBEARER
    sasl.login.callback.handler.class=${classes}CallbackHandler
    sasl.jaas.config=${classes}Module required ssl.truststore.type="PEM" ssl.truststore.location="${CA}";
    sasl.oauthbearer.token.endpoint.url=${tokenUrl}
    sasl.oauthbearer.client.credentials.client.id=reader
    sasl.oauthbearer.client.credentials.client.secret=${PASSWORD}`);
  return stage.run("java", [
    "-Xmx256m", "-XX:TieredStopAtLevel=1", `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${tokenUrl}`,
    "-cp", `${process.env.KAFKA_JARS}/*`, "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", stage.bootstrap,
    "--command-config", properties, "--topic", "payments", "--group", "payments-java", "--from-beginning",
  ]);
}

function startLibrdkafka(tokenUrl) {
  return stage.run(process.env.PYTHON, [CLIENT, "follow", "payments", JSON.stringify({
    "bootstrap.servers": stage.bootstrap, "group.id": "payments-librdkafka", "auto.offset.reset": "earliest",
    "security.protocol": "SASL_SSL", "ssl.ca.location": CA, "https.ca.location": CA,
    "sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.method": "oidc", "sasl.oauthbearer.token.endpoint.url": tokenUrl,
    "sasl.oauthbearer.client.id": "reader", "sasl.oauthbearer.client.secret": PASSWORD,
  })]);
}

before(async () => {
  const realm = await createRealm("follow", { paula: ["/eng/payments"] });
  await realm.createService("reader", "/eng/payments");
  await stage.start(realm);
  const tokenUrl = `${realm.issuer}/protocol/openid-connect/token`;
  readers["the Java client"] = startJava(tokenUrl);
  readers.librdkafka = startLibrdkafka(tokenUrl);
  readers.walrusctl = (await stage.loggedIn("paula")).ctl("consume payments --follow");
  page = await stage.visitor("paula", `${await stage.startConsole()}/topics/payments/0/records?find=follow`);
  page.on("load", () => loads++);
  await Promise.all(Object.values(readers).map((reader) => reader.prints(/first payment/)));

  const end = Date.now() + FOLLOW_SECONDS * 1000;
  while (Date.now() < end) {
    sent.push(`record-${sent.length}-end`);
    await stage.ctl("produce payments", `${sent.at(-1)}\n`);
    await sleep(PAUSE_SECONDS * 1000);
  }
});
after(() => stage.stop());

for (const name of ["walrusctl", "the Java client", "librdkafka"]) {
  test(`${name} gets each record once, without an error`, async () => {
    const reader = readers[name];
    await reader.prints(sent.at(-1), 20);
    assert.deepEqual(reader.out.match(/record-\d+-end/g), sent);
    assert.doesNotMatch(reader.all, /error|fail|expired/i);
  });
}

test("the console gets each record once, without a new login", async () => {
  await shows(page, sent.at(-1));
  const listed = (await page.locator("table.list").first().innerText()).match(/record-\d+-end/g);
  assert.deepEqual(listed.toSorted(), sent.toSorted());
  assert.equal(loads, 0);
});

test("the node reports no failed login", () => assert.deepEqual(stage.node.all.match(/.*login failed.*/g), null));

test("no token is in an output, a page, a log, the journal or a bundle", () => stage.assertNoTokens());
