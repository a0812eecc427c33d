"""The tests share one process per SDK, and a broker that requires TLS and tokens."""

import contextlib
import itertools

import pytest
from application import SDKS, Application
from harness import waiting
from harness.brokers import ManualBroker
from queen_testing import Processes
from queen_testing.outbox import Relay
from queen_testing.postgres import GRANTS, SCHEMA


@pytest.fixture(scope="session")
def broker(tmp_path_factory):
    with Processes(tmp_path_factory.mktemp("broker"), in_memory=True) as started:
        yield ManualBroker(started, secure=True)


@pytest.fixture(scope="session")
def shared_database(postgres):
    return postgres.create_database()


@pytest.fixture
def database(postgres, shared_database):
    """Resetting a database is several times cheaper than creating one."""
    if postgres.process.poll() is not None:
        postgres.start()
    shared_database.execute(
        f"""BEGIN READ WRITE;
        ALTER DATABASE {shared_database.name} RESET ALL;
        DROP SCHEMA IF EXISTS queen, public CASCADE;
        CREATE SCHEMA public;
        GRANT USAGE ON SCHEMA public TO app;
        {SCHEMA} {GRANTS}
        COMMIT"""
    )
    return shared_database


@pytest.fixture
def out(queue):
    return queue + ".out"


@pytest.fixture
def cleanup(database):
    """Its callbacks run before the next test resets the database."""
    waiting.background_failures.clear()
    with contextlib.ExitStack() as stack:
        yield stack
        waiting.raise_background_failure()


@pytest.fixture
def gate(cleanup):
    created = waiting.Gate()
    yield created
    created.open()


@pytest.fixture(scope="session")
def idle_applications():
    idle = {sdk: [] for sdk in SDKS}
    yield idle
    for application in itertools.chain(*idle.values()):
        application.kill()


@pytest.fixture
def open_application(idle_applications, cleanup, broker, database):
    """By default, the application connects with the least privileges."""

    def close(application):
        try:
            application.send("close")
        except BaseException:
            application.kill()
            raise
        idle_applications[application.sdk].append(application)

    def create(sdk, address=database.as_app(), **options):
        idle = idle_applications.setdefault(sdk, [])
        application = idle.pop() if idle else Application(sdk)
        cleanup.callback(close, application)
        return application.open(broker, address, **options)

    return create


@pytest.fixture(params=SDKS)
def open_app(request, open_application):
    return lambda *address, **options: open_application(request.param, *address, **options)


@pytest.fixture
def app(open_app):
    return open_app()


@pytest.fixture
def start_relay(processes, queue):
    def start(broker, database):
        options = ["--server", broker.url, "--lock-ttl", "1s"]
        if getattr(broker, "token", None):
            options += ["--ca-cert", broker.certificate, "--token", broker.token]
        return Relay(processes, database.url, queue, *options)

    return start
