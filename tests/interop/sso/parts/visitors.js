// Prints the load on the node of one visitor and of 200, whose pages update each second. The goal is
// at most five times the load. Tokens last five minutes, as Keycloak's do.
"use strict";

const assert = require("node:assert/strict");
const { once } = require("node:events");
const fs = require("node:fs");
const https = require("node:https");
const tls = require("node:tls");
const { after, test } = require("node:test");
const { follow, startConsole, startProvider } = require("../oidc-provider.js");
const { CA, CERTIFICATE, KEY, cpuMs, median, sleep } = require("../programs.js");
const { Stage } = require("../stage.js");

const VISITORS = 200;
const ROUNDS = 3;
const SETTLE_SECONDS = 15;
const ROUND_SECONDS = 20;
/** All visitors share the data of the lists, but each reads records with a connection of their own. */
const PAGES = {
  "lists": ["/", "/topics", "/groups", "/nodes", "/clients", "/journal", "/groups/payments"],
  "following a topic": ["/topics/payments/0/records?find=follow"],
};

const stage = new Stage("visitors");
const ca = fs.readFileSync(CA);
const counted = { requests: 0, connections: 0, pages: 0 };
after(() => stage.stop());

/** Stands between the console and the admin port, and counts. */
async function startCounter() {
  const [host, port] = stage.admin.split(":");
  const server = tls.createServer({ cert: fs.readFileSync(CERTIFICATE), key: fs.readFileSync(KEY) }, (client) => {
    const node = tls.connect({ host, port, ca });
    counted.connections++;
    client.on("data", (data) => (counted.requests += data.includes(" HTTP/1.1\r\n") ? 1 : 0));
    client.on("error", () => node.destroy()).pipe(node).on("error", () => client.destroy()).pipe(client);
  });
  await once(server.listen(0, host).unref(), "listening");
  return `${host}:${server.address().port}`;
}

/** Does what the script of a page does, because 200 tabs of Chromium would leave no CPU for the rest. */
async function keepUpdating(url, cookie, end) {
  const agent = new https.Agent({ ca, keepAlive: true });
  await sleep(Math.random() * 1000);
  while (Date.now() < end) {
    const [response] = await once(https.get(url, { agent, headers: { cookie, "Walrus-Update": "1" } }), "response");
    await once(response.resume(), "end");
    assert.equal(response.statusCode, 200, url);
    counted.pages++;
    await sleep(1000);
  }
  agent.destroy();
}

/** Returns the figures of one round, each for a second. */
async function measure(urls, cookies) {
  const end = Date.now() + (SETTLE_SECONDS + ROUND_SECONDS) * 1000;
  const updating = Promise.all(cookies.map((cookie, number) => keepUpdating(urls[number % urls.length], cookie, end)));
  const look = () => [counted.pages, cpuMs(stage.node), counted.requests, counted.connections];
  await Promise.race([updating, sleep(SETTLE_SECONDS * 1000)]);
  const before = look();
  await Promise.race([updating, sleep(ROUND_SECONDS * 1000)]);
  const rates = look().map((value, at) => (value - before[at]) / ROUND_SECONDS);
  const memory = fs.readFileSync(`/proc/${stage.console.child.pid}/status`, "utf8").match(/RssAnon:\s+(\d+)/)[1] / 1024;
  await updating;
  return [...rates, memory];
}

test("200 visitors are served at once", async () => {
  await stage.start(await startProvider(() => ({ groups: ["/eng/payments"] }), 300));
  await stage.ctl("group reset payments --topic payments --to 0 --yes");
  const url = await startConsole(stage, await startCounter());
  const cookies = [];
  for (let number = 0; number < VISITORS; number++) {
    const page = await follow(`${url}/login/provider`, `visitor-${number}`);
    cookies.push(page.cookies.filter(({ domain }) => domain === "127.0.0.1").map(({ name, value }) => `${name}=${value}`).join("; "));
  }

  console.log("| pages | visitors | updates/s | node's CPU, ms/s | admin requests/s | new admin connections/s | console's memory, MiB |");
  console.log("|---|--:|--:|--:|--:|--:|--:|");
  for (const [name, pages] of Object.entries(PAGES)) {
    const urls = pages.map((page) => url + page);
    const rounds = { 1: [], [VISITORS]: [] };
    for (let round = 0; round < ROUNDS; round++) {
      for (const count of [1, VISITORS]) {
        rounds[count].push(await measure(urls, cookies.slice(0, count)));
      }
    }
    for (const [count, figures] of Object.entries(rounds)) {
      const medians = figures[0].map((_, at) => median(figures.map((round) => round[at])).toFixed(1));
      console.log(`| ${name} | ${count} | ${medians.join(" | ")} |`);
    }
  }
});

test("no token is in an output, a log, the journal or a bundle", () => stage.assertNoTokens());
