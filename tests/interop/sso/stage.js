// A node that trusts a provider, with its consoles and with the people who use them.
"use strict";

const assert = require("node:assert/strict");
const fs = require("node:fs");
const path = require("node:path");
const { chromium } = require("playwright-core");
const { enterPassword } = require("./keycloak.js");
const { CA, CERTIFICATE, KEY, certificates, directory, freePort, start, started, succeeds, writeFile } = require("./programs.js");

const SKEW_SECONDS = 5;
const CLIENT = require.resolve("./client.py");
/** Every JWT begins with this, whether it is an access token, a refresh token or an ID token. */
const TOKEN = /eyJhbGci[\w-]*/;

class Stage {
  #firstProgram = started.length;
  #programs = [];
  #browser;
  /** The URLs, pages and cookies of the browser. */
  #seen = [];

  constructor(name) {
    this.name = name;
    this.home = path.join(directory, name);
    fs.mkdirSync(this.home);
  }

  /** Starts the node with the settings of the manual, and gives its two teams their permissions. */
  async start(provider) {
    this.provider = provider;
    const [admin, client] = [await freePort(), await freePort()];
    Object.assign(this, { admin: `127.0.0.1:${admin}`, bootstrap: `127.0.0.1:${client}` });
    const settings = writeFile(`${this.name}.yaml`, JSON.stringify({
      storage: { "wal-ring-bytes": "64MiB", "hot-tail-bytes": "16MiB" },
      security: { login: "scram,oauthbearer" },
      oauth: {
        issuer: provider.issuer, "key-set": provider.keySet, ca: CA, audience: "walrus", "client-id": "walrus",
        "groups-claim": "groups", "clock-skew-ms": SKEW_SECONDS * 1000,
      },
    }));
    this.node = this.run(process.env.WALRUSD, [
      "--config", settings, "--data-dir", `${this.home}/data`, "--tls-dir", certificates,
      "--client-port", client, "--raft-port", 0, "--admin-port", admin,
    ]);
    for (const line of [
      "cluster health --wait --nodes 1 --timeout 60s",
      "user role Group:/eng/platform admin",
      "acl allow Group:/eng/platform all topic:* group:* cluster",
      "user role Group:/eng/payments viewer",
      "acl allow Group:/eng/payments read topic:pay* group:pay*",
      "topic create payments --partitions 1",
      "topic create salaries --partitions 1",
    ]) {
      await this.ctl(line);
    }
    await this.ctl("produce payments", "first payment\n");
    await this.ctl("produce salaries", "first salary\n");
  }

  run(program, words, env) {
    const running = start(program, words, env);
    this.#programs.push(running);
    return running;
  }

  /** Runs walrusctl with the administrator's certificate. */
  ctl(line, input = "") {
    const running = this.run(process.env.WALRUSCTL, ["--endpoint", this.admin, "--tls-dir", certificates, ...line.split(" ")]);
    running.child.stdin.end(input);
    return succeeds(running);
  }

  /** Somebody with a home directory and a context of their own, who has not logged in yet. */
  async person(name) {
    const HOME = fs.mkdtempSync(path.join(this.home, `${name}-`));
    const ctl = (line, env) => this.run(process.env.WALRUSCTL, line.split(" "), { HOME, BROWSER: "true", ...env });
    await succeeds(ctl(`context create prod --endpoint ${this.admin} --ca ${CA}`));
    const logins = path.join(HOME, ".local/state/walrus/logins");
    const file = () => path.join(logins, fs.readdirSync(logins).find((each) => each.endsWith(".json")));
    return { HOME, ctl, file, tokens: () => JSON.parse(fs.readFileSync(file())).tokens };
  }

  /** A person who has run `walrusctl login` with Keycloak. */
  async loggedIn(name, person) {
    person ??= await this.person(name);
    const login = person.ctl("login");
    const page = await this.newPage();
    await page.goto((await login.prints(/^https:.*\n/m))[0]);
    await enterPassword(page, name);
    await succeeds(login);
    await page.close();
    return person;
  }

  /** Starts a console with TLS that has no login of its own. */
  async startConsole({ port, endpoint = this.admin, flags = ["--web-certificate", CERTIFICATE, "--web-key", KEY] } = {}) {
    const HOME = fs.mkdtempSync(path.join(this.home, "console-"));
    await succeeds(this.run(process.env.WALRUSCTL, ["context", "create", "prod", "--endpoint", endpoint, "--ca", CA], { HOME }));
    this.console = this.run(process.env.WALRUS_TUI, ["--context", "prod", "--web", `127.0.0.1:${port ?? 0}`, ...flags], { HOME });
    const url = (await this.console.prints(/(https:\S+?)\/?\n/))[1];
    await this.provider.allowConsole?.(url);
    return url;
  }

  /** A browser without cookies. */
  async newPage() {
    this.#browser ??= chromium.launch({ executablePath: process.env.CHROMIUM, args: ["--disable-background-networking"] });
    const page = await (await this.#browser).newPage({ ignoreHTTPSErrors: true });
    page.setDefaultTimeout(60000);
    page.on("response", async (response) => {
      this.#seen.push(response.url());
      // Keycloak's own cookies are JWTs.
      if (new URL(response.url()).hostname !== "localhost") {
        const parts = await Promise.allSettled([response.allHeaders(), response.text()]);
        this.#seen.push(JSON.stringify(parts));
      }
    });
    return page;
  }

  /** A visitor who has followed a link to the console, and has logged in at Keycloak. */
  async visitor(name, url) {
    const page = await this.newPage();
    await page.goto(url);
    await page.getByRole("link", { name: "Log in with single sign-on" }).click();
    await enterPassword(page, name);
    await page.waitForURL(({ hostname }) => hostname !== "localhost");
    return page;
  }

  /** `more` has further texts by their names. */
  async assertNoTokens(more = {}) {
    const bundle = `${this.home}/bundle`;
    await this.ctl(`bundle ${bundle}.tar.gz`);
    await this.ctl("event list --all -o json");
    fs.mkdirSync(bundle);
    await succeeds(this.run("tar", ["-C", bundle, "-xzf", `${bundle}.tar.gz`]));
    const texts = [
      ...started.slice(this.#firstProgram).map(({ name, all }) => [name, all]),
      ...this.#seen.map((text) => ["the browser", text]),
      ...Object.entries(more),
    ];
    // The node's own files have the journal and the history.
    for (const folder of [bundle, `${this.home}/data`]) {
      texts.push([folder, await succeeds(start(process.env.PYTHON, [CLIENT, "texts", folder]))]);
    }
    assert.deepEqual(texts.filter(([, text]) => TOKEN.test(text)).map(([name]) => name), []);
  }

  async stop() {
    await (await this.#browser)?.close();
    await Promise.all(this.#programs.map((running) => running.stop("SIGKILL")));
  }
}

const shows = (page, text, timeout) => page.getByText(text).locator("visible=true").first().waitFor({ timeout });

module.exports = { CLIENT, SKEW_SECONDS, Stage, TOKEN, shows };
