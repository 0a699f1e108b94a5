// Each row of the table "When something changes" in docs/single-sign-on.md.
"use strict";

const assert = require("node:assert/strict");
const { after, before, test } = require("node:test");
const { PASSWORD, TOKEN_SECONDS, createRealm, startKeycloak, stopKeycloak } = require("../keycloak.js");
const { CA, fails, sleep, succeeds, until, writeFile } = require("../programs.js");
const { SKEW_SECONDS, Stage, shows } = require("../stage.js");

const DENIED = /not (allowed|authorized)|permission/i;
/** A busy machine needs this much longer than the manual says. */
const SLACK_SECONDS = 5;
const OUTLIVED_SECONDS = TOKEN_SECONDS + SKEW_SECONDS + SLACK_SECONDS;

const stage = new Stage("changes");
let url;

before(async () => {
  const users = ["mover", "denied", "leaver", "paula"].map((name) => [name, ["/eng/payments"]]);
  await stage.start(await createRealm("changes", Object.fromEntries(users)));
  url = await stage.startConsole();
});
after(() => stage.stop());

/** A user with an open Kafka connection, an open stream of the admin port, and a page that follows a topic. */
async function busy(name) {
  const page = await stage.visitor(name, `${url}/topics/payments/0/records?find=follow`);
  const person = await stage.loggedIn(name);
  const [consumer, watcher] = [person.ctl("consume payments --follow"), person.ctl("event watch")];
  await consumer.prints(/first payment/);
  return { ...person, page, consumer, watcher };
}

/** Checks that nothing that happens from now on reaches the user. */
async function assertCutOff({ page, consumer, watcher }, marker) {
  await stage.ctl("produce payments", `${marker}\n`);
  await stage.ctl(`topic create ${marker}`);
  await sleep(3000);
  const received = { consumer: consumer.all, watcher: watcher.all, page: await page.content() };
  assert.deepEqual(Object.keys(received).filter((name) => received[name].includes(marker)), []);
  await shows(page, "Log in with single sign-on");
  await until("the commands end", () => consumer.status && watcher.status, 30);
  await page.close();
}

test("a person who is removed from a group keeps its permissions only until the token expires", async () => {
  const { ask, ids } = stage.provider;
  const mover = await busy("mover");
  const WALRUS_TOKEN = mover.tokens().access;
  await ask("DELETE", `/users/${ids.mover}/groups/${ids["/eng/payments"]}`);
  await succeeds(mover.ctl("topic list", { WALRUS_TOKEN }));
  await sleep(OUTLIVED_SECONDS * 1000);
  await assertCutOff(mover, "after-the-move");
  await fails(mover.ctl("topic list", { WALRUS_TOKEN }), /expired/);
  await fails(mover.ctl("topic list"), /has no role/);
  assert.match(await succeeds(mover.ctl("whoami")), /user groups +none/);
});

test("a denial for the user acts at once, and does not take the role away", async () => {
  const { ctl, consumer, page } = await busy("denied");
  await stage.ctl(`acl deny ${stage.provider.ids.denied} all topic:* --yes`);
  await fails(ctl("consume payments"), DENIED);
  await fails(consumer, DENIED);
  await shows(page, DENIED);
  await succeeds(ctl("topic list"));
  await page.close();
});

test("the streams and connections of a disabled person end with the token", async () => {
  const { ask, ids } = stage.provider;
  const leaver = await busy("leaver");
  await ask("PUT", `/users/${ids.leaver}`, { enabled: false });
  await sleep(OUTLIVED_SECONDS * 1000);
  await assertCutOff(leaver, "after-the-leave");
  await fails(leaver.ctl("topic list"), /the login at the identity provider has ended[^]*walrusctl login/);
});

test("a change of a role applies to the next request, and to a page within 10 seconds", async () => {
  const { ctl, page } = await busy("paula");
  await stage.ctl("user role Group:/eng/payments none");
  await fails(ctl("topic list"), /has no role/);
  await shows(page, "Log in with single sign-on", (10 + SLACK_SECONDS) * 1000);
  await stage.ctl("user role Group:/eng/payments viewer");
  await succeeds(ctl("topic list"));
  await page.close();
});

test("the node reads a new signing key when the first token has it", async () => {
  const keyOf = (person) => JSON.parse(Buffer.from(person.tokens().access.split(".")[0], "base64url")).kid;
  const earlier = await stage.loggedIn("paula");
  const key = { name: "newer", providerId: "rsa-generated", providerType: "org.keycloak.keys.KeyProvider", config: { priority: ["200"] } };
  await stage.provider.ask("POST", "/components", key);
  const later = await stage.loggedIn("paula");
  assert.notEqual(keyOf(later), keyOf(earlier));
  for (const person of [earlier, later]) {
    await succeeds(person.ctl("consume payments"));
  }
});

test("while the provider is down, tokens work until they expire, and the tools continue afterwards", async () => {
  await stage.ctl("user create spare --role admin --password-file -", PASSWORD);
  const spare = await stage.person("spare");
  await succeeds(spare.ctl(`context create spare --endpoint ${stage.admin} --ca ${CA} --user spare --password-file ${writeFile("spare", PASSWORD)}`));
  const { ctl, page, consumer, watcher } = await busy("paula");
  await stopKeycloak();
  await succeeds(ctl("consume payments"));
  await sleep(OUTLIVED_SECONDS * 1000);
  await fails(ctl("topic list"), /the identity provider at .* cannot be used now/);
  await succeeds(spare.ctl("--context spare topic list"));
  const other = await stage.newPage();
  await other.goto(`${url}/topics`);
  await other.getByLabel("User").fill("spare");
  await other.getByLabel("Password").fill(PASSWORD);
  await other.keyboard.press("Enter");
  await shows(other, "salaries");

  await startKeycloak();
  await until("walrusctl works again", async () => (await ctl("topic list").ended).status === 0);
  await stage.ctl("produce payments", "after-the-outage\n");
  await stage.ctl("topic create after-the-outage");
  await Promise.all([watcher.prints(/after-the-outage/), shows(page, "after-the-outage")]);
  // A consumer may give up during a long outage, but then it has to name the cause.
  await consumer.prints(/after-the-outage|the identity provider at .* cannot be used now/);
});

test("no token is in an output, a page, a log, the journal or a bundle", () => stage.assertNoTokens());
