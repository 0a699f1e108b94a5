// The web console with Keycloak in Chromium: with its own TLS, and at a path behind nginx.
"use strict";

const assert = require("node:assert/strict");
const fs = require("node:fs");
const { after, before, test } = require("node:test");
const { createRealm } = require("../keycloak.js");
const { CERTIFICATE, KEY, freePort, until, writeFile } = require("../programs.js");
const { Stage, shows } = require("../stage.js");

const MANY = Array.from({ length: 300 }, (_, number) => `department-with-a-long-name-${number}`);

const stage = new Stage("browser");
const urls = {};

/** The location is that of the manual. With a `/` after the address, nginx removes the path. */
async function startBehindNginx(name, slash) {
  const [port, inner] = [await freePort(), await freePort()];
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${stage.home}/${kind};`);
  const config = writeFile(`${name}.conf`, `
    daemon off; master_process off; pid ${stage.home}/${name}.pid; events {}
    http {
      access_log ${stage.home}/access.log; ${temporary.join(" ")}
      server {
        listen 127.0.0.1:${port} ssl; ssl_certificate ${CERTIFICATE}; ssl_certificate_key ${KEY};
        location /walrus/ {
          proxy_pass http://127.0.0.1:${inner}${slash};
          proxy_set_header Host $host;
          proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
        }
      }
    }`);
  stage.run("nginx", ["-e", "stderr", "-c", config]);
  await until("nginx runs", () => fs.existsSync(`${stage.home}/${name}.pid`));
  return stage.startConsole({ port: inner, flags: ["--web-url", `https://127.0.0.1:${port}/walrus`, "--web-trusted-proxy", "127.0.0.1"] });
}

before(async () => {
  const mona = ["/eng/payments", ...MANY.map((name) => `/${name}`)];
  await stage.start(await createRealm("browser", { alice: ["/eng/platform"], paula: ["/eng/payments"], nora: [], mona }, MANY));
  urls["with its own TLS"] = await stage.startConsole();
  urls["behind nginx"] = await startBehindNginx("passing", "");
  urls["behind nginx that removes the path"] = await startBehindNginx("removing", "/");
});
after(() => stage.stop());

async function createTopic(page, url, name) {
  await page.goto(`${url}/plan?command=topic+create+${name}`);
  await page.getByRole("button", { name: "Show the plan" }).or(page.getByRole("button", { name: "Carry out" })).or(page.getByRole("alert")).first().waitFor();
  for (const label of ["Show the plan", "Carry out"]) {
    const button = page.getByRole("button", { name: label });
    if (await button.isVisible()) {
      await Promise.all([page.waitForEvent("load"), button.click()]);
    }
  }
}

for (const [number, place] of ["with its own TLS", "behind nginx", "behind nginx that removes the path"].entries()) {
  test(`${place}, a link leads through the login to its topic, and a viewer changes nothing`, async () => {
    const url = urls[place];
    const link = `${url}/topics/payments/0/records?find=payment`;
    const page = await stage.visitor("paula", link);
    await shows(page, "first payment");
    assert.equal(page.url(), link);
    const targets = await page.locator("[href], [src], [action]").evaluateAll((all) => all.map((one) => one.href ?? one.src ?? one.action));
    assert.deepEqual(targets.filter((target) => typeof target === "string" && !target.startsWith(`${url}/`)), []);

    await page.goto(`${url}/topics/salaries/0/records`);
    await shows(page, /not (allowed|authorized)|permission/i);
    assert.doesNotMatch(await page.content(), /first salary/);
    await createTopic(page, url, "forbidden");
    assert.match(await page.getByRole("alert").first().innerText(), /paula.*viewer/);
    assert.doesNotMatch(await stage.ctl("topic list"), /forbidden/);
    await page.close();
  });

  test(`${place}, the journal names the administrator of a change, and a logout ends the session`, async () => {
    const url = urls[place];
    const page = await stage.visitor("alice", `${url}/`);
    await createTopic(page, url, `made-${number}`);
    await shows(page, /^Done/);
    assert.match(await stage.ctl("event list"), new RegExp(`made-${number} .*alice`));

    const cookies = await page.context().cookies(`${url}/`);
    assert.deepEqual(cookies.map(({ secure, httpOnly }) => ({ secure, httpOnly })), [{ secure: true, httpOnly: true }]);
    await page.getByRole("button", { name: "Log out" }).click();
    await shows(page, "Log in with single sign-on");
    await page.context().addCookies(cookies);
    assert.equal((await page.goto(`${url}/topics`)).status(), 401);
    await page.close();
  });
}

test("a user without a role is told why, with the claims of the token", async () => {
  const page = await stage.visitor("nora", urls["behind nginx"] + "/topics");
  await shows(page, "has no role");
  assert.match(await page.locator("#whoami").innerText(), /nora[^]*preferred_username/);
  assert.doesNotMatch(await page.content(), /salaries/);
  await page.close();
});

test("a member of 300 groups gets in, with a short cookie", async () => {
  const url = urls["behind nginx"];
  const page = await stage.visitor("mona", `${url}/topics/payments/0/records`);
  await shows(page, "first payment");
  assert.ok((await page.context().cookies(`${url}/`)).every(({ value }) => value.length < 100));
  await page.goto(`${url}/whoami`);
  await shows(page, MANY[0]);
  await page.close();
});

test("no token is in a URL, a cookie, a page, a log, the journal or a bundle", () =>
  stage.assertNoTokens({ nginx: fs.readFileSync(`${stage.home}/access.log`, "utf8") }));
