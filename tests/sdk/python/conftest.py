import pytest
from support import App

KINDS = ["blocking", "asyncio"]


@pytest.fixture(params=KINDS)
def kind(request):
    return request.param


@pytest.fixture
def broker(queen_broker):
    queen_broker.settle_timeout = "60s"
    return queen_broker


@pytest.fixture
def connect(kind):
    """Creates apps that are closed after the test."""
    apps = []

    def create(urls, **options):
        apps.append(App(kind, urls, **options))
        return apps[-1]

    yield create
    for app in apps:
        app.close()


@pytest.fixture
def app(broker, connect):
    return connect(broker.url, retry_delay_millis=10)
