// Prints the node's CPU for a Produce of one record, with 10,000 ACLs. The goal is that a token with
// 300 user groups costs at most 2 % more than a password. The second password shows the noise.
"use strict";

const { after, test } = require("node:test");
const { logIn, startProvider } = require("../oidc-provider.js");
const { CA, cpuMs, median, succeeds, writeFile } = require("../programs.js");
const { CLIENT, Stage } = require("../stage.js");

const ACLS = 10000;
const TEAMS = 1000;
const ROUNDS = 101;
const REQUESTS = 500;
const PASSWORD = "correct horse battery";

const names = (count, prefix) => Array.from({ length: count }, (_, number) => `${prefix}${number}`);
/** Only the last user group of each token may write to the topic. */
const GROUPS = {
  few: [...names(296, "/list/"), ...names(3, "/team/"), "/writers"],
  all: [...names(299, "/team/"), "/writers"],
};

const stage = new Stage("produce");
after(() => stage.stop());

async function addAcls() {
  const acl = (principal, name) => ({ permission: "allow", principal, operation: "write", resource: "topic", name, pattern: "prefixed" });
  const others = names(ACLS - 2, "area-").map((name, number) => acl(`Group:/team/${number % TEAMS}`, name));
  await stage.ctl("apply -f - --yes", JSON.stringify({ acls: [...others, acl("Group:/writers", "pay"), acl("writer", "pay")] }));
}

function startProducer(login, token = "") {
  const properties = { "bootstrap.servers": stage.bootstrap, "security.protocol": "SASL_SSL", "ssl.ca.location": CA, ...login };
  return stage.run(process.env.PYTHON, [CLIENT, "produce", "payments", JSON.stringify(properties), token]);
}

async function startWithToken(user) {
  const person = await stage.person(user);
  await succeeds(await logIn(person, user));
  return startProducer({ "sasl.mechanism": "OAUTHBEARER" }, writeFile(`${user}.token`, person.tokens().access));
}

test("a token with 300 user groups and a password can produce", async () => {
  await stage.start(await startProvider((user) => ({ groups: GROUPS[user] })));
  await stage.ctl("user create writer --password-file -", PASSWORD);
  await addAcls();
  const password = { "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": "writer", "sasl.password": PASSWORD };
  const lines = [
    ["a password", startProducer(password)],
    ["a token, ACLs name 4 of its 300 user groups", await startWithToken("few")],
    ["the password again", startProducer(password)],
    ["a token, ACLs name all 300", await startWithToken("all")],
  ].map(([name, producer]) => ({ name, producer, costs: [] }));

  for (let round = 0; round <= ROUNDS; round++) {
    for (const { producer, costs } of round % 2 ? lines : lines.toReversed()) {
      const before = cpuMs(stage.node);
      producer.child.stdin.write(`${REQUESTS}\n`);
      await producer.prints(`round ${round} is done`);
      // The first round has the login.
      if (round > 0) {
        costs.push(((cpuMs(stage.node) - before) * 1000) / REQUESTS);
      }
    }
  }
  console.log(`| login | CPU of a Produce, µs, median of ${ROUNDS} rounds | against the password of the same round |\n|---|--:|--:|`);
  for (const { name, costs } of lines) {
    const more = median(costs.map((cost, round) => cost / lines[0].costs[round] - 1)) * 100;
    console.log(`| ${name} | ${median(costs).toFixed(1)} | ${more.toFixed(1)} % |`);
  }
});

test("no token is in an output, a log, the journal or a bundle", () => stage.assertNoTokens());
