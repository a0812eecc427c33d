"""PostgreSQL and PgBouncer servers on loopback, run from the packages' unpacked programs."""

from __future__ import annotations

import contextlib
import os
import pwd
import secrets
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import psycopg

from .processes import SOURCE, TOOLS, free_port, has_room_in_memory
from .waiting import DEADLINE_S, eventually

SCHEMA = (SOURCE / "net/ctl/outbox/schema.sql").read_text()
SCHEMA_0_9 = (SOURCE / "tests/postgres/9f6035b/schema.sql").read_text()
PASSWORD = secrets.token_hex(12)
# What an application, its relay and its inbox need together.
GRANTS = """
    GRANT USAGE ON SCHEMA queen TO app;
    GRANT SELECT ON queen.meta TO app;
    GRANT SELECT, INSERT, DELETE ON queen.outbox, queen.outbox_rejected TO app;
    GRANT SELECT, INSERT, UPDATE, DELETE ON queen.inbox TO app;
"""


@dataclass(frozen=True)
class Database:
    """The address of a database, for the superuser `postgres` or the unprivileged role `app`."""

    port: int
    name: str = "postgres"
    user: str = "postgres"
    # Where `execute` keeps the superuser's connections, by URL. With None, it keeps none.
    idle_connections: dict[str, psycopg.Connection[Any]] | None = field(
        default=None, compare=False, repr=False
    )

    @property
    def url(self) -> str:
        return f"postgresql://{self.user}:{PASSWORD}@127.0.0.1:{self.port}/{self.name}"

    def as_app(self) -> Database:
        return replace(self, user="app")

    def through(self, server: Postgres | PgBouncer) -> Database:
        return replace(self, port=server.port)

    def connect(self, autocommit: bool = False) -> psycopg.Connection[Any]:
        # Prepared statements do not survive PgBouncer's transaction mode.
        return psycopg.connect(self.url, autocommit=autocommit, prepare_threshold=None)

    def execute(self, sql: str, *parameters: object) -> list[Any]:
        """Commits `sql` on a connection without session state, and returns its rows."""
        with self.borrow_connection() as connection:
            cursor = connection.execute(sql, parameters or None)
            return cursor.fetchall() if cursor.description else []

    def value(self, sql: str, *parameters: object) -> Any:
        return self.execute(sql, *parameters)[0][0]

    @contextlib.contextmanager
    def borrow_connection(self) -> Iterator[psycopg.Connection[Any]]:
        """An autocommit connection, which may have been used before."""
        # Tests count and terminate the sessions of `app`, and change the defaults of that role.
        idle = self.idle_connections if self.user == "postgres" else None
        connection = idle.pop(self.url, None) if idle else None
        if connection:
            try:
                connection.execute("DISCARD ALL")
            except psycopg.OperationalError:  # The server has restarted.
                connection.close()
                connection = None
        connection = connection or self.connect(autocommit=True)
        with contextlib.ExitStack() as closing:
            closing.enter_context(connection)
            yield connection
            is_idle = connection.info.transaction_status == psycopg.pq.TransactionStatus.IDLE
            if idle is not None and is_idle and idle.setdefault(self.url, connection) is connection:
                closing.pop_all()


class Installation:
    """A temporary copy of the programs, with the data and the processes of its servers.

    The servers refuse to run as root, and `nobody` may be unable to read root's home directory.
    A database has hundreds of files, so `in_memory` puts them in /dev/shm if that has room.
    """

    def __init__(self, in_memory: bool = True) -> None:
        source = TOOLS / "postgres/usr"
        assert source.exists(), "PostgreSQL is missing; run config/scripts/install-packages tests"
        in_memory = in_memory and has_room_in_memory()
        in_memory = in_memory and not os.statvfs("/dev/shm").f_flag & os.ST_NOEXEC
        parent = "/dev/shm" if in_memory else "/tmp"
        self.folder = Path(tempfile.mkdtemp(prefix="queen-postgres-", dir=parent))
        unused = shutil.ignore_patterns("bitcode", "locale", "doc", "man")
        shutil.copytree(source, self.folder / "usr", symlinks=True, ignore=unused)
        self._started: list[subprocess.Popen[bytes]] = []
        self._user: dict[str, Any] = {}
        if os.geteuid() == 0:
            nobody = pwd.getpwnam("nobody")
            self._user = {"user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}
            os.chown(self.folder, nobody.pw_uid, nobody.pw_gid)

    def __enter__(self) -> Installation:
        return self

    def __exit__(self, *_: object) -> None:
        for process in self._started:
            # A shell's background job ignores SIGQUIT, and PgBouncer installs no handler for it.
            is_pooler = "bin/pgbouncer" in str(process.args)
            process.send_signal(signal.SIGKILL if is_pooler else signal.SIGQUIT)
            process.wait(DEADLINE_S)
        shutil.rmtree(self.folder)

    def write(self, name: str, text: str) -> Path:
        path = self.folder / name
        path.write_text(text)
        path.chmod(0o644)
        return path

    def run(self, program: str, *arguments: str | Path) -> None:
        assert self._start(program, *arguments).wait(DEADLINE_S) == 0, self._log_tail()

    def serve(self, port: int, program: str, *arguments: str | Path) -> subprocess.Popen[bytes]:
        """Starts a server, and waits until it accepts connections."""
        process = self._start(program, *arguments)

        def accepts_connections() -> bool:
            assert process.poll() is None, self._log_tail()
            return psycopg.pq.PGconn.ping(Database(port).url.encode()) == psycopg.pq.Ping.OK

        eventually(accepts_connections)
        return process

    def _start(self, program: str, *arguments: str | Path) -> subprocess.Popen[bytes]:
        with open(self.folder / "log", "ab") as log:
            process = subprocess.Popen(
                [max(self.folder.glob(f"usr/**/*bin/{program}")), *arguments],
                cwd=self.folder,
                env={"PGPASSWORD": PASSWORD},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                **self._user,
            )
        self._started.append(process)
        return process

    def _log_tail(self) -> str:
        return (self.folder / "log").read_text(errors="replace")[-4000:]


class Postgres:
    """A running server. With `primary`, it is a streaming standby of that server."""

    def __init__(
        self, installation: Installation, primary: Postgres | None = None, **settings: str
    ) -> None:
        self.installation = installation
        self.port = free_port()
        self.admin = Database(self.port)
        self.data = installation.folder / f"data{self.port}"
        self.settings = {
            "port": str(self.port),
            "listen_addresses": "127.0.0.1",
            "unix_socket_directories": "",
            "shared_buffers": "32MB",
            "fsync": "off",  # A process crash loses nothing without it.
            "jit": "off",  # LLVM may not be installed.
            **settings,
        }
        if primary:
            source = ["-h", "127.0.0.1", "-p", str(primary.port), "-U", "postgres"]
            installation.run("pg_basebackup", *source, "-NR", "-c", "fast", "-D", self.data)
        else:
            password = installation.write("password", PASSWORD)
            options = ["-U", "postgres", "-A", "md5", "-E", "UTF8", "--no-locale", "--no-sync"]
            installation.run("initdb", *options, "--pwfile", password, self.data)
        self.start()
        if not primary:
            self.admin.execute(f"CREATE ROLE app LOGIN PASSWORD '{PASSWORD}'")

    def start(self) -> None:
        options = [f"--{name}={value}" for name, value in self.settings.items()]
        self.process = self.installation.serve(self.port, "postgres", "-D", self.data, *options)

    def stop(self) -> None:
        self.process.send_signal(signal.SIGINT)
        self.process.wait(DEADLINE_S)

    def crash(self) -> None:
        """Ends all server processes without a checkpoint, so the next start replays the WAL."""
        self.process.send_signal(signal.SIGQUIT)
        self.process.wait(DEADLINE_S)

    def cpu_seconds(self) -> float:
        """Of the server and all of its child processes, running or ended."""
        pids = self.admin.execute("SELECT pid FROM pg_stat_activity")
        ticks = 0
        for (pid,) in [(self.process.pid,), *pids]:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
                ticks += sum(map(int, fields[11:15]))  # utime, stime, cutime, cstime
        return ticks / os.sysconf("SC_CLK_TCK")

    @contextlib.contextmanager
    def synchronous_standby_down(self) -> Iterator[None]:
        """Meanwhile, a commit is durable on this server, but its reply waits."""

        def require_standby(name: str) -> None:
            self.admin.execute(f"ALTER SYSTEM SET synchronous_standby_names = '{name}'")
            # The checkpointer applies the setting.
            self.admin.execute("SELECT pg_reload_conf(); CHECKPOINT")

        require_standby("absent")
        try:
            yield
        finally:
            require_standby("")

    def waiting_for_standby(self) -> set[int]:
        """The server processes of the role `app` whose commit is not yet replicated."""
        sql = "SELECT pid FROM pg_stat_activity WHERE usename = 'app' AND wait_event = 'SyncRep'"
        return {pid for (pid,) in self.admin.execute(sql)}

    def promote(self) -> None:
        assert self.admin.value("SELECT pg_promote()")

    def reuse_connections(self) -> None:
        """Makes `execute` keep its connection, because a new one costs far more than a query.

        This applies to `admin` and to the databases created from now on. A kept connection does not
        see later defaults from ALTER DATABASE.
        """
        self.admin = replace(self.admin, idle_connections={})

    def create_database(self, with_schema: bool = True) -> Database:
        database = replace(self.admin, name=f"test_{secrets.token_hex(4)}")
        # The default strategy writes every page of the template to the WAL.
        self.admin.execute(f"CREATE DATABASE {database.name} STRATEGY file_copy")
        if with_schema:
            database.execute(SCHEMA + GRANTS)
        return database

    def drop_database(self, database: Database) -> None:
        if connection := (database.idle_connections or {}).pop(database.url, None):
            connection.close()
        self.admin.execute(f"DROP DATABASE {database.name} WITH (FORCE)")


class PgBouncer:
    """Pools all databases of a server in transaction mode."""

    def __init__(self, server: Postgres) -> None:
        self.port = free_port()
        installation = server.installation
        users = installation.write("users", f'"postgres" "{PASSWORD}"\n"app" "{PASSWORD}"\n')
        lines = [
            "[databases]",
            f"* = host=127.0.0.1 port={server.port}",
            "[pgbouncer]",
            "listen_addr = 127.0.0.1",
            f"listen_port = {self.port}",
            "unix_socket_dir =",
            "auth_type = md5",
            f"auth_file = {users}",
            "pool_mode = transaction",
            "server_login_retry = 1",
            "ignore_startup_parameters = extra_float_digits",  # lib/pq sends it.
            # A client that relies on session state fails at once instead of occasionally.
            "server_reset_query_always = 1",
        ]
        config = installation.write(f"pgbouncer{self.port}.ini", "\n".join(lines) + "\n")
        self.process = installation.serve(self.port, "pgbouncer", config)


def list_lost_work(moment: str) -> str:
    """The runbook's SQL, which lists what the inbox has applied since that time."""
    script = (SOURCE / "docs/api/identity.md").read_text().split("```sql")[1].split("```")[0]
    return script.replace("2027-01-01T09:00:00Z", moment)
