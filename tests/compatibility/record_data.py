"""Records a release's data directories and responses: record_data.py QUEEND RELEASE

The level-1 script of tests/golden and the fill.txt of this and each earlier release write one of
everything. The node is stopped for one archive and killed for the other. Their questions.txt are
then sent to the release on each archive, and the responses are stored beside it. The manual clock
is first moved decades ahead, so that a later start resumes at the same time and nothing in the
data has expired.
"""

import json
import subprocess
import sys
import tempfile
from pathlib import Path

from broker import running
from releases import ROOT, scripts_of
from wire_script import check, read_script, send

LEVEL_1_SCRIPT = ROOT / "../golden/v1/data/fill.txt"
TEN_YEARS_MS = 315360000000


def questions(release):
    """Returns (script, exchange) for each request to the release's data."""
    scripts = scripts_of(release, "questions.txt")
    return [(script, exchange) for script in scripts for exchange in read_script(script)[1]]


def fill(program, release, directory, ending):
    """Returns the values that the scripts captured."""
    values = {}
    own, *earlier = scripts_of(release, "fill.txt")
    settings, exchanges = read_script(own)
    # The last request of each script checks the format level of its own release.
    exchanges += [exchange for script in earlier for exchange in read_script(script)[1][:-1]]
    with running(program, directory, settings) as broker:
        for _ in range(4):
            broker.advance(TEN_YEARS_MS)
        for exchange in read_script(LEVEL_1_SCRIPT)[1] + exchanges:
            if found := list(check(exchange, send(broker, exchange, values), values)):
                sys.exit(f"{exchange.case}, line {exchange.line}: {found}")
        if ending == "stopped":
            broker.stop()
    return values


def ask(program, release, directory, ending, values):
    """Unpacks an archive and returns (line, status, body) for each question."""
    folder = ROOT / release
    archive = folder / f"{ending}.tar.zst"
    subprocess.run(["tar", "--zstd", "-xf", archive, "-C", directory], check=True)
    settings, values, responses = read_script(folder / "fill.txt")[0], dict(values), []
    # The second start reads what the first one has made of the data.
    with running(program, directory, settings):
        pass
    with running(program, directory, settings) as broker:
        for _, exchange in questions(release):
            response = send(broker, exchange, values)
            responses.append([exchange.line, response.status, json.loads(response.body or "null")])
    return responses


def stable_part(first, second):
    """Replaces what differs between two runs, such as new ids, with a wildcard."""
    if isinstance(first, dict):
        return {name: stable_part(value, second[name]) for name, value in first.items()}
    if isinstance(first, list):
        return [stable_part(*pair) for pair in zip(first, second, strict=True)]
    return first if first == second else "<any>"


def record(program, release, ending):
    folder = ROOT / release
    with tempfile.TemporaryDirectory() as directory:
        values = fill(program, release, Path(directory), ending)
        archive = folder / f"{ending}.tar.zst"
        subprocess.run(
            ["tar", "-I", "zstd -19", "-cSf", archive, "-C", directory, "data"], check=True
        )
    runs = []
    for _ in range(2):
        with tempfile.TemporaryDirectory() as directory:
            runs.append(ask(program, release, Path(directory), ending, values))
    lines = [values, *stable_part(*runs)]
    (folder / f"{ending}.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    for each in ("stopped", "killed"):
        record(sys.argv[1], sys.argv[2], each)
