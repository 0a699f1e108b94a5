// Measures the web console on a node with 10,000 topics: the time until a page is usable, and the
// traffic to the node with one tab and with twenty. Use release builds.
"use strict";

const { once } = require("node:events");
const net = require("node:net");
const { LAPTOP, open, startBrowser, startConsole, startNode, stopAll } = require("./programs.js");

const TOPICS = 10000;
const PAGES = ["/", "/topics", "/topics?filter=t99&sort=size", "/leases", "/topics/t5000", "/find?q=t777"];
const ROUNDS = 7;
const LOAD_ROUNDS = 2;
const LOAD_SECONDS = 20;

const median = (values) => values.toSorted((one, other) => one - other)[Math.floor(values.length / 2)];

/** Stands between the console and the node, and counts the requests and the bytes of the responses. */
async function startCounter(admin) {
  const counted = { requests: 0, bytes: 0 };
  const [host, port] = admin.split(":");
  const server = net.createServer((client) => {
    const node = net.connect(Number(port), host);
    client.on("data", (data) => (counted.requests += data.includes(" HTTP/1.1\r\n") ? 1 : 0));
    node.on("data", (data) => (counted.bytes += data.length));
    client.on("error", () => node.destroy()).pipe(node).on("error", () => client.destroy()).pipe(client);
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return { counted, address: `127.0.0.1:${server.address().port}` };
}

async function measurePages(context) {
  const page = await context.newPage();
  console.log("| page | first, ms | median, ms |\n|---|--:|--:|");
  for (const address of PAGES) {
    const times = [];
    for (let round = 0; round <= ROUNDS; round++) {
      const began = Date.now();
      await page.goto(address);
      times.push(Date.now() - began);
      await page.waitForTimeout(300);
    }
    console.log(`| \`${address}\` | ${times[0]} | ${median(times.slice(1))} |`);
  }
  await page.close();
}

async function measureLoad(context, counted, tabs) {
  const pages = await Promise.all(Array.from({ length: tabs }, () => context.newPage()));
  for (const page of pages) {
    await open(page, "/");
  }
  Object.assign(counted, { requests: 0, bytes: 0 });
  await pages[0].waitForTimeout(LOAD_SECONDS * 1000);
  console.log(`| ${tabs} | ${(counted.requests / LOAD_SECONDS).toFixed(2)} | ${Math.round(counted.bytes / LOAD_SECONDS / 1024)} |`);
  await Promise.all(pages.map((page) => page.close()));
}

async function main() {
  const node = await startNode({ isSecured: false });
  const topics = Array.from({ length: TOPICS }, (_, number) => `  t${number}: {partitions: 1}\n`);
  node.ctl("apply -f - --yes", `topics:\n${topics.join("")}`);
  const { counted, address } = await startCounter(node.admin);
  const url = await startConsole(["--endpoint", address]);
  const context = await (await startBrowser()).newContext({ baseURL: url, viewport: LAPTOP });
  const first = await context.newPage();
  await open(first, url);
  await first.close();
  await measurePages(context);
  console.log("\n| tabs | requests/s | KiB/s |\n|--:|--:|--:|");
  for (let round = 0; round < LOAD_ROUNDS; round++) {
    await measureLoad(context, counted, 1);
    await measureLoad(context, counted, 20);
  }
}

main().finally(stopAll);
