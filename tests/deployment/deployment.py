"""Helpers of the deployment tests."""

import base64
import hmac
import json
import os
import re
import socket
import subprocess
import time
import urllib.error
import urllib.request

import yaml
from containerfile import SOURCE

QUEEND, QUEENCTL = os.environ["QUEEND"], os.environ["QUEENCTL"]
PACKAGING = SOURCE / "config/packaging"


def eventually(condition, description):
    deadline = time.monotonic() + 90
    while not (value := condition()):
        assert time.monotonic() < deadline, f"timed out until {description}"
        time.sleep(0.1)
    return value


def http(url, body=None, headers=None, tls=None, method=None):
    """Returns the status and the text of the response; status 0 if there is none."""
    data = None if body is None else json.dumps(body).encode()
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                         urllib.request.HTTPSHandler(context=tls))
    request = urllib.request.Request(url, data, headers or {}, method=method)
    try:
        with opener.open(request, timeout=60) as reply:
            return reply.status, reply.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError as error:
        return 0, str(error)


def code_blocks(page, language):
    text = (SOURCE / "docs" / page).read_text()
    return re.findall(rf"^```{language}\n(.*?)^```", text, re.S | re.M)


def kubernetes_objects(name="queen.yaml"):
    return list(yaml.safe_load_all((PACKAGING / "kubernetes" / name).read_text()))


def hs256_token(secret, **claims):
    def encode(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    signed = encode(b'{"alg":"HS256"}') + b"." + encode(json.dumps(claims).encode())
    return (signed + b"." + encode(hmac.digest(secret.encode(), signed, "sha256"))).decode()


def compose_project(name):
    """Loads a compose file once Compose has validated it against its schema."""
    path = PACKAGING / "compose" / name
    subprocess.run(["docker-compose", "-f", path, "config", "--quiet"], check=True)
    return yaml.safe_load(path.read_text())


def is_healthy(node):
    return subprocess.run([QUEEND, "--health"], env=node.environment).returncode == 0


def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


def write_certificate(directory, days):
    """A self-signed certificate, which is also its own authority."""
    subprocess.run(
        f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days {days} "
        "-subj /CN=queen -addext subjectAltName=IP:127.0.0.1 -keyout tls.key -out tls.crt".split(),
        cwd=directory, check=True, capture_output=True)
    return str(directory / "tls.crt"), str(directory / "tls.key")
