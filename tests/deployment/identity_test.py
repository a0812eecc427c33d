"""The settings and commands of docs/guides/identity-provider.md, against a mock of Keycloak."""

import base64
import json
import os
import re
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from containerfile import SOURCE
from deployment import QUEENCTL, code_blocks, eventually, http, is_healthy

GUIDE = "guides/identity-provider.md"


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def openssl(*arguments, stdin=b""):
    return subprocess.check_output(["openssl", *arguments], input=stdin)


class Realm(BaseHTTPRequestHandler):
    """The two endpoints of the realm `acme`. Its server holds the signing key."""

    def do_GET(self):
        modulus = openssl("rsa", "-in", self.server.key, "-noout", "-modulus").decode()
        key = {"kty": "RSA", "use": "sig", "alg": "RS256", "kid": "1", "e": "AQAB",
               "n": base64url(bytes.fromhex(modulus.removeprefix("Modulus=")))}
        self.respond("certs", {"keys": [key]})

    def do_POST(self):
        assert self.rfile.read(int(self.headers["Content-Length"])) == (
            b"grant_type=client_credentials")
        claims = {"iss": f"{self.server.url}/realms/acme", "aud": ["queen", "account"],
                  "sub": "billing", "exp": int(time.time()) + 3600,
                  "realm_access": {"roles": ["admin", "queen-read-write"]},
                  "queen": {"queues": ["orders.*"]}}
        signed = ".".join(base64url(json.dumps(part).encode())
                          for part in ({"alg": "RS256", "kid": "1"}, claims))
        signature = openssl("dgst", "-sha256", "-sign", self.server.key, stdin=signed.encode())
        self.respond("token", {"access_token": f"{signed}.{base64url(signature)}"})

    def respond(self, endpoint, document):
        body = json.dumps(document).encode()
        found = self.path == f"/realms/acme/protocol/openid-connect/{endpoint}"
        self.send_response(200 if found else 404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture
def provider(tmp_path):
    with ThreadingHTTPServer(("127.0.0.1", 0), Realm) as server:
        server.url = f"http://127.0.0.1:{server.server_port}"
        server.key = tmp_path / "realm.key"
        openssl("genrsa", "-out", server.key, "2048")
        threading.Thread(target=server.serve_forever).start()
        yield server.url
        server.shutdown()


def test_the_guide_grants_a_service_its_role_and_scope(start_node, provider, tmp_path):
    text = (SOURCE / "docs" / GUIDE).read_text().replace("https://id.example.org", provider)
    settings = dict(re.findall(r"^\| `(JWT_\w+)` \| `(.*)` \|$", text, re.M))
    assert settings["JWT_JWKS_URL"].startswith(provider)
    for role in "admin", "read-write", "read-only", "write-only":
        settings["JWT_ROLE_" + role.upper().replace("-", "_")] = "queen-" + role
    node = start_node(**settings)
    eventually(lambda: is_healthy(node), "the node is healthy")
    (commands,) = code_blocks(GUIDE, "bash")
    output = subprocess.check_output(
        ["bash", "-euo", "pipefail", "-c", commands + 'echo "$QUEEN_TOKEN"'], text=True,
        env={"REALM": f"{provider}/realms/acme", "CLIENT_ID": "billing", "CLIENT_SECRET": "secret",
             "QUEEN_SERVER": node.url, "HOME": str(tmp_path),
             "PATH": f"{os.path.dirname(QUEENCTL)}:{os.environ['PATH']}"})
    headers = {"Authorization": f"Bearer {output.split()[-1]}"}
    queue = node.url + "/api/v1/resources/queues/"
    assert http(queue + "orders.eu", None, headers)[0] == 200
    assert "scope_denied" in http(queue + "payroll", None, headers)[1]
    # The realm's own role `admin` grants nothing.
    assert "forbidden" in http(queue + "orders.eu", None, headers, method="DELETE")[1]
