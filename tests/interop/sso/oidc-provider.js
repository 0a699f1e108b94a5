// oidc-provider from npm, in this process. It logs in whomever the header X-User names.
"use strict";

const { generateKeyPairSync } = require("node:crypto");
const { once } = require("node:events");
const fs = require("node:fs");
const https = require("node:https");
const { request } = require("playwright-core");
const { CERTIFICATE, KEY, freePort, writeFile } = require("./programs.js");

const RESOURCE = "urn:walrus";
const CONSOLE_SECRET = "the secret of the console";

/** `claimsOf` gives the further claims of a user. The user `opaque` gets an opaque access token. */
async function startProvider(claimsOf, tokenSeconds = 3600) {
  const { default: Provider } = await import(require.resolve("oidc-provider"));
  const [port, consolePort] = [await freePort(), await freePort()];
  const issuer = `https://localhost:${port}`;
  const grant_types = ["authorization_code", "refresh_token"];
  const provider = new Provider(issuer, {
    // Its store in memory keeps too few entries for 200 visitors.
    adapter: storeOf,
    clients: [
      { client_id: "walrus", application_type: "native", token_endpoint_auth_method: "none", grant_types, redirect_uris: ["http://127.0.0.1/callback"] },
      { client_id: "console", client_secret: CONSOLE_SECRET, grant_types, redirect_uris: [`https://127.0.0.1:${consolePort}/login/callback`] },
    ],
    jwks: { keys: [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" })] },
    ttl: { AccessToken: tokenSeconds, Grant: 3600, IdToken: 3600, Interaction: 600, RefreshToken: 3600, Session: 3600 },
    findAccount: (_, accountId) => ({ accountId, claims: () => ({ sub: accountId }) }),
    extraTokenClaims: (_, token) => claimsOf(token.accountId),
    issueRefreshToken: () => true,
    features: {
      devInteractions: { enabled: false },
      revocation: { enabled: true },
      resourceIndicators: {
        defaultResource: () => RESOURCE,
        useGrantedResource: () => true,
        getResourceServerInfo: ({ oidc }) => ({ scope: "", audience: "walrus", accessTokenFormat: oidc.account?.accountId === "opaque" ? "opaque" : "jwt" }),
      },
    },
  });

  async function interact(incoming, response) {
    const accountId = incoming.headers["x-user"];
    const { params } = await provider.interactionDetails(incoming, response);
    const grant = new provider.Grant({ accountId, clientId: params.client_id });
    grant.addOIDCScope("openid");
    await provider.interactionFinished(incoming, response, { login: { accountId }, consent: { grantId: await grant.save() } });
  }
  const serve = provider.callback();
  const tls = { cert: fs.readFileSync(CERTIFICATE), key: fs.readFileSync(KEY) };
  const server = https.createServer(tls, (incoming, response) => (incoming.url.startsWith("/interaction/") ? interact : serve)(incoming, response));
  await once(server.listen(port, "127.0.0.1").unref(), "listening");
  return { issuer, consolePort, keySet: `${issuer}/jwks` };
}

function storeOf() {
  const entries = new Map();
  const all = () => [...entries.values()];
  return {
    upsert: async (id, entry) => entries.set(id, entry),
    find: async (id) => entries.get(id),
    findByUid: async (uid) => all().find((entry) => entry.uid === uid),
    consume: async (id) => Object.assign(entries.get(id), { consumed: true }),
    destroy: async (id) => entries.delete(id),
    revokeByGrantId: async (grantId) => entries.forEach((entry, id) => entry.grantId === grantId && entries.delete(id)),
  };
}

/** Follows the redirects of a login as a browser would. Returns the last page and the cookies. */
async function follow(url, user) {
  const http = await request.newContext({ ignoreHTTPSErrors: true, extraHTTPHeaders: { "X-User": user } });
  const response = await http.get(url);
  const result = { status: response.status(), text: await response.text(), cookies: (await http.storageState()).cookies };
  await http.dispose();
  return result;
}

/** Returns the running `walrusctl login`, whose browser has come back. */
async function logIn(person, user) {
  const login = person.ctl("login");
  await follow((await login.prints(/^(https:.*)\n/m))[1], user);
  return login;
}

/** This provider demands a secret from web applications, so the console has a client of its own. */
function startConsole(stage, endpoint) {
  const client = ["--web-client-id", "console", "--web-client-secret-file", writeFile("secret", CONSOLE_SECRET)];
  const flags = ["--web-certificate", CERTIFICATE, "--web-key", KEY, ...client];
  return stage.startConsole({ port: stage.provider.consolePort, endpoint, flags });
}

module.exports = { follow, logIn, startConsole, startProvider };
