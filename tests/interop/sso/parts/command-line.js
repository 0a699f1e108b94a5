// `walrusctl login` with Keycloak, whose refresh tokens work only once.
"use strict";

const assert = require("node:assert/strict");
const fs = require("node:fs");
const { after, before, test } = require("node:test");
const { TOKEN_SECONDS, createRealm, enterPassword } = require("../keycloak.js");
const { fails, sleep, succeeds, until, writeFile } = require("../programs.js");
const { CLIENT, Stage, TOKEN, shows } = require("../stage.js");

const CTRL_C = "\x03";

const stage = new Stage("command-line");

before(async () => stage.start(await createRealm("command-line", { alice: ["/eng/platform"], paula: ["/eng/payments"] })));
after(() => stage.stop());

test("login opens the browser, and afterwards the permissions of the team apply", async () => {
  const paula = await stage.person("paula");
  await fails(paula.ctl("topic list"), /walrusctl login/);
  const opened = `${paula.HOME}/opened`;
  const login = paula.ctl("login", { BROWSER: writeFile("open", `#!/bin/sh\necho "$1" >${opened}\n`, 0o700) });
  const url = await until("the browser opens", () => fs.existsSync(opened) && fs.readFileSync(opened, "utf8"));
  const page = await stage.newPage();
  await page.goto(url);
  await enterPassword(page, "paula");
  await succeeds(login);
  await shows(page, "You can close this tab");
  assert.ok(login.all.includes(url));
  assert.equal(fs.statSync(paula.file()).mode & 0o777, 0o600);

  assert.match(await succeeds(paula.ctl("whoami")), /paula[^]*\/eng\/payments[^]*viewer[^]*pay\*/);
  assert.match(await succeeds(paula.ctl("consume payments")), /first payment/);
  await fails(paula.ctl("consume salaries"), /not (allowed|authorized)|permission/i);
  await fails(paula.ctl("user role paula admin"), /paula.*viewer/);
});

test("login --device takes a code, and the login works on all three ports", async () => {
  const alice = await stage.person("alice");
  const login = alice.ctl("login --device");
  const [, url, code] = await login.prints(/Open (\S+) .* code (\S+)\n/);
  const page = await stage.newPage();
  await page.goto(url);
  await page.locator("[name=device_user_code]").fill(code);
  await page.keyboard.press("Enter");
  await enterPassword(page, "alice");
  await page.locator("[name=accept]").click();
  await succeeds(login);

  await succeeds(alice.ctl("topic create made"));
  assert.match(await stage.ctl("event list"), /made .*alice/);
  await succeeds(alice.ctl("produce made --value one"));
  await succeeds(alice.ctl(`schema register made-value --file ${writeFile("made.avsc", '"string"')} --yes`));
  assert.match(await succeeds(alice.ctl("schema list")), /made-value/);
});

test("twenty commands at once renew an expired token, and nobody has to log in again", async () => {
  const paula = await stage.loggedIn("paula");
  const twenty = () => Promise.all(Array.from({ length: 20 }, (_, number) => succeeds(paula.ctl(number % 2 ? "topic list" : "consume payments"))));
  const refreshTokens = new Set([paula.tokens().refresh]);
  // The first token has expired when the commands start, and the second expires while they run.
  await sleep(paula.tokens().expires_at - Date.now() + 1000);
  const end = Date.now() + (TOKEN_SECONDS + 5) * 1000;
  while (Date.now() < end) {
    await twenty();
    refreshTokens.add(paula.tokens().refresh);
  }
  assert.ok(refreshTokens.size >= 3, `${refreshTokens.size} refresh tokens`);
});

test("logout removes the tokens, and a copy of them is not renewed", async () => {
  const paula = await stage.loggedIn("paula");
  const file = paula.file();
  const copy = JSON.parse(fs.readFileSync(file));
  assert.match(await succeeds(paula.ctl("logout")), /logged out/);
  assert.match(await succeeds(paula.ctl("logout")), /not logged in/);
  await fails(paula.ctl("topic list"), /walrusctl login/);
  copy.tokens.expires_at = 0;
  fs.writeFileSync(file, JSON.stringify(copy), { mode: 0o600 });
  await fails(paula.ctl("topic list"), /the login at the identity provider has ended/);
});

test("no token is in a trace, a recording, an output, a log, the journal or a bundle", async () => {
  const alice = await stage.loggedIn("alice");
  for (const token of [alice.tokens().access, alice.tokens().refresh]) {
    assert.match(token, TOKEN, "the search would not find this token");
  }
  const trace = alice.ctl("trace 127.0.0.1 --for 8s");
  await sleep(3000);
  await succeeds(alice.ctl("consume payments"));
  assert.match(await succeeds(trace), /Fetch/);

  const folder = fs.mkdtempSync(`${stage.home}/recording-`);
  const terminal = stage.run("script", ["-qec", `stty cols 150 rows 40; ${process.env.WALRUS_TUI} --screen whoami --record ${folder}/one.rec`, "/dev/null"], { HOME: alice.HOME, TERM: "xterm" });
  await terminal.prints(/eng\/platform/);
  await sleep(2000);
  terminal.child.stdin.write(CTRL_C);
  await succeeds(terminal);
  assert.match(await succeeds(stage.run(process.env.PYTHON, [CLIENT, "texts", folder])), /salaries/);
  await stage.assertNoTokens();
});
