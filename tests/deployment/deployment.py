"""Helpers of the deployment tests."""

import json
import os
import re
import subprocess
import urllib.error
import urllib.request

import yaml
from containerfile import SOURCE

QUEEND, QUEENCTL = os.environ["QUEEND"], os.environ["QUEENCTL"]
PACKAGING = SOURCE / "config/packaging"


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


def compose_project(name):
    """Loads a compose file once Compose has validated it against its schema."""
    path = PACKAGING / "compose" / name
    subprocess.run(["docker-compose", "-f", path, "config", "--quiet"], check=True)
    return yaml.safe_load(path.read_text())


def passes_health_check(node):
    return subprocess.run([QUEEND, "--health"], env=node.settings).returncode == 0
