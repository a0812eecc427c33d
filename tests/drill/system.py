"""The billing application on real processes, with its broker, database and provider."""

import os
import subprocess
import sys
from collections import Counter
from random import Random
from typing import Any

from books import ACCOUNTS, STATISTICS, Books, Order, Stage
from provider import Provider
from queen_testing import SOURCE, Broker, Connection, Processes, eventually, free_port
from queen_testing.faulty_broker import FaultyBroker
from queen_testing.postgres import GRANTS, PASSWORD, Postgres
from queen_testing.processes import Program
from releases import LANGUAGES, REPORT_START, UVLOOP, WITHOUT_SCHEDULE, Releases

CUSTOMERS = "anna", "ben", "-cleo"
TABLES = (SOURCE / "docs/examples/billing/schema.sql").read_text()
TABLE_GRANTS = "GRANT ALL ON orders, ledger, payouts, ledger_entry_seq TO app"
UNPUBLISHED = """SELECT payload->>'id' FROM queen.outbox
    UNION SELECT payload->>'id' FROM queen.outbox_rejected"""
UNPAID = "SELECT cents FROM ledger JOIN payouts ON payout = id WHERE NOT paid"


class System:
    """Without a `broker`, it starts a single node on the manual clock."""

    def __init__(
        self,
        processes: Processes,
        postgres: Postgres,
        releases: Releases,
        random: Random,
        broker: Broker | None = None,
    ) -> None:
        self.processes, self.postgres, self.releases = processes, postgres, releases
        self.random = random
        self.languages = {program: random.choice(LANGUAGES) for program in ("api", "workers")}
        self.edits = [REPORT_START, *random.choice([[], [UVLOOP]])]
        self.running: dict[str, Program] = {}
        self.paused: set[Stage] = set()
        self.is_database_usable = True
        self.orders: list[Order] = []
        self.may_be_lost: set[str] = set()

        settings: dict[str, Any] = {"QUEEN_CLOCK": "manual", "QUEEN_CORES": "1"}
        self.broker = broker or FaultyBroker(processes, secure=True, quiet=True, **settings)
        self.spare_ports: list[int] = []  # Of further nodes, which the clients know from the start.
        self.has_schedules = not self.broker.health()["version"].startswith("0.9.")
        self.edits += [] if self.has_schedules else [WITHOUT_SCHEDULE]
        self.provider = processes.enter_context(Provider())
        self.api = Connection(free_port(processes))
        self.token_file = processes.folder / "token"
        self.token_file.write_text(self.broker.token)

        self.database = postgres.create_database(with_schema=False)
        processes.callback(postgres.drop_database, self.database)
        self.sql = self.database.connect(autocommit=True)
        processes.callback(lambda: self.sql.close())
        schema = processes.queenctl(self.broker, "postgres", "schema").stdout
        self.sql.execute(schema + GRANTS + TABLES + TABLE_GRANTS)

    def environment(self) -> dict[str, str]:
        """Of the application, the relay and the operator's shell."""
        certificate = self.processes.certificate[0]
        ports = self.broker.port, *self.spare_ports
        urls = ",".join(f"https://127.0.0.1:{port}" for port in ports)
        variables = {
            "PATH": f"{os.path.dirname(os.environ['QUEENCTL'])}:{os.environ['PATH']}",
            "API_PORT": str(self.api.http.port),
            "PROVIDER_URL": self.provider.url,
            "DATABASE_URL": self.database.as_app().url,
            "QUEEN_TOKEN_FILE": str(self.token_file),
        }
        variables |= {"QUEEN_URL": urls, "QUEEN_SERVER": urls}
        variables |= {"SSL_CERT_FILE": certificate, "NODE_EXTRA_CA_CERTS": certificate}
        variables |= {"PGHOST": "127.0.0.1", "PGPORT": str(self.database.port), "PGUSER": "app"}
        variables |= {"PGDATABASE": self.database.name, "PGPASSWORD": PASSWORD}
        return self.processes.environment(variables)

    def command(self, name: str) -> list[str]:
        if name == "statistics":
            return [os.environ["QUEEN_GO_STATISTICS"]]
        if name == "irregular":
            sdk = os.environ.get("QUEEN_PYTHON_SDK", SOURCE / "net/sdk/python")
            handlers = SOURCE / "tests/drill/irregular_handlers.py"
            return ["env", f"PYTHONPATH={sdk}", sys.executable, "-B", str(handlers)]
        if name == "relay":
            # The relay reports as soon as it has noticed that its lock has expired.
            flags = ["--lock-ttl=1s", "--poll=200ms", f"--token-file={self.token_file}"]
            return ["queenctl", "outbox", "run", "billing", *flags]
        return self.releases.write(self.languages[name], self.edits, name)

    def start(self, name: str) -> None:
        log = self.processes.folder / f"{name}-{len(os.listdir(self.processes.folder))}.log"
        options = {"cwd": self.releases.folder, "env": self.environment()}
        program = Program([*self.command(name)], log, stderr=subprocess.STDOUT, **options)
        self.processes.callback(program.close)
        self.running[name] = program

        def has_started() -> bool:
            self.check_running()
            if name == "api":
                return self.api.attempt("/orders", {})[0] == 400
            return name != "workers" or "started" in program.lines()

        eventually(has_started, f"{name} has started")

    def kill(self, name: str) -> None:
        self.check_running()
        self.running.pop(name).close()

    def restart(self, name: str) -> None:
        """A program that another incident keeps down stays down."""
        if name in self.running:
            self.kill(name)
            self.start(name)

    def check_running(self) -> None:
        for name, program in self.running.items():
            assert program.poll() is None, f"{name} has exited:\n" + "\n".join(
                program.lines()[-20:]
            )

    def place_orders(self, count: int = len(CUSTOMERS)) -> None:
        """Customers send an order until it is accepted, and sometimes once more."""
        for customer in self.random.sample(CUSTOMERS, count) if self.is_database_usable else ():
            order = Order(
                f"{customer}-{len(self.orders)}", customer, self.random.randrange(1, 10**6)
            )
            self.orders.append(order)
            for _ in range(self.random.choice([1, 1, 2])):
                eventually(lambda: self.api.request("/orders", order._asdict())[0] == 202)

    def column(self, query: str) -> list[Any]:
        return [row[0] for row in self.sql.execute(query)]

    def published_orders(self) -> set[str]:
        """According to the database."""
        return {order.id for order in self.orders} - set(self.column(UNPUBLISHED))

    def read_books(self) -> Books:
        broker = self.broker

        def ids_in(queue: str) -> list[str]:
            """Without the copies that a replay of dead letters appends."""
            entries = [{"queue": queue, "partition": each, "offset": 0} for each in CUSTOMERS]
            return [
                record["payload"]["id"]
                for entry in broker.api("fetch", {"entries": entries})["entries"]
                for record in entry.get("records", [])
                if not record["transactionId"].startswith("dlq:")
            ]

        def totals(stage: Stage) -> Counter[str]:
            rows = {each: broker.value(stage.group, each) for each in CUSTOMERS}
            return Counter({each: row["cents"] for each, row in rows.items() if row})

        every_receipt = {"queue": "receipts", "limit": 1000, "from": "1970-01-01T00:00:00Z"}
        receipts = broker.api("messages", **every_receipt)["messages"]
        receipts += broker.dead_letters("receipts")
        return Books(
            orders=self.orders,
            may_be_lost=self.may_be_lost,
            unpublished=set(self.column(UNPUBLISHED)),
            published=ids_in("orders"),
            cents_by_customer={stage: totals(stage) for stage in (ACCOUNTS, STATISTICS)},
            charges=dict(self.provider.cents["/charges"]),
            payments=ids_in("payments"),
            ledger=self.column("SELECT order_id FROM ledger"),
            ledger_cents=sum(self.column("SELECT cents FROM ledger")),
            receipts={message["data"]["id"] for message in receipts},
            mails=set(self.provider.cents["/mails"]),
            unpaid_cents=sum(self.column(UNPAID)),
            transferred_cents=sum(self.provider.cents["/transfers"].values()),
        )
