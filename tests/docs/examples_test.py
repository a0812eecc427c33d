"""Each response in docs/api/examples.md is what a new node returns for the request before it."""

import json
import os
import re
import subprocess

from pages import FENCE, read
from queen_testing import DEADLINE_S, Broker, Processes

ID = r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"
TIME = r"\d{4}-\d\d-\d\dT[\d:.]+Z"


def responses_to(commands):
    script = 'curl() { command curl -fsS "$@"; }\n' + "printf '\\0'\n".join(commands)
    with Processes() as processes:
        environment = os.environ | {"B": f"{Broker(processes).url}/api/v1"}
        options = {"env": environment, "text": True, "timeout": DEADLINE_S}
        return subprocess.check_output(["bash", "-ec", script], **options).split("\0")


def stable_part(response):
    response = re.sub(r'("(?:version|token|expect)": ?)\d+', r"\g<1>1", response)
    return json.loads(re.sub(ID, "id", re.sub(TIME, "time", response)))


def test_every_request_gets_the_printed_response():
    blocks = [code for _, code in FENCE.findall(read("docs/api/examples.md"))]
    for actual, printed in zip(responses_to(blocks[::2]), blocks[1::2], strict=True):
        assert stable_part(actual) == stable_part(printed)
