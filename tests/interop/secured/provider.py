"""An identity provider as a node sees it: a key set behind https, and tokens that openssl signs."""

import base64
import http.server
import json
import ssl
import subprocess
import threading
import time

ISSUER, AUDIENCE = "https://provider.example.org", "walrus"


def encoded(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def openssl(*words, given=b""):
    return subprocess.run(["openssl", *words], input=given, capture_output=True, check=True).stdout


class Provider:
    """Serves with the certificate of the node in `certs` until the program ends."""

    def __init__(self, certs):
        self.certs, self.key = certs, certs / "provider.key"
        openssl("genrsa", "-out", self.key, "2048")
        modulus = openssl("rsa", "-in", self.key, "-noout", "-modulus").decode().split("=")[1]
        key = {"kty": "RSA", "kid": "one", "n": encoded(bytes.fromhex(modulus)), "e": "AQAB"}
        page = json.dumps({"keys": [key]}).encode()

        class Keys(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_response_only(200)
                self.send_header("Content-Length", str(len(page)))
                self.end_headers()
                self.wfile.write(page)

        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certs / "server.pem", certs / "server.key")
        self.server = http.server.HTTPServer(("127.0.0.1", 0), Keys)
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def settings(self, groups_claim=None):
        """The section of the node's settings."""
        section = {"key-set": f"https://localhost:{self.server.server_port}/keys",
                   "ca": str(self.certs / "ca.pem"), "issuer": ISSUER, "audience": AUDIENCE}
        if groups_claim:
            section["groups-claim"] = groups_claim
        return f"oauth: {json.dumps(section)}\n"

    def token(self, user, valid_s=3600, key="one", audience=AUDIENCE, groups=None):
        expires = int(time.time()) + valid_s
        claims = {"iss": ISSUER, "aud": audience, "sub": user, "iat": expires - 3600, "exp": expires}
        if groups is not None:
            claims["groups"] = groups
        parts = ({"alg": "RS256", "kid": key}, claims)
        signed = ".".join(encoded(json.dumps(part).encode()) for part in parts)
        signature = openssl("dgst", "-sha256", "-sign", self.key, given=signed.encode())
        return f"{signed}.{encoded(signature)}"
