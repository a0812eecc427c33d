"""An outbox row that commits without the caller's writes is reported or refused."""

import pytest
from application import SDKS, Application, outcome


@pytest.mark.parametrize("sdk", SDKS)
def test_a_push_outside_a_transaction_warns_or_is_refused(sdk, broker, database, cleanup, capfd):
    app = Application(sdk)  # A process warns only once.
    cleanup.callback(app.kill)
    app.open(broker, database.as_app())
    for strict in False, True:
        for text in "BEGIN", "BEGIN; SAVEPOINT s", "BEGIN; SELECT pg_current_xact_id()":
            app.send("publish_after", text=text, strict=strict)
    error = outcome(app.send, "publish_after", text="SELECT 1", strict=True)
    assert error.code == "outbox_no_transaction"
    assert database.value("SELECT count(*) FROM queen.outbox") == 6
    assert "commits on its own" not in capfd.readouterr().err
    for _ in range(2):
        app.send("publish_after", text="SELECT 1", strict=False)
    assert database.value("SELECT count(*) FROM queen.outbox") == 8
    assert capfd.readouterr().err.count("commits on its own") == 1
