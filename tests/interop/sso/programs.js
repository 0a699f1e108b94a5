// Starts programs and ends them. Everything that they print is kept for the search for tokens.
"use strict";

const assert = require("node:assert/strict");
const { execFileSync, spawn } = require("node:child_process");
const { once } = require("node:events");
const fs = require("node:fs");
const net = require("node:net");
const os = require("node:os");
const path = require("node:path");
const { setTimeout: sleep } = require("node:timers/promises");

const COMMAND_SECONDS = 120;
/** Linux makes the id of a process's CPU clock from its pid and this kind. */
const CPUCLOCK_SCHED = 2;

const directory = fs.mkdtempSync(path.join(os.tmpdir(), "walrus-sso-"));
/** One private CA has signed the certificate of the nodes, the consoles, nginx and the providers. */
const certificates = path.join(directory, "certificates");
const [CA, CERTIFICATE, KEY] = ["ca.pem", "server.pem", "server.key"].map((name) => path.join(certificates, name));
execFileSync(process.env.WALRUSCTL, ["tls", "init", certificates, "--host", "127.0.0.1"], { stdio: "pipe" });

const started = [];

/** The program gets none of the user's contexts, logins or proxies. */
function start(program, words, env = {}) {
  const child = spawn(program, words, { detached: true, env: { PATH: process.env.PATH, HOME: directory, ...env } });
  const running = { child, name: [path.basename(program), ...words].join(" "), out: "", all: "", status: undefined };
  child.stdout.on("data", (data) => (running.out += data));
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (data) => (running.all += data));
  }
  // A program that fails early does not read its input.
  child.stdin.on("error", () => {});
  running.ended = once(child, "close").then(([code, signal]) => Object.assign(running, { status: code ?? signal }));
  running.stop = (signal = "SIGTERM") => {
    // The whole process group gets it, because Keycloak's script starts Java as its child.
    if (child.exitCode === null && child.signalCode === null) {
      process.kill(-child.pid, signal);
    }
    return running.ended;
  };
  running.prints = (pattern, seconds) =>
    until(`${running.name} prints ${pattern}`, () => {
      const found = running.all.match(pattern);
      assert.ok(found || running.status === undefined, `${running.name} has ended:\n${running.all}`);
      return found;
    }, seconds);
  started.push(running);
  return running;
}

async function ends(running) {
  await Promise.race([running.ended, sleep(COMMAND_SECONDS * 1000, undefined, { ref: false })]);
  assert.notEqual(running.status, undefined, `${running.name} does not end:\n${running.all}`);
}

/** Waits until a program has succeeded, and returns its output. */
async function succeeds(running) {
  await ends(running);
  assert.equal(running.status, 0, `${running.name}:\n${running.all}`);
  return running.out;
}

async function fails(running, message) {
  await ends(running);
  assert.notEqual(running.status, 0, `${running.name}:\n${running.all}`);
  assert.match(running.all, message);
}

/** Waits for a true result, and returns it. */
async function until(what, look, seconds = 60) {
  const deadline = Date.now() + seconds * 1000;
  for (;;) {
    const found = await look();
    if (found) {
      return found;
    }
    assert.ok(Date.now() < deadline, `not within ${seconds} s: ${what}`);
    await sleep(50);
  }
}

async function freePort() {
  const server = net.createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  await once(server.close(), "close");
  return port;
}

function writeFile(name, text, mode = 0o600) {
  const file = path.join(directory, name);
  fs.writeFileSync(file, text, { mode });
  return file;
}

/** Reads the CPU clock of a program. The files in /proc are too coarse, or forget threads that have ended. */
function cpuMs({ child }) {
  const clock = (~child.pid << 3) | CPUCLOCK_SCHED;
  return execFileSync(process.env.PYTHON, ["-Sc", `import time; print(time.clock_gettime(${clock}))`], { encoding: "utf8" }) * 1000;
}

const median = (values) => values.toSorted((one, other) => one - other)[Math.floor(values.length / 2)];

async function stopAll() {
  await Promise.all(started.map((running) => running.stop("SIGKILL")));
  if (process.env.WALRUS_KEEP_DATA) {
    writeFile("transcript.txt", started.map(({ name, all }) => `$ ${name}\n${all}`).join("\n"));
    console.log(`the data is in ${directory}`);
  } else {
    fs.rmSync(directory, { recursive: true });
  }
}

for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, () => stopAll().finally(() => process.exit(1)));
}

module.exports = { CA, CERTIFICATE, KEY, certificates, cpuMs, directory, fails, freePort, median, sleep, start, started, stopAll, succeeds, until, writeFile };
