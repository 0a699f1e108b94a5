// One web console with a Walrus cluster, and with the client port of the same node as a Kafka cluster.
"use strict";

const assert = require("node:assert/strict");
const { after, before, test } = require("node:test");
const { LAPTOP, open, startBrowser, startConsole, startNode, stopAll, writeFile } = require("./programs.js");

let node;
let page;

before(async () => {
  node = await startNode({ isSecured: false });
  node.ctl("topic create orders");
  const bootstrap = JSON.parse(node.ctl("node list -o json")).items[0].addresses.client;
  const config = writeFile("contexts.toml", `
    [contexts.new]
    endpoints = ["${node.admin}"]
    [contexts.old]
    bootstrap = ["${bootstrap}"]
  `);
  const url = await startConsole(["--config", config, "--context", "new"]);
  const browser = await (await startBrowser()).newContext({ baseURL: new URL(url).origin, viewport: LAPTOP });
  page = await browser.newPage();
  await open(page, url);
});
after(stopAll);

const tabs = () => page.locator("nav.tabs a").allInnerTexts();

test("each context has the tabs that its cluster can fill", async () => {
  await open(page, "/contexts/old/");
  assert.deepEqual(await tabs(), ["Overview", "Topics", "Groups", "Access", "Brokers", "Timeline"]);
  assert.match(await page.innerText("form.kafka"), /Kafka cluster[^]*sees it[^]*read-only/);
  await open(page, "/contexts/old/topics/orders/configs");
  assert.match(await page.innerText("main"), /retention\.ms[^]*broker or default/);
  const response = await open(page, "/contexts/old/leases");
  assert.equal(response.status(), 404);
  assert.match(await page.innerText("main"), /only a Walrus cluster has the screen Leases/);

  await open(page, "/leases");
  assert.ok((await tabs()).includes("Internals"));
  assert.equal(await page.locator("form.kafka").count(), 0);
});

test("a Kafka cluster can be changed only after it is unlocked, and only with Kafka's requests", async () => {
  await open(page, "/contexts/old/plan?command=topic+delete+orders");
  assert.match(await page.innerText("main"), /read-only/);
  await open(page, "/contexts/old/topics");
  assert.equal(await page.locator("a.change").count(), 0);

  await page.click("text=Unlock for 10 minutes");
  await page.waitForSelector("a.change");
  await open(page, "/contexts/old/plan?command=rollover+orders");
  assert.match(await page.innerText("main"), /only a Walrus cluster has the action rollover/);
  await open(page, "/contexts/old/plan?command=topic+delete+orders");
  assert.match(await page.innerText("main"), /no undo/);
});
