"""A real Prometheus with the rules of docs/monitoring."""

import json
import re
import shutil

from queen_testing import SOURCE, Connection, eventually, free_port
from queen_testing.processes import TOOLS

RULES = SOURCE / "docs/monitoring/alerts.yml"
BOARD = SOURCE / "docs/monitoring/queen.json"


def sixty_times_faster(rules):
    """The same rules where a minute is a second: their times, and limits in minutes."""
    rules = re.sub(r"\b(\d+)s\b", lambda s: f"{int(s[1]) * 1000 // 60}ms", rules)
    rules = re.sub(r"\b(\d+)m\b", r"\1s", rules)
    return re.sub(r"(\d+) \* 60\b", r"\1", rules)


class Prometheus:
    def __init__(self, processes, nodes):
        directory, port = processes.folder, free_port()
        self.connection = Connection(port)
        (directory / "alerts.yml").write_text(sixty_times_faster(RULES.read_text()))
        targets = [f"127.0.0.1:{node.port}" for node in nodes]
        (directory / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": ["alerts.yml"],
            "scrape_configs": [{"job_name": "queen", "metrics_path": "/metrics/prometheus",
                                "static_configs": [{"targets": targets}]}]}))
        self.process = processes.start(
            tool("prometheus"), f"--config.file={directory}/prometheus.yml", "--log.level=warn",
            f"--storage.tsdb.path={directory}/data", f"--web.listen-address=127.0.0.1:{port}")
        eventually(self.is_ready, "Prometheus is ready")

    def is_ready(self):
        assert self.process.poll() is None, "Prometheus has exited"
        return self.connection.attempt("/-/ready")[0] == 200

    def ask(self, path, **parameters):
        return self.connection.call(path, **parameters)["data"]

    def query(self, expression):
        return self.ask("query", query=expression)["result"]

    def firing(self):
        return {alert["labels"]["alertname"] for alert in self.ask("alerts")["alerts"]
                if alert["state"] == "firing"}

    def wait_for(self, *alerts):
        """Until each of them has fired, not all at once."""
        fired = set()

        def all_fired():
            fired.update(self.firing())
            return fired >= set(alerts)

        eventually(all_fired, f"{alerts} fire")

    def wait_for_end_of(self, *alerts):
        eventually(lambda: not self.firing() & set(alerts), f"{alerts} end")


def tool(name):
    """Debian's, installed or as config/scripts/install-packages left it."""
    return shutil.which(name) or TOOLS / "usr/bin" / name
