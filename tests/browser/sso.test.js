// Single sign-on in walrusctl and in the web console, with a small identity provider and Chromium.
"use strict";

const assert = require("node:assert/strict");
const { execFile } = require("node:child_process");
const { once } = require("node:events");
const fs = require("node:fs");
const http = require("node:http");
const https = require("node:https");
const { after, before, beforeEach, test } = require("node:test");
const { setTimeout: sleep } = require("node:timers/promises");
const programs = require("./programs.js");
const { startProvider } = require("./provider.js");

const MANY = Array.from({ length: 300 }, (_, number) => `/company/department/team-with-a-long-name-${number}`);
const USERS = { olga: ["/eng/platform"], paul: ["/eng/payments", ...MANY], tim: ["/eng/payments", "/temps"], eve: ["/sales"] };
/** The life of a token that a test lets expire. */
const SHORT_SECONDS = 4;

let provider;
let node;
let browser;
let proxy;
/** The console with TLS of its own, and the one behind a proxy. */
const consoles = {};

before(async () => {
  const certificates = programs.makeCertificates();
  provider = await startProvider(certificates);
  node = await programs.startNode({ isSecured: true, oauth: provider.oauth });
  for (const line of [
    "user role Group:/eng/platform admin", "acl allow Group:/eng/platform all topic:* cluster",
    "user role Group:/eng/payments viewer", "acl allow Group:/eng/payments read topic:pay*",
    "acl deny Group:/temps read topic:*", "topic create payments -p 1",
  ]) {
    node.ctl(line);
  }
  node.ctl("produce payments", "invoice-17\n");
  await ctl(`context create prod --endpoint ${node.admin} --ca ${certificates}/ca.pem`);

  const tls = ["--web-certificate", `${certificates}/server.pem`, "--web-key", `${certificates}/server.key`];
  consoles["with TLS of its own"] = new URL(await programs.startConsole(tls)).origin;
  const port = await programs.freePort();
  proxy = await startProxy(certificates, port);
  const url = `https://127.0.0.1:${proxy.address().port}/tools/walrus`;
  await programs.startConsole(["--web-url", url, "--web-trusted-proxy", "127.0.0.1"], port);
  consoles["behind a proxy, under a path"] = url;
  browser = await programs.startBrowser();
});
beforeEach(() => provider.set({ users: USERS, lifeSeconds: 300, isDown: false, isOpaque: false }));
after(async () => {
  await programs.stopAll();
  await provider.stop();
  proxy.close();
});

/** Ends TLS, and passes on only the requests under the console's path. */
async function startProxy(certificates, port) {
  const tls = { cert: fs.readFileSync(`${certificates}/server.pem`), key: fs.readFileSync(`${certificates}/server.key`) };
  const server = https.createServer(tls, (request, response) => {
    if (!request.url.startsWith("/tools/walrus/")) {
      return response.writeHead(418).end();
    }
    const headers = { ...request.headers, host: `127.0.0.1:${port}` };
    const passed = http.request({ host: "127.0.0.1", port, path: request.url, method: request.method, headers, agent: false });
    passed.on("response", (answer) => answer.pipe(response.writeHead(answer.statusCode, answer.headers)));
    request.pipe(passed.on("error", () => response.destroy()));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return server;
}

/** Runs walrusctl in the context. `onNote` gets what it writes to standard error meanwhile. */
function ctl(line, onNote = () => {}) {
  return new Promise((resolve) => {
    const options = { env: { ...programs.env, BROWSER: "true" } };
    const child = execFile(process.env.WALRUSCTL, line.split(" "), options, (error, out, err) => resolve({ status: error?.code ?? 0, said: out + err }));
    child.stderr.on("data", onNote);
    child.stdin.end();
  });
}

async function expectCtl(line, status, pattern) {
  const result = await ctl(line);
  assert.equal(result.status, status, result.said);
  assert.match(result.said, pattern);
}

async function newPage(t) {
  const context = await browser.newContext({ ignoreHTTPSErrors: true });
  t.after(() => context.close());
  return context.newPage();
}

async function signIn(page, user) {
  await page.getByLabel("Name").fill(user);
  await page.getByRole("button", { name: "Sign in" }).click();
}

/** Runs `walrusctl login`, and does in the browser what it asks for. */
async function logIn(t, user, flags = "") {
  const page = await newPage(t);
  let notes = "";
  let visit;
  const result = await ctl(`login${flags}`, (note) => {
    notes += note;
    const [, url, code] = notes.match(/(https:\S+)(?: on any machine, and enter the code (\w+))?\n/) ?? [];
    visit ??= url && page.goto(url).then(() => code && page.getByLabel("Code").fill(code)).then(() => signIn(page, user));
  });
  await visit;
  return result;
}

/** Opens a page of a console as a new visitor, who logs in at the provider. */
async function visit(t, user, url) {
  const page = await newPage(t);
  await page.goto(url);
  await page.getByRole("link", { name: "Log in with single sign-on" }).click();
  await signIn(page, user);
  return page;
}

const shows = (page, text) => page.getByText(text).first().waitFor();

function loginFile() {
  const logins = `${programs.directory}/walrus/logins`;
  return `${logins}/${fs.readdirSync(logins).find((name) => name.endsWith(".json"))}`;
}

for (const [how, flags] of [["a browser", ""], ["a device code", " --device"]]) {
  test(`a login with ${how} works on every port until the logout revokes it`, async (t) => {
    await expectCtl("topic list", 4, /next: walrusctl login/);
    const { status, said } = await logIn(t, "paul", flags);
    assert.equal(status, 0, said);
    assert.match(said, /logged in as paul[^]*viewer, because Group:\/eng\/payments has it|viewer, because[^]*logged in as paul/);
    assert.equal(fs.statSync(loginFile()).mode & 0o077, 0);
    await expectCtl("consume payments", 0, /invoice-17/);
    await expectCtl("schema list", 0, /^/);
    await expectCtl("user create other", 4, /has the role viewer, and this needs admin/);

    const file = loginFile();
    const stolen = JSON.parse(fs.readFileSync(file));
    fs.chmodSync(file, 0o644);
    await expectCtl("whoami", 4, /other users of this machine can read/);
    await expectCtl("logout", 0, /you are logged out/);
    await expectCtl("logout", 0, /you were not logged in/);
    stolen.tokens.expires_at = 0;
    fs.writeFileSync(file, JSON.stringify(stolen), { mode: 0o600 });
    await expectCtl("whoami", 4, /has ended: invalid_grant[^]*walrusctl login/);
    fs.rmSync(file);
  });
}

test("twenty commands at once renew a single-use refresh token without ending the login", async (t) => {
  await provider.set({ lifeSeconds: SHORT_SECONDS });
  await logIn(t, "paul");
  const { issued } = await provider.set({ lifeSeconds: 300 });
  await sleep(SHORT_SECONDS * 1000);
  await Promise.all(Array.from({ length: 20 }, () => expectCtl("whoami", 0, /paul/)));
  assert.equal((await provider.set({})).issued.length, issued.length + 2, "one renewal serves them all");
});

test("a login waits for a provider that is down, and ends when the user is disabled", async (t) => {
  await provider.set({ lifeSeconds: SHORT_SECONDS });
  await logIn(t, "paul");
  await provider.set({ isDown: true });
  await sleep(SHORT_SECONDS * 1000);
  await expectCtl("topic list", 5, /identity provider at localhost:\d+ cannot be used now/);
  assert.match(node.ctl("whoami"), /a client certificate/);
  await provider.set({ isDown: false, users: { paul: [] } });
  await expectCtl("topic list", 4, /has no role[^]*walrusctl whoami/);
  await provider.set({ users: {} });
  await sleep(SHORT_SECONDS * 1000);
  await expectCtl("whoami", 4, /has ended[^]*walrusctl login/);
});

test("a failed login keeps the stored one, which goes to no other cluster and may be damaged", async (t) => {
  await logIn(t, "paul");
  assert.match((await logIn(t, "stranger")).said, /access_denied/);
  await provider.set({ isOpaque: true });
  assert.match((await logIn(t, "olga")).said, /opaque access token/);
  await expectCtl("whoami", 0, /paul/);
  await ctl(`context create other --endpoint ${node.admin.replace("127.0.0.1", "localhost")} --ca ${node.certificates}/ca.pem`);
  await expectCtl("--context other whoami", 4, /this port needs a login/);

  fs.writeFileSync(loginFile(), "{");
  await expectCtl("whoami", 4, /is damaged[^]*walrusctl login/);
  await provider.set({ isOpaque: false });
  await logIn(t, "olga");
  await expectCtl("whoami", 0, /olga/);
});

for (const where of ["with TLS of its own", "behind a proxy, under a path"]) {
  test(`a visitor of a console ${where} arrives at the link, and acts as themselves`, async (t) => {
    const url = consoles[where];
    const paul = await visit(t, "paul", `${url}/topics/payments?format=text`);
    const strays = [];
    paul.on("response", (response) => response.status() === 418 && strays.push(response.url()));
    await shows(paul, "invoice-17");
    assert.equal(paul.url(), `${url}/topics/payments?format=text`);
    await paul.getByRole("link", { name: "paul" }).click();
    await shows(paul, "viewer, because Group:/eng/payments has it");

    const topic = `made-${where.length}`;
    await paul.goto(`${url}/plan?command=topic+create+${topic}`);
    await paul.getByRole("button", { name: "Carry out" }).click();
    assert.match(await paul.getByRole("alert").first().innerText(), /paul.*has the role viewer/);
    assert.doesNotMatch(node.ctl("topic list"), new RegExp(topic));
    const olga = await visit(t, "olga", `${url}/topics`);
    await shows(olga, "payments");
    await olga.goto(`${url}/plan?command=topic+create+${topic}`);
    await olga.getByRole("button", { name: "Carry out" }).click();
    await olga.goto(`${url}/journal`);
    await shows(olga, "User:id-of-olga (olga)");

    await paul.getByRole("button", { name: "Log out" }).click();
    await paul.getByLabel("Password").waitFor();
    assert.deepEqual(strays, []);
  });
}

test("visitors share what all viewers may see, and neither records nor settings", async (t) => {
  const url = consoles["with TLS of its own"];
  const olga = await visit(t, "olga", `${url}/settings`);
  await shows(olga, "oauth.issuer");
  const tim = await visit(t, "tim", `${url}/settings`);
  await shows(tim, "has the role viewer, and this needs operator");
  await olga.goto(`${url}/topics/payments`);
  await shows(olga, "invoice-17");
  await tim.goto(`${url}/topics/payments`);
  await shows(tim, "An administrator can allow it");
  assert.doesNotMatch(await tim.content(), /invoice-17/);

  const eve = await visit(t, "eve", `${url}/topics`);
  await shows(eve, "/sales, from the claim groups");
  assert.equal((await eve.reload()).status(), 401);
  assert.equal(eve.url(), `${url}/topics`);
});

test("a page outlives its token, and ends when its user leaves the user group", async (t) => {
  const url = consoles["behind a proxy, under a path"];
  await provider.set({ lifeSeconds: SHORT_SECONDS });
  const paul = await visit(t, "paul", `${url}/topics`);
  await shows(paul, "payments");
  await sleep(2 * SHORT_SECONDS * 1000);
  node.ctl("topic create later");
  await shows(paul, "later");
  assert.doesNotMatch(fs.readFileSync(`${programs.directory}/node.log`, "utf8"), /the token has expired/);
  await provider.set({ users: { ...USERS, paul: [] } });
  await paul.getByLabel("Password").waitFor();
});

test("a browser keeps only the newest three of the logins that it has begun", async (t) => {
  const page = await newPage(t);
  for (let begun = 0; begun < 5; begun++) {
    await page.goto(`${consoles["with TLS of its own"]}/login/provider`);
  }
  assert.equal((await page.context().cookies()).length, 3);
  await signIn(page, "olga");
  await page.getByRole("button", { name: "Log out" }).waitFor();
});

test("only the browser that has begun a login can finish it, and it returns only to the console", async (t) => {
  const url = consoles["with TLS of its own"];
  const [first, second] = [await newPage(t), await newPage(t)];
  await first.goto(`${url}/login/provider?back=//example.invalid/`);
  await second.goto(first.url());
  await signIn(second, "olga");
  await shows(second, "This login was not begun in this browser");
  await signIn(first, "olga");
  await first.waitForURL(`${url}/`);

  const cookies = await first.context().cookies();
  assert.equal(cookies.length, 1);
  await first.goto(`${url}/login/callback?code=spent&state=gone`);
  assert.equal(first.url(), `${url}/`);
  const written = JSON.stringify(cookies) + fs.readFileSync(`${programs.directory}/node.log`) + node.ctl("event list");
  for (const token of (await provider.set({})).issued) {
    assert.ok(!written.includes(token));
  }
});
