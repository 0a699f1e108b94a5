// oidc-provider issues the tokens that Keycloak cannot: those of Google, and those of Entra.
"use strict";

const assert = require("node:assert/strict");
const { after, before, test } = require("node:test");
const { follow, logIn, startConsole, startProvider } = require("../oidc-provider.js");
const { fails, succeeds } = require("../programs.js");
const { Stage } = require("../stage.js");

const CLAIMS = {
  paula: { groups: ["/eng/payments"] },
  pointed: { _claim_names: { groups: "src1" }, _claim_sources: { src1: { endpoint: "https://graph.example.org/groups" } } },
  flagged: { hasgroups: true },
  huge: { groups: Array.from({ length: 1500 }, (_, number) => `/a-department-with-a-rather-long-name/${number}`) },
};

const stage = new Stage("second-provider");
let url;

before(async () => {
  await stage.start(await startProvider((user) => CLAIMS[user]));
  url = await startConsole(stage);
});
after(() => stage.stop());

test("walrusctl works with a second provider, and so does a console that has a secret", async () => {
  const paula = await stage.person("paula");
  await succeeds(await logIn(paula, "paula"));
  assert.match(await succeeds(paula.ctl("consume payments")), /first payment/);
  await succeeds(paula.ctl("logout"));
  assert.equal((await follow(`${url}/login/provider`, "paula")).status, 200);
});

for (const [user, token, message] of [
  ["opaque", "an opaque token", /has issued an opaque access token[^]*Keycloak/],
  ["pointed", "a token that points to its groups", /has left the user groups out of the token/],
  ["flagged", "a token that only says that it has groups", /has left the user groups out of the token/],
  ["huge", "a token above 64 KiB", /the token is larger than 64 KiB/],
]) {
  test(`${token} gets the message of the manual, and no access`, async () => {
    const person = await stage.person(user);
    await fails(await logIn(person, user), message);
    await fails(person.ctl("topic list"), /needs a login/);
    const page = await follow(`${url}/login/provider`, user);
    assert.equal(page.status, 401);
    assert.match(page.text, message);
  });
}

test("no token is in an output, a log, the journal or a bundle", () => stage.assertNoTokens());
