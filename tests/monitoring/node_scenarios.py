"""Scenarios for the alerts about nodes and their settings; see remedies_test.py."""

from lab import require_isolation
from queen_testing import JWT_SECRET, eventually, token, write_certificate


def push(node, queue="orders", payload=1):
    return node.connect().attempt("push", {"items": [{"queue": queue, "payload": payload}]})[0]


def start_again(lab, count, stopped):
    nodes = lab.nodes(count)
    for node in nodes[-stopped:]:
        node.stop()
    yield nodes[0]
    for node in nodes[-stopped:]:
        node.start()
    lab.cluster.wait_until_healthy()
    eventually(lambda: push(nodes[-1]) == 201, "the restarted node accepts a push")


def start_the_majority(lab):
    yield from start_again(lab, 3, stopped=2)


def start_the_third_node(lab):
    yield from start_again(lab, 3, stopped=1)


def start_the_fifth_node(lab):
    yield from start_again(lab, 5, stopped=1)


def correct_the_wall_clocks(lab):
    nodes = lab.nodes(3)
    eventually(lambda: push(nodes[0]) == 201, "the cluster clock runs")
    for node in nodes:
        node.set_clock_ahead(30)
    yield nodes[0]
    for node in nodes:
        node.set_clock_ahead(0)


def use_the_system_clock(lab):
    node = lab.node(QUEEN_CLOCK="manual")
    yield node
    node.restart(clean=True, QUEEN_CLOCK="system")


def require_tokens(lab):
    require_isolation()  # so that "every address" is loopback alone
    node = lab.node(QUEEN_BIND_ADDR="0.0.0.0", QUEEN_ALLOW_ANONYMOUS="true")
    yield node
    node.restart(clean=True, QUEEN_ALLOW_ANONYMOUS="false", JWT_SECRET=JWT_SECRET)
    lab.cluster.wait_until_healthy()
    assert push(node) == 401
    node.token = token("admin")


def repair_the_backup_directory(lab):
    volume = lab.folder / "volume"
    node = lab.node(QUEEN_BACKUP_DIR=str(volume / "backups"), QUEEN_BACKUP_CRON="@hourly")
    volume.rename(lab.folder / "detached")
    volume.touch()
    node.set_clock_ahead(3 * 3600)
    eventually(lambda: "is failing" in str(node.api("needs")), "a backup fails")
    yield node
    volume.unlink()
    (lab.folder / "detached").rename(volume)
    node.set_clock_ahead(4 * 3600)
    eventually(lambda: list(volume.glob("backups/*/MANIFEST.json")), "a backup is complete")


def ship_the_archive(lab):
    archive = lab.folder / "archive"
    node = lab.node(QUEEN_ARCHIVE_DIR=str(archive), QUEEN_ARCHIVE_INTERVAL_S="1",
                    QUEEN_RAFT_DISK_HIGH_PCT="100")
    eventually(lambda: push(node) and list(archive.rglob("*.qlog")), "a file waits")
    node.set_clock_ahead(120)
    yield node

    def ship():
        bases = [manifest.parent for manifest in archive.rglob("MANIFEST.json")]
        files = [file for base in bases for file in base.rglob("*") if file.is_file()]
        for file in *files, *archive.rglob("*.qlog"):
            file.unlink()
        return node.metric("queen_archive_unprotected_seconds") == 0

    eventually(ship, "all files are shipped")


def replace_the_certificate(lab, days):
    certificate, key = write_certificate(lab.folder, days)
    yield lab.node(QUEEN_TLS_CERT=certificate, QUEEN_TLS_KEY=key)
    write_certificate(lab.folder, 90)


def replace_the_certificate_of_two_days(lab):
    yield from replace_the_certificate(lab, 2)


def replace_the_certificate_of_ten_days(lab):
    yield from replace_the_certificate(lab, 10)
