"""Nodes and nginx on loopback."""

import os
import ssl
import subprocess
from pathlib import Path

import pytest
from containers import Host
from deployment import QUEEND, code_blocks, eventually, free_port, http

TOOLS = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "queen-tools"


@pytest.fixture
def spawn():
    processes = []

    def start(*command, **options):
        processes.append(subprocess.Popen(command, **options))
        return processes[-1]

    yield start
    for process in processes:
        process.terminate()
    for process in processes:
        process.wait(60)


@pytest.fixture
def host(tmp_path):
    if not os.environ.get("QUEEN_TEST_IN_NAMESPACES"):
        pytest.skip("run it through in-namespaces")
    os.umask(0o022)
    created = Host(tmp_path)
    yield created
    created.close()


@pytest.fixture
def start_node(spawn, tmp_path):
    def start(name="data", **settings):
        environment = {"PORT": "0", "QUEEN_BIND_ADDR": "127.0.0.1", "LOG_LEVEL": "Error",
                       "QUEEN_RAFT_DIR": str(tmp_path / name), **settings}
        node = spawn(QUEEND, env=environment, stdout=subprocess.PIPE, text=True)
        node.port = int(environment["PORT"]) or int(node.stdout.readline().removeprefix("PORT="))
        node.environment = environment | {"PORT": str(node.port)}
        node.url = f"http://127.0.0.1:{node.port}"
        return node

    return start


@pytest.fixture
def start_nginx(spawn, tmp_path):
    """Runs the guide's configuration with tls.crt of `tmp_path`; returns its URL and a context."""

    def start(node_ports):
        port = free_port()
        site = code_blocks("reverse-proxy.md", "nginx")[0]
        changes = {f"{name}:6632": f"127.0.0.1:{node}" for name, node in zip("abc", node_ports)}
        changes |= {"/etc/nginx/queen": f"{tmp_path}/tls", "listen 443": f"listen 127.0.0.1:{port}"}
        for old, new in changes.items():
            assert old in site
            site = site.replace(old, new)
        paths = "".join(f"{kind}_temp_path {tmp_path}/{kind};"
                        for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (tmp_path / "nginx.conf").write_text(
            f"daemon off; master_process off; pid {tmp_path}/pid; events {{}} "
            f"http {{ access_log off; {paths} {site} }}")
        spawn(TOOLS / "usr/sbin/nginx", "-e", "stderr", "-c", tmp_path / "nginx.conf")
        url = f"https://127.0.0.1:{port}"
        tls = ssl.create_default_context(cafile=tmp_path / "tls.crt")
        eventually(lambda: http(url + "/health", tls=tls)[0] == 200, "nginx serves")
        return url, tls

    return start
