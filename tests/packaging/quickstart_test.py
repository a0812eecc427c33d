"""The quickstart and the guide to web applications, as printed.

Only the ports and `~/queen` differ from the pages. The checkout is a copy, whose programs are those
of the tarball in $ARTIFACTS.
"""

import json

import pytest
from queen_testing import SOURCE, Processes, eventually, free_port
from reader import Reader, blocks_of

QUEEND, QUEENCTL = "../queen/bin/queend", "../queen/bin/queenctl"
MAKE_CHECKOUT = f"""mkdir -p ../queen/build/run/net; cd ../queen
git -C {SOURCE} ls-files net/sdk docs/openapi.json LICENSE | tar -C {SOURCE} -T - -c | tar -x
tar -xf "$ARTIFACTS"/queen-*.tar.gz --strip-components=1
ln -s "$PWD/bin" build/run/net/client"""


def commands_for(language):
    return [
        code.replace("~/queen", "../queen")
        for code in blocks_of("quickstart.md", "bash")
        if code.startswith(f"# {language}\n") or code[0] != "#"
    ]


@pytest.fixture(scope="module", params=["TypeScript", "Python"])
def reader(request):
    with Processes() as processes:
        reader = Reader(processes, request.param)
        reader.run(MAKE_CHECKOUT)
        reader.open_terminal("broker", str(QUEEND), until="listens on")
        reader.run(commands_for(request.param)[0])
        yield reader


def test_a_killed_worker_books_every_payment_once(reader):
    _, work, kill, read_balance = commands_for(reader.language)
    reader.save(*blocks_of("quickstart.md", "ts" if reader.language == "TypeScript" else "python"))
    before, after, balance = map(str.splitlines, blocks_of("quickstart.md", "text"))

    first = reader.open_terminal("first", work, until=before[-1])
    reader.run(kill)
    assert first.exit_code() != 0
    second = reader.open_terminal("second", work, until=after[-1])
    eventually(lambda: reader.run(read_balance).split() == balance)

    assert before[0] in first.lines() and before[0] not in second.lines()
    for queue in "payments", "receipts":
        popped = reader.run(f"{QUEENCTL} pop {queue} --cg audit --from-mode all -n 100")
        assert [json.loads(line)["data"]["id"] for line in popped.splitlines()] == [*range(1, 21)]


def test_the_web_application_reloads_its_worker_and_passes_its_test(reader):
    def order_and_read():
        reader.run(f"curl -s -X POST 127.0.0.1:{port}/orders/$RANDOM || true")
        return reader.run(f"{QUEENCTL} pop confirmations --auto-ack -n 100 || true")

    page, port, is_python = "guides/web-applications.md", free_port(), reader.language == "Python"
    programs = blocks_of(page, "python" if is_python else "js")
    for program in programs:
        reader.save(program.replace("8000", str(port)))
    reader.open_terminal("web", blocks_of(page, "bash")[is_python].replace("8000", str(port)), "")
    eventually(lambda: "Thank you" in order_and_read())
    reader.save(programs[0].replace("Thank you", "Reloaded"))
    eventually(lambda: "Reloaded" in order_and_read())

    pytest_command = "python3 -m pytest -p queen_sdk.testing.plugin test_shop.py"
    reader.run(f"QUEEND={QUEEND} " + (pytest_command if is_python else "node --test"))
