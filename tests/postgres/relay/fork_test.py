"""A relay must not move production's rows into a fork."""

from queen_testing.archive import Archive

from queen_sdk.testing import Broker, Fork


def test_a_relay_exits_instead_of_publishing_to_a_fork(outbox, processes):
    outbox.push([1])
    with Broker(fork=Fork(Archive.frozen(processes).path)) as fork:
        relay = outbox.start(server=fork)
        assert relay.exit_code() == 1 and "is a fork" in relay.log()
    assert outbox.count() == 1
