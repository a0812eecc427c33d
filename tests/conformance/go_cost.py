"""Prints what the payment step costs in Go and TypeScript. Run it with tests/sdk/go/run."""

import os
import subprocess
from collections import Counter

import pytest

COUNT = 10_000
PAYMENTS = """
const { Queen } = require('./')
const [, url, name, count, field] = process.argv
const queen = new Queen(url)
let committed = 0
queen.worker(name, {
  group: name, concurrency: 32, state: { ns: name, initial: { cents: 0 }, forever: true },
  ...(field && { onceField: field }),
  onEvent({ type, messages }) {
    if (type === 'committed' && (committed += messages.length) === Number(count)) void queen.close()
  },
}, async ({ data }, step) => {
  if (!(await step.once(data.id, { ttl: '1h' }))) return
  step.state.cents += data.cents
  step.push(`${name}.out`, step.state)
  step.schedule(`${name}.due`, data.id, data.id, { delay: '1h' })
}).run()
"""


@pytest.mark.parametrize("language", ["go", "typescript"])
@pytest.mark.parametrize("each", [2, 100])
@pytest.mark.parametrize("field", ["", "id"], ids=["plain", "hinted"])
def test_payments(pytestconfig, typescript_sdk, broker, proxy, queue, language, each, field):
    broker.configure(queue, deliveryLimit=5)
    broker.push_spread(queue, ({"id": f"pay-{n}", "cents": 1} for n in range(COUNT)), COUNT // each)
    program = {"go": [pytestconfig.getoption("go_driver")], "typescript": ["node", "-e", PAYMENTS]}
    command, before = [*program[language], proxy.url, queue, str(COUNT), field], os.times()
    subprocess.run(command, cwd=typescript_sdk, check=True, timeout=300)
    seconds = sum(os.times()[2:4]) - sum(before[2:4])
    routes = Counter(request.route for request in proxy.requests)
    print(f" {routes.total()} requests, {seconds:.2f} s of CPU: {dict(routes)}")
    assert broker.value(queue, "p0") == {"cents": each}
