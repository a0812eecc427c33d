"""The release in $ARTIFACTS. Its tarball runs on this machine, or in each of $BARE_ROOTS."""

import json
import os
import re
import shlex
import shutil
import ssl
import subprocess
import sys
from pathlib import Path

import pytest
from queen_testing import SOURCE, Broker, Processes, eventually, free_port

ARTIFACTS = Path(os.environ["ARTIFACTS"])
PATTERNS = "queen_*.deb", "queen-*-linux-*.tar.gz", "queen-sdk-*.tgz", "queen_sdk-*.whl"
(DEB,), (TARBALL,), (NPM,), (WHEEL,) = map(ARTIFACTS.glob, PATTERNS)
# Even a minimal Debian has time zones, so they are hidden.
ENTER = """root=$1 shared=$2; shift 2
mount -t proc proc "$root/proc"
mount -t tmpfs tmpfs "$root/tmp"
[ ! -d "$root/usr/share/zoneinfo" ] || mount -t tmpfs tmpfs "$root/usr/share/zoneinfo"
mkdir -p "$root$shared"
mount --bind "$shared" "$root$shared"
exec chroot "$root" "$@" """


def run(*command, **options):
    return subprocess.check_output(command, text=True, **options)


@pytest.fixture(scope="module")
def processes():
    with Processes() as started:
        yield started


@pytest.fixture(scope="module")
def unpacked(processes):
    folder = processes.folder / "moved elsewhere"
    folder.mkdir()
    run("tar", "-xf", TARBALL, "--strip-components=1", "-C", folder)
    return folder


@pytest.fixture(scope="module", params=os.environ.get("BARE_ROOTS", "/").split(":"))
def root(request, processes, unpacked):
    """Points $QUEEND and $QUEENCTL at the tarball's programs in this root."""
    enter = ["unshare", "--mount", "sh", "-ec", ENTER, "sh", request.param, str(processes.folder)]
    with pytest.MonkeyPatch.context() as patch:
        for name in "queend", "queenctl":
            entry, program = processes.folder / name, f"{unpacked}/bin/{name}"
            entry.unlink(missing_ok=True)
            if request.param == "/":
                entry.symlink_to(program)
            else:
                entry.write_text(f'#!/bin/sh\nexec {shlex.join([*enter, program])} "$@"\n')
                entry.chmod(0o755)
            patch.setenv(name.upper(), str(entry))
        yield Path(request.param)


@pytest.fixture(scope="module")
def broker(root, processes):
    return Broker(processes)


@pytest.fixture(scope="module")
def readme_worker(processes):
    """In a project that has installed the npm tarball."""
    project = processes.folder / "project"
    project.mkdir()
    (project / "package.json").write_text("{}")
    code = re.search(r"```ts\n(.*?)```", (SOURCE / "README.md").read_text(), re.S)[1]
    (project / "worker.mts").write_text(code)
    run("npm", "install", "--prefer-offline", "--no-audit", NPM, cwd=project)
    return project / "worker.mts"


def test_every_artifact_has_a_checksum_and_the_same_version():
    server_npm, server_wheel = sorted(ARTIFACTS.glob("queen?server-*"))
    names = [path.name for path in (DEB, TARBALL, NPM, WHEEL, server_npm, server_wheel)]
    checked = run("sha256sum", "--check", "SHA256SUMS", cwd=ARTIFACTS).splitlines()
    assert sorted(checked) == sorted(f"{name}: OK" for name in names)
    assert len({re.search(r"\d+\.\d+\.\d+", name)[0] for name in names}) == 1


def test_the_tarball_has_licenses_and_authorities_and_no_link_to_the_outside(unpacked):
    packages = re.findall(r"^(\S+):", (unpacked / "licenses/SOURCES").read_text(), re.M)
    assert {"libssl3", "libstdc++6", "libjemalloc-dev", "tzdata"} < set(packages)
    assert all((unpacked / "licenses" / name).stat().st_size for name in packages)
    authorities = ssl.create_default_context(cafile=unpacked / "share/ca-certificates.crt")
    assert len(authorities.get_ca_certs()) > 100
    assert all(path.resolve(strict=True).is_relative_to(unpacked) for path in unpacked.rglob("*"))


def test_no_file_needs_a_glibc_newer_than_2_34(unpacked):
    files = [path for path in unpacked.rglob("*") if path.is_file()]
    programs = [path for path in files if path.read_bytes().startswith(b"\x7fELF")]
    assert max(map(int, re.findall(r"GLIBC_2\.(\d+)", run("objdump", "-p", *programs)))) == 34


def test_the_debian_package_searches_only_its_own_folder_for_the_runtime(tmp_path):
    run("dpkg-deb", "-x", DEB, tmp_path)
    for program in "queend", "queenctl":
        headers = run("objdump", "-p", tmp_path / "usr/bin" / program)
        assert re.findall(r"R(?:UN)?PATH +(.*)", headers) == ["$ORIGIN/../lib/queen"]
    assert (tmp_path / "usr/lib/queen/libstdc++.so.6").is_file()


def test_exceptions_work_with_the_bundled_runtime(unpacked, tmp_path):
    environment = {"HOME": str(tmp_path), "LD_LIBRARY_PATH": f"{unpacked}/lib/openssl"}
    command = unpacked / "libexec/queenctl/queenctl", "--no-such-flag"
    result = subprocess.run(command, env=environment, capture_output=True, text=True)
    assert result.returncode == 1 and "no-such-flag" in result.stderr.splitlines()[0]


def test_the_manual_works_offline_in_a_browser(unpacked, tmp_path):
    tools = json.loads((SOURCE / "tests/console/package.json").read_text())["devDependencies"]
    (tmp_path / "package.json").write_text("{}")
    driver = f"playwright-core@{tools['playwright-core']}"
    run("npm", "install", "--prefer-offline", "--no-audit", driver, cwd=tmp_path)
    script = shutil.copy(Path(__file__).with_name("browse-site.mjs"), tmp_path)
    run("node", script, unpacked / "share/doc/queen/html")


def test_the_manual_has_the_calls_that_the_sdks_reach_through_builders(unpacked):
    reference = unpacked / "share/doc/queen/html/reference"
    assert "QueueBuilder.push" in (reference / "python.html").read_text()
    assert 'id="queuebuilder"' in (reference / "typescript/index.html").read_text()


def test_the_broker_takes_only_glibc_and_openssl_from_the_system(broker, unpacked):
    process = Path(f"/proc/{broker.process.pid}")
    mapped = re.findall(r" (/.*)/lib([^/]+)\.so", (process / "maps").read_text())
    outside = {name for folder, name in mapped if str(unpacked) not in folder}
    assert {"c"} <= outside <= {"c", "dl", "m", "pthread", "ssl", "crypto"}
    authorities = re.search("SSL_CERT_FILE=/([^\0]+)", (process / "environ").read_text())[1]
    assert (process / "root" / authorities).stat().st_size


def test_the_worker_of_the_readme_commits_its_step(broker, processes, readme_worker):
    worker = processes.start("node", readme_worker, QUEEN_URL=broker.url)
    assert eventually(lambda: worker.poll() or broker.value("meters", "meter-7")) == {"kwh": 600}
    assert broker.payloads("alerts", "meter-7") == [{"kind": "high"}]
    assert broker.api("timers/alerts", mode="count")["count"] == 1
    worker.close()


def test_the_program_of_the_tracing_guide_prints_one_trace(broker, processes, tmp_path):
    guide = (SOURCE / "docs/guides/tracing.md").read_text()
    (tmp_path / "traced.mjs").write_text(re.search(r"```ts\n(.*?)```", guide, re.S)[1])
    (tmp_path / "package.json").write_text("{}")
    tools = json.loads((SOURCE / "net/sdk/typescript/package.json").read_text())["devDependencies"]
    imported = re.findall(r"from '(@opentelemetry/.+)'", guide)
    packages = [f"{name}@{tools[name]}" for name in imported]
    run("npm", "install", "--prefer-offline", "--no-audit", NPM, *packages, cwd=tmp_path)
    program = processes.start("node", tmp_path / "traced.mjs", QUEEN_URL=broker.url)
    eventually(lambda: "process orders" in program.output.read_text())
    program.close()
    (trace,) = set(re.findall(r"traceId: '(\w+)'", program.output.read_text()))
    assert trace in broker.pop("receipts")[0]["headers"]["traceparent"]


def test_the_wheel_pushes_a_message(broker):
    code = f"import queen_sdk; queen_sdk.Queen('{broker.url}').queue('w').partition('p').push([1])"
    run(sys.executable, "-c", code, env={"PYTHONPATH": WHEEL})
    assert broker.payloads("w", "p") == [1]


def test_a_recurring_timer_finds_its_time_zone(broker):
    timer = {"op": "schedule", "queue": "daily", "timerKey": "k", "payload": 1}
    timer |= {"cron": "0 9 * * *", "timeZone": "Asia/Kolkata"}
    assert "T03:30:00" in str(broker.api("timers", {"operations": [timer]}))


def test_tls_tokens_and_encryption_work(root, processes):
    node = Broker(processes, secure=True, QUEEN_ENCRYPTION_KEY="ab" * 32)
    node.configure("secrets", encryptionEnabled=True)
    node.push("secrets", ["hidden"])
    pop = "pop", "secrets", "--token", node.token
    assert "certificate" in processes.queenctl(node, *pop).stderr
    assert "hidden" in processes.queenctl(node, *pop, SSL_CERT_FILE=node.certificate).stdout
    node.stop()


def test_queenctl_runs_the_queend_of_the_tarball(broker, processes):
    settings = processes.folder / "queen.env"
    settings.write_text("QUEEN_CORES=many\n")
    result = processes.queenctl(broker, "server", "check", "--settings", settings)
    assert result.returncode and "QUEEN_CORES" in result.stdout + result.stderr


def test_queenctl_loads_the_libpq_of_the_system_or_names_it(root, broker, processes):
    file = processes.folder / "database.url"
    file.write_text(f"postgresql://test@127.0.0.1:{free_port()}/test")
    result = processes.queenctl(broker, "outbox", "rejected", "list", "--database-file", file)
    has_libpq = any(root.glob("usr/lib/*/libpq.so.5"))
    assert ("Connection refused" if has_libpq else "libpq") in result.stderr
