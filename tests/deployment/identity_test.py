"""The settings and commands of docs/guides/identity-provider.md, against a mock of Keycloak."""

import json
import os
import re
import subprocess
import threading
import time
import urllib.request
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from deployment import QUEENCTL, code_blocks, http, passes_health_check
from queen_testing import SOURCE, Broker, eventually
from queen_testing.credentials import base64url, hs256_token, signing_input

GUIDE = "guides/identity-provider.md"


def openssl(*arguments, stdin=b""):
    return subprocess.check_output(["openssl", *arguments], input=stdin)


class Realm(BaseHTTPRequestHandler):
    """The two endpoints of the realm `acme`. Its server holds the signing key."""

    def do_GET(self):
        if self.server.is_down:
            return self.send_error(503)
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
        signed = signing_input({"alg": "RS256", "kid": "1"}, claims)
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
        server.is_down = False
        server.key = tmp_path / "realm.key"
        openssl("genrsa", "-out", server.key, "2048")
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        yield server
        server.shutdown()


def test_the_guide_grants_a_service_its_role_and_scope(processes, provider, tmp_path):
    text = (SOURCE / "docs" / GUIDE).read_text().replace("https://id.example.org", provider.url)
    settings = dict(re.findall(r"^\| `(JWT_\w+)` \| `(.*)` \|$", text, re.M))
    assert settings["JWT_JWKS_URL"].startswith(provider.url)
    for role in "admin", "read-write", "read-only", "write-only":
        settings["JWT_ROLE_" + role.upper().replace("-", "_")] = "queen-" + role
    node = Broker(processes, **settings)
    (commands,) = code_blocks(GUIDE, "bash")
    output = subprocess.check_output(
        ["bash", "-euo", "pipefail", "-c", commands + 'echo "$QUEEN_TOKEN"'], text=True,
        env={"REALM": f"{provider.url}/realms/acme", "CLIENT_ID": "billing",
             "CLIENT_SECRET": "secret", "QUEEN_SERVER": node.url, "HOME": str(tmp_path),
             "PATH": f"{os.path.dirname(QUEENCTL)}:{os.environ['PATH']}"})
    headers = {"Authorization": f"Bearer {output.split()[-1]}"}
    queue = node.url + "/api/v1/resources/queues/"
    assert http(queue + "orders.eu", None, headers)[0] == 200
    assert "scope_denied" in http(queue + "payroll", None, headers)[1]
    assert "scope_denied" in http(node.url + "/api/v1/kv/payroll/ada", None, headers)[1]
    # The realm's own role `admin` grants nothing.
    assert "forbidden" in http(queue + "orders.eu", None, headers, method="DELETE")[1]


def get(node, path, token=None):
    """Returns the status, the headers and the JSON body of the response."""
    connection = HTTPConnection("127.0.0.1", node.port, timeout=60)
    connection.request("GET", path, headers={"Authorization": f"Bearer {token}"} if token else {})
    response = connection.getresponse()
    return response.status, response.headers, json.load(response)


def test_a_node_without_keys_is_unready_and_rejects_no_token(processes, provider):
    endpoints = f"{provider.url}/realms/acme/protocol/openid-connect"
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"{endpoints}/token", b"grant_type=client_credentials") as issued:
        token = json.load(issued)["access_token"]
    provider.is_down = True
    node = Broker(processes, wait=False, JWT_JWKS_URL=f"{endpoints}/certs",
                  JWT_AUDIENCE="queen", JWT_ROLES_ARRAY_CLAIM="realm_access.roles")
    eventually(lambda: "JWT_JWKS_URL" in node.health().get("reason", ""), "only keys are missing")
    assert get(node, "/health", token)[0] == 503
    for path in "/api/v1/resources/queues", "/auth/me":
        status, headers, body = get(node, path, token)
        assert (status, headers["Retry-After"], body["code"]) == (503, "1", "keys_unavailable")
    provider.is_down = False
    eventually(lambda: passes_health_check(node), "the node has fetched the keys by itself")
    assert get(node, "/api/v1/resources/queues", token)[0] == 200


def test_role_lists_a_required_scope_as_text_and_challenges(processes):
    secret = "s" * 32
    node = Broker(processes, JWT_SECRET=secret, JWT_ROLES_CLAIM="sub",
                  JWT_ROLE_READ_ONLY="system:serviceaccount:a:x,system:serviceaccount:a:y",
                  JWT_ROLE_ADMIN="cn=ops,dc=example", JWT_SCOPE_CLAIM="queen_scope")

    def code(queue, **claims):
        path = f"/api/v1/resources/queues/{queue}"
        return get(node, path, hs256_token(secret, **claims))[2]["code"]

    for account in "system:serviceaccount:a:x", "system:serviceaccount:a:y", "cn=ops,dc=example":
        assert code("orders", sub=account, queen_scope='{"queues":["orders"]}') == "not_found"
        assert code("payroll", sub=account, queen_scope='{"queues":["orders"]}') == "scope_denied"
        assert code("orders", sub=account) == "forbidden"
    assert code("orders", sub="dc=example", queen_scope={}) == "forbidden"

    for path in "/api/v1/resources/queues", "/auth/me":
        assert get(node, path)[1]["WWW-Authenticate"] == 'Bearer realm="queen"'
    _, headers, _ = get(node, "/api/v1/resources/queues", hs256_token(secret, exp=1))
    assert headers["WWW-Authenticate"] == 'Bearer realm="queen", error="invalid_token"'
