"""Several copies of a relay, while a database is slow or has been replaced."""

import socket

from queen_testing import DEADLINE_S, eventually


def lock_of(outbox):
    return outbox.broker.kv("get", "queen-locks", f"outbox/{outbox.name}#0")


def test_the_lock_is_extended_while_a_statement_waits(outbox, database):
    # The renewal is due after 10 seconds, so a busy machine may delay it by 20.
    outbox.start("--lock-ttl=30s").wait_for_log("publishing")
    with database.connect() as migration:
        migration.execute("LOCK queen.outbox")
        eventually(lambda: database.execute("SELECT 1 FROM pg_locks WHERE NOT granted"))
        expiry = lock_of(outbox)["expiresAt"]
        eventually(lambda: lock_of(outbox)["expiresAt"] > expiry)


def test_the_lock_expires_if_a_statement_hangs(outbox, database):
    outbox.start("--lock-ttl=1s").wait_for_log("publishing")
    with database.connect() as migration:
        migration.execute("LOCK queen.outbox")
        eventually(lambda: database.execute("SELECT 1 FROM pg_locks WHERE NOT granted"))
        eventually(lambda: not lock_of(outbox)["found"])
    outbox.push([1])
    assert outbox.drained() == [1]


def test_a_copy_does_not_take_the_lock_until_it_has_connected(outbox, database):
    first = outbox.start("--lock-ttl=1h")
    first.wait_for_log("publishing")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(DEADLINE_S)
        url = database.url.replace(f":{database.port}/", f":{silent.getsockname()[1]}/")
        first.database_file.write_text(url + "?connect_timeout=3600")
        database.execute(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
            "WHERE usename = 'app' AND datname = %s",
            database.name,
        )
        with silent.accept()[0]:
            assert not lock_of(outbox)["found"]
            outbox.push([1])
            outbox.start()
            assert outbox.drained() == [1]


def test_a_waiting_copy_reports_only_rows_that_the_active_relay_does_not_see(outbox, postgres):
    former, promoted = outbox.database, postgres.create_database()
    promoted.execute("UPDATE queen.meta SET id = %s", former.value("SELECT id FROM queen.meta"))
    promoted.execute(
        "INSERT INTO queen.outbox (queue, payload, created_at) "
        "VALUES (%s, '1', now() - '1h'::interval)",
        outbox.name,
    )
    active = outbox.start("--poll=1h", "--lock-ttl=1h")
    outbox.status()
    outbox.push(["seen"])
    same = outbox.start()
    same.wait_for_log("waiting")
    other = outbox.start(url=promoted.url)
    other.wait_for_log("does not see")
    result = outbox.queenctl("outbox", "status", outbox.name)
    assert result.returncode == 1 and f"{promoted.name} that the active relay" in result.stderr
    assert eventually(lambda: outbox.status().get("unseenRows"))["database"].endswith(promoted.name)
    assert outbox.status()["oldestAgeSeconds"] >= 3600
    assert "does not see" not in same.log()
    same.stop()
    active.stop()
    other.drain(promoted)
    assert outbox.published() == [1]
