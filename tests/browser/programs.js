// Starts a node, the web console and Chromium. `stopAll` ends them and deletes their files.
"use strict";

const { execFileSync, spawn } = require("node:child_process");
const { once } = require("node:events");
const fs = require("node:fs");
const net = require("node:net");
const os = require("node:os");
const path = require("node:path");
const readline = require("node:readline");
const { chromium } = require("playwright-core");

const LAPTOP = { width: 1440, height: 900 };
const PHONE = { width: 390, height: 844 };
/** The screens, and a page of each other kind. The demo has these objects, and the tests make them. */
const PAGES = [
  "/", "/topics", "/leases", "/segments", "/gc", "/schemas", "/groups", "/clients", "/rejections",
  "/users", "/acls", "/quotas", "/whoami", "/nodes", "/disks", "/raft", "/links", "/settings", "/operations",
  "/playbooks", "/journal", "/topics/orders", "/topics/orders/0", "/topics/orders/0/records",
  "/groups/billing", "/why/group/billing", "/why/client/checkout-1", "/nodes/1/impact",
  "/?range=week", "/groups/billing?range=day",
  "/topics/orders/partitions", "/topics/orders/configs", "/schemas/orders-value",
];

const directory = fs.mkdtempSync(path.join(os.tmpdir(), "walrus-browser-"));
// The programs must not find a context or an endpoint of the user.
const env = { PATH: process.env.PATH, XDG_CONFIG_HOME: directory, XDG_STATE_HOME: directory };
const children = [];
const browsers = [];

async function freePort() {
  const server = net.createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  await once(server.close(), "close");
  return port;
}

/** Writes a file that `stopAll` deletes, and returns its path. */
function writeFile(name, text) {
  const file = path.join(directory, name);
  fs.writeFileSync(file, text);
  return file;
}

/** Makes the certificates that all secured programs share, and returns their directory. */
function makeCertificates() {
  const certificates = path.join(directory, "certificates");
  if (!fs.existsSync(certificates)) {
    execFileSync(process.env.WALRUSCTL, ["tls", "init", certificates, "--host", "127.0.0.1"], { env, stdio: "pipe" });
  }
  return certificates;
}

/**
 * Starts a node. With `isSecured` it has TLS and logins, and `ctl` runs as its administrator.
 * With the settings in `oauth` it accepts tokens too.
 */
async function startNode({ isSecured, name = "node", oauth }) {
  const admin = `127.0.0.1:${await freePort()}`;
  const certificates = isSecured ? makeCertificates() : undefined;
  const run = (words, input) => execFileSync(process.env.WALRUSCTL, words, { env, input, encoding: "utf8", stdio: "pipe" });
  const tls = isSecured ? ["--tls-dir", certificates] : [];
  const storage = { "wal-ring-bytes": "64MiB", "hot-tail-bytes": "16MiB" };
  const settings = writeFile("node.yaml", JSON.stringify({ storage, oauth }));
  const flags = [
    "--config", settings, "--data-dir", path.join(directory, name), "--log-file", path.join(directory, `${name}.log`),
    "--client-port", "0", "--raft-port", "0", "--admin-port", admin.split(":")[1],
    ...tls, ...(isSecured ? ["--login", oauth ? "scram,oauthbearer" : "scram"] : []),
  ];
  children.push(spawn(process.env.WALRUSD, flags, { env, stdio: ["ignore", "ignore", "inherit"] }));
  const ctl = (line, input = "") => run(["--endpoint", admin, ...tls, ...line.split(" ")], input);
  ctl("cluster health --wait --nodes 1 --timeout 60s");
  return { admin, certificates, ctl };
}

/** Registers a schema with the `ctl` of a node. */
function registerAvro(ctl, subject, schema) {
  const file = path.join(directory, "schema.avsc");
  fs.writeFileSync(file, JSON.stringify(schema));
  ctl(`schema register ${subject} --file ${file} --yes`);
}

/** Starts the web console, and returns the URL that it prints. */
async function startConsole(flags, port = 0) {
  const child = spawn(process.env.WALRUS_TUI, [...flags, "--web", `127.0.0.1:${port}`], { env, stdio: ["ignore", "pipe", "inherit"] });
  children.push(child);
  for await (const line of readline.createInterface(child.stdout)) {
    return line;
  }
  throw new Error("walrus-tui has printed no URL");
}

async function startBrowser() {
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM });
  browsers.push(browser);
  return browser;
}

/** Opens a page, and waits until it has all its data. */
async function open(page, url) {
  const response = await page.goto(url);
  await page.waitForSelector("#page:not([data-pace=loading])");
  return response;
}

async function stopAll() {
  await Promise.all(browsers.map((browser) => browser.close()));
  const running = children.filter((child) => child.exitCode === null);
  await Promise.all(running.map((child) => child.kill("SIGKILL") && once(child, "exit")));
  fs.rmSync(directory, { recursive: true });
}

module.exports = {
  LAPTOP, PAGES, PHONE, directory, env, freePort, makeCertificates, open, registerAvro, startBrowser, startConsole, startNode, stopAll, writeFile,
};
