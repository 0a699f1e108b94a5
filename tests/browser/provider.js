// A small OpenID Connect provider. Like a strict Keycloak, it demands PKCE, and ends a session if one
// of its refresh tokens is used twice. tests/interop/sso has the same proofs with the real one.
"use strict";

const crypto = require("node:crypto");
const { once } = require("node:events");
const fs = require("node:fs");
const https = require("node:https");
const { text } = require("node:stream/consumers");
const { URLSearchParams } = require("node:url");
const { isMainThread, parentPort, Worker, workerData } = require("node:worker_threads");

const random = () => crypto.randomBytes(16).toString("hex");
const encoded = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");

class Provider {
  /** The groups of each user. One who is missing is disabled. */
  users = {};
  lifeSeconds = 300;
  isDown = false;
  isOpaque = false;
  /** Every token that it has issued. */
  issued = [];
  #keys = crypto.generateKeyPairSync("ed25519");
  /** Logins by their code, device code or refresh token. */
  #logins = new Map();

  respond(path, fields) {
    const json = (body, status = 200) => ({ status, type: "application/json", body: JSON.stringify(body) });
    if (this.isDown) {
      return json({}, 503);
    }
    switch (path) {
      case "/.well-known/openid-configuration": {
        const names = ["authorization", "token", "device_authorization", "revocation"];
        return json({ issuer: this.issuer, ...Object.fromEntries(names.map((name) => [`${name}_endpoint`, `${this.issuer}/${name}`])) });
      }
      case "/keys":
        return json({ keys: [this.#keys.publicKey.export({ format: "jwk" })] });
      case "/authorization":
        return form({ code: this.#begin(fields) });
      case "/device_authorization": {
        const code = this.#begin(fields);
        return json({ device_code: code, user_code: code, verification_uri: `${this.issuer}/device`, expires_in: 60, interval: 1 });
      }
      case "/device":
        return form({});
      case "/submit":
        return this.#submit(fields);
      case "/revocation":
        this.#logins.get(fields.token).hasEnded = true;
        return json({});
      case "/token": {
        const result = this.#token(fields);
        return json(result, result.error ? 400 : 200);
      }
      default:
        return json({}, 404);
    }
  }

  #begin(fields) {
    const code = random();
    this.#logins.set(code, { asked: fields, next: code });
    return code;
  }

  #submit({ code, user }) {
    const login = this.#logins.get(code);
    login.user = user;
    const { redirect_uri: back, state } = login.asked;
    if (!back) {
      return { status: 200, type: "text/plain", body: "done" };
    }
    const result = this.users[user] ? { code } : { error: "access_denied" };
    return { status: 302, location: `${back}?${new URLSearchParams({ ...result, state })}` };
  }

  #token(fields) {
    const presented = fields.code ?? fields.device_code ?? fields.refresh_token;
    const login = this.#logins.get(presented);
    if (login && !login.user) {
      return { error: "authorization_pending" };
    }
    const challenge = crypto.createHash("sha256").update(fields.code_verifier ?? "").digest("base64url");
    const isProved = fields.refresh_token || (challenge === login?.asked.code_challenge && fields.redirect_uri === login.asked.redirect_uri);
    if (!login || !isProved) {
      return { error: "invalid_grant" };
    }
    login.hasEnded ||= presented !== login.next || !this.users[login.user];
    if (login.hasEnded) {
      return { error: "invalid_grant", error_description: "the session is over" };
    }
    login.next = random();
    this.#logins.set(login.next, login);
    const access = this.isOpaque ? random() : this.#sign(login.user);
    this.issued.push(access, login.next);
    return { access_token: access, token_type: "Bearer", expires_in: this.lifeSeconds, refresh_token: login.next };
  }

  #sign(user) {
    const exp = Date.now() / 1000 + this.lifeSeconds;
    const claims = { iss: this.issuer, aud: "walrus", sub: `id-of-${user}`, preferred_username: user, groups: this.users[user], exp };
    const signed = `${encoded({ alg: "EdDSA" })}.${encoded(claims)}`;
    return `${signed}.${crypto.sign(null, Buffer.from(signed), this.#keys.privateKey).toString("base64url")}`;
  }
}

function form({ code = "" }) {
  const body = `<form action="/submit"><label>Code <input name="code" value="${code}"></label>
    <label>Name <input name="user"></label><button>Sign in</button></form>`;
  return { status: 200, type: "text/html", body };
}

async function serve(certificates) {
  const provider = new Provider();
  const tls = { cert: fs.readFileSync(`${certificates}/server.pem`), key: fs.readFileSync(`${certificates}/server.key`) };
  const server = https.createServer(tls, async (request, response) => {
    const url = new URL(request.url, provider.issuer);
    const fields = Object.fromEntries(request.method === "POST" ? new URLSearchParams(await text(request)) : url.searchParams);
    const { status, type, location, body } = provider.respond(url.pathname, fields);
    response.writeHead(status, location ? { location } : { "content-type": type }).end(body);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  // Another host name than the console's makes the return a request from another site.
  provider.issuer = `https://localhost:${server.address().port}`;
  parentPort.on("message", (changes) => parentPort.postMessage({ ...Object.assign(provider, changes) }));
}

/**
 * Starts the provider on a thread of its own, because tests block theirs while a program runs.
 * `set` changes its public fields, and returns them all.
 */
async function startProvider(certificates) {
  const worker = new Worker(module.filename, { workerData: certificates });
  const set = async (changes) => {
    worker.postMessage(changes);
    return (await once(worker, "message"))[0];
  };
  const { issuer } = await set({});
  const oauth = {
    issuer, "key-set": `${issuer}/keys`, ca: `${certificates}/ca.pem`, audience: "walrus", "client-id": "walrus",
    "groups-claim": "groups", "clock-skew-ms": 0,
  };
  return { oauth, set, stop: () => worker.terminate() };
}

if (!isMainThread) {
  serve(workerData);
}

module.exports = { startProvider };
