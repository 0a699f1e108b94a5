// A real Keycloak. Its realms are set up with the settings that docs/single-sign-on.md names.
"use strict";

const assert = require("node:assert/strict");
const { request } = require("playwright-core");
const { CERTIFICATE, KEY, directory, freePort, start } = require("./programs.js");

const PASSWORD = "correct horse battery";
const TOKEN_SECONDS = 30;
const START_SECONDS = 600;
const MAPPERS = [
  ["oidc-audience-mapper", { "included.client.audience": "walrus" }],
  ["oidc-group-membership-mapper", { "claim.name": "groups", "full.path": "true" }],
].map(([name, config]) => ({ name, protocol: "openid-connect", protocolMapper: name, config: { ...config, "access.token.claim": "true" } }));

let port;
let running;
/** The consoles are at 127.0.0.1, so for the browser Keycloak is another site, as it is in a company. */
const origin = () => `https://localhost:${port}`;

async function startKeycloak() {
  port ??= await freePort();
  running ??= start(`${process.env.KEYCLOAK}/bin/kc.sh`, [
    "start", "--optimized", "--cache=local", `--hostname=${origin()}`, "--http-host=127.0.0.1", `--https-port=${port}`,
    `--https-certificate-file=${CERTIFICATE}`, `--https-certificate-key-file=${KEY}`,
    `--db-url=jdbc:h2:file:${directory}/keycloak;NON_KEYWORDS=VALUE`,
  ], {
    JAVA_HOME: process.env.JAVA_HOME,
    JAVA_OPTS_APPEND: "-XX:TieredStopAtLevel=1",
    JAVA_OPTS_KC_HEAP: "-Xmx768m",
    KC_BOOTSTRAP_ADMIN_USERNAME: "admin",
    KC_BOOTSTRAP_ADMIN_PASSWORD: PASSWORD,
  });
  await running.prints(/Listening on/, START_SECONDS);
}

async function stopKeycloak() {
  await running?.stop();
  running = undefined;
}

/** Sends a request to the admin API. Returns the document, or the id of what was created. */
async function administer(method, path, data) {
  const http = await request.newContext({ baseURL: origin(), ignoreHTTPSErrors: true, timeout: 120000 });
  const form = { grant_type: "password", client_id: "admin-cli", username: "admin", password: PASSWORD };
  const token = await (await http.post("/realms/master/protocol/openid-connect/token", { form })).json();
  const response = await http.fetch(`/admin/realms${path}`, { method, data, headers: { Authorization: `Bearer ${token.access_token}` } });
  const text = await response.text();
  await http.dispose();
  assert.ok(response.ok(), `${method} ${path}: ${response.status()} ${text}`);
  return response.headers().location?.split("/").at(-1) ?? (text && JSON.parse(text));
}

/** `users` has the user groups of each user. Tokens are short, and a refresh token works only once. */
async function createRealm(name, users, moreGroups = []) {
  await startKeycloak();
  const groups = moreGroups.map((group) => ({ name: group }));
  await administer("POST", "", { realm: name, enabled: true, groups, accessTokenLifespan: TOKEN_SECONDS, revokeRefreshToken: true });
  const ask = (method, path, data) => administer(method, `/${name}${path}`, data);
  const redirectUris = ["http://127.0.0.1/callback"];
  const client = await ask("POST", "/clients", {
    clientId: "walrus", publicClient: true, standardFlowEnabled: true, redirectUris, protocolMappers: MAPPERS,
    attributes: { "oauth2.device.authorization.grant.enabled": "true" },
  });
  const eng = await ask("POST", "/groups", { name: "eng" });
  const ids = {};
  for (const team of ["platform", "payments"]) {
    ids[`/eng/${team}`] = await ask("POST", `/groups/${eng}/children`, { name: team });
  }
  for (const [username, groups] of Object.entries(users)) {
    // Keycloak asks a user without a whole profile for one at the first login.
    const profile = { email: `${username}@example.org`, firstName: username, lastName: "Example" };
    const credentials = [{ type: "password", value: PASSWORD }];
    ids[username] = await ask("POST", "/users", { username, enabled: true, groups, credentials, ...profile });
  }
  const issuer = `${origin()}/realms/${name}`;
  return {
    ask, client, ids, issuer,
    keySet: `${issuer}/protocol/openid-connect/certs`,
    allowConsole(url) {
      redirectUris.push(`${url}/login/callback`);
      return ask("PUT", `/clients/${client}`, { redirectUris });
    },
    /** A client for a program without a person. Its secret is `PASSWORD`. */
    async createService(clientId, group) {
      const id = await ask("POST", "/clients", { clientId, secret: PASSWORD, serviceAccountsEnabled: true, protocolMappers: MAPPERS });
      const account = await ask("GET", `/clients/${id}/service-account-user`);
      await ask("PUT", `/users/${account.id}/groups/${ids[group]}`);
    },
  };
}

/** Fills in Keycloak's login page. */
async function enterPassword(page, user) {
  await page.locator("#username").fill(user);
  await page.locator("#password").fill(PASSWORD);
  await page.locator("#kc-login").click();
}

module.exports = { PASSWORD, TOKEN_SECONDS, createRealm, enterPassword, startKeycloak, stopKeycloak };
