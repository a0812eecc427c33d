"""Containers and nginx on loopback."""

import os
import ssl

import pytest
from containers import Host
from deployment import code_blocks, http
from queen_testing import eventually, free_port
from queen_testing.processes import TOOLS


@pytest.fixture
def host(tmp_path):
    if not os.environ.get("QUEEN_TEST_IN_NAMESPACES"):
        pytest.skip("run it through in-namespaces")
    os.umask(0o022)
    created = Host(tmp_path)
    yield created
    created.close()


@pytest.fixture
def start_nginx(processes, tmp_path):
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
        processes.start(TOOLS / "usr/sbin/nginx", "-e", "stderr", "-c", tmp_path / "nginx.conf")
        url = f"https://127.0.0.1:{port}"
        tls = ssl.create_default_context(cafile=tmp_path / "tls.crt")
        eventually(lambda: http(url + "/health", tls=tls)[0] == 200, "nginx serves")
        return url, tls

    return start
