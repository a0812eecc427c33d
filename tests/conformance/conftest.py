"""Fixtures. Scenarios share one driver and two brokers, and keep apart by their queues' names."""

import contextlib
import functools
from pathlib import Path

import pytest
from differences import reason_for_lacking
from harness import waiting
from harness.brokers import ManualBroker
from harness.driver import Driver
from harness.proxy import Proxy, hide_level_check
from harness.python_sdk import python_launcher
from harness.sdk import Client
from harness.workflows import Workflow
from queen_testing import Processes

HERE = Path(__file__).resolve().parent
DRIVERS = HERE / "drivers"


def pytest_addoption(parser):
    parser.addoption("--driver", choices=["typescript", "blocking", "asyncio", "cpp", "go"])
    parser.addoption("--go-driver", type=Path, help="the program built from drivers/go")
    parser.addoption("--checkout", default=HERE.parents[1], type=Path, help="has the SDKs")
    parser.addoption("--typescript-sdk", type=Path, help="a built package; default: the checkout's")
    parser.addoption("--cpp-driver", type=Path, help="the program conformance_driver")
    parser.addoption("--uvloop", action="store_true", help="the event loop of the asyncio driver")
    parser.addoption("--plain", action="store_true", help="no TLS or tokens, which is cheaper")
    parser.addoption("--seeds", default="1", help="for the random scenario: 7, or a range as 1-100")


def pytest_generate_tests(metafunc):
    if "seed" in metafunc.fixturenames:
        first, _, last = metafunc.config.getoption("seeds").partition("-")
        metafunc.parametrize("seed", range(int(first), int(last or first) + 1))


def pytest_runtest_setup(item):
    for marker in item.iter_markers("feature"):
        if reason := reason_for_lacking(item.config.getoption("driver"), marker.args[0]):
            pytest.skip(reason)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_call(item):
    item.passed = (yield).excinfo is None


@pytest.fixture(scope="session")
def checkout(pytestconfig):
    return pytestconfig.getoption("checkout").resolve()


@pytest.fixture(scope="session")
def typescript_sdk(pytestconfig, checkout):
    return (pytestconfig.getoption("typescript_sdk") or checkout / "net/sdk/typescript").resolve()


@pytest.fixture(scope="session")
def start_driver(pytestconfig, checkout, typescript_sdk, session_processes):
    @functools.cache
    def launcher(kind):
        if kind == "typescript":
            return lambda: Driver(["node", DRIVERS / "typescript.mjs", typescript_sdk])
        if kind in ("cpp", "go"):
            return lambda: Driver([pytestconfig.getoption(f"{kind}_driver")])
        command = [DRIVERS / "python.py", kind]
        command += ["--uvloop"] if pytestconfig.getoption("uvloop") else []
        return python_launcher(
            session_processes, checkout, *command, uses_asyncio=kind == "asyncio"
        )

    def start(kind=None):
        if (kind := kind or pytestconfig.getoption("driver")) is None:
            pytest.exit("choose an SDK with --driver", returncode=4)
        return launcher(kind)()

    return start


@pytest.fixture(scope="session")
def idle_drivers(session_processes):
    """Holds the driver that the previous scenario left in good order. It needs its fork server."""
    drivers = []
    yield drivers
    for driver in drivers:
        driver.kill()


@pytest.fixture(scope="session")
def session_processes(tmp_path_factory):
    with Processes(tmp_path_factory.mktemp("brokers"), in_memory=True) as started:
        yield started


@pytest.fixture(scope="session")
def plain_broker(session_processes):
    return ManualBroker(session_processes)


@pytest.fixture(scope="session")
def secured_broker(session_processes):
    broker = ManualBroker(session_processes, secure=True, QUEEN_ENCRYPTION_KEY="ab" * 32)
    broker.api("admin/encryption", {"all": True})
    return broker


@pytest.fixture
def broker(request):
    """Requires TLS and tokens, unless the scenario needs a proxy, which reads plain HTTP."""
    is_plain = "new_proxy" in request.fixturenames or request.config.getoption("plain")
    return request.getfixturevalue("plain_broker" if is_plain else "secured_broker")


@pytest.fixture
def out(queue):
    return queue + ".out"


@pytest.fixture
def counter(queue):
    """The `state` option for a number per partition."""
    return {"ns": queue, "initial": 0}


@pytest.fixture
def cleanup():
    """Its callbacks run after the scenario's clients were told to close."""
    waiting.background_failures.clear()
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def processes(cleanup, tmp_path):
    """For a scenario that needs brokers of its own."""
    return cleanup.enter_context(Processes(tmp_path, in_memory=True))


@pytest.fixture
def new_gate(cleanup):
    def create():
        gate = waiting.Gate()
        cleanup.callback(gate.open)
        return gate

    return create


@pytest.fixture
def gate(new_gate):
    return new_gate()


@pytest.fixture
def new_proxy(cleanup):
    return lambda target: cleanup.enter_context(contextlib.closing(Proxy(target.port)))


@pytest.fixture
def proxy(new_proxy, broker):
    return new_proxy(broker)


@pytest.fixture
def connect(request, cleanup, start_driver, idle_drivers):
    """Creates a client of brokers or proxies. `own_process` gives it a driver to itself.

    Proxies see the client's level check only with `show_level_check`.
    """
    shared = idle_drivers.pop() if idle_drivers else start_driver()
    clients, own_drivers = [], []

    def create(*targets, own_process=False, kind=None, show_level_check=False, **options):
        if not show_level_check:
            hide_level_check(target for target in targets if isinstance(target, Proxy))
        if own_process:
            own_drivers.append(start_driver(kind))
        defaults = {
            "urls": [target.url for target in targets],
            "retryDelayMs": 5,
            "handleSignals": own_process,
            **getattr(targets[0], "client_options", {}),
        }
        client = Client(own_drivers[-1] if own_process else shared, **{**defaults, **options})
        if not own_process:
            clients.append(client)
        return client

    yield create
    try:
        waiting.raise_background_failure()
        if getattr(request.node, "passed", False) and not shared.open_calls:
            # Closing can take seconds, and does not disturb the next scenario.
            for client in clients:
                client.start("close")
            idle_drivers.append(shared)
    finally:
        for driver in {shared, *own_drivers} - {*idle_drivers}:
            driver.kill()


@pytest.fixture
def sdk(request, connect, broker):
    """A client of the scenario's `proxy` if it has one, and else of its broker."""
    return connect(request.getfixturevalue("proxy") if "proxy" in request.fixturenames else broker)


@pytest.fixture(scope="session")
def lasting_client():
    """One client per driver and broker, because each starts a lease keeper and TLS connections."""

    @functools.cache
    def get(driver, broker):
        options = {"retryDelayMs": 5, "handleSignals": False, **broker.client_options}
        return Client(driver, urls=[broker.url], **options)

    return get


@pytest.fixture
def deploy(request, sdk, broker, queue, lasting_client):
    """Defines the scenario's workflow or its child. Unless `work` is None, it starts a worker."""
    default = sdk if "proxy" in request.fixturenames else lasting_client(sdk.driver, broker)
    flows = []

    def create(program, child=False, client=default, work=(), **options):
        flow = Workflow(client, broker, f"{queue}-child" if child else queue, program, **options)
        flows.append(flow)
        return flow if work is None else flow.work(**dict(work))

    yield create
    for flow in flows:
        flow.begin_stop()
    # What stays in the shared broker makes every later jump of its clock more expensive.
    for name in {flow.queue for flow in flows}:
        broker.request("DELETE", f"resources/queues/{name}")
