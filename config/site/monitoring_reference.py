"""Renders the metrics and alert rules that the broker's sources declare."""

import re

from pages import ROOT, read

METRICS_SOURCE = "net/api/analytics/prometheus.cpp"
RULES_SOURCE = "actors/diagnostics/rules/rules.cpp"

_LITERAL = r'"(?:[^"\\]|\\.)*"'
_STRING = rf"(?:{_LITERAL}\s*)+"  # C++ joins adjacent literals.
_METRIC = re.compile(rf'\.(counter|gauge|histogram)\(\s*("\w+"|name),\s*({_STRING}|help),')
_RULE = re.compile(rf'\{{"([\w-]+)",\s*finding_level::(\w+),\s*({_STRING}),\s*({_STRING}),')


def _text(literals: str) -> str:
    return "".join(literal[1:-1] for literal in re.findall(_LITERAL, literals))


def _page(title: str, introduction: str, columns: list[str], rows: list[list[str]]) -> str:
    table = [f"| {' | '.join(row)} |" for row in [columns, ["---"] * len(columns), *rows]]
    return "\n".join([f"# {title}", "", introduction, "", *table, ""])


def metrics_page(source: str) -> str:
    rows: dict[str, list[str]] = {}
    previous_end = 0
    for call in _METRIC.finditer(source):
        kind, names, description = call.groups()
        # A call in a loop can take variables, which are set after the previous call.
        setup, previous_end = source[previous_end : call.start()], call.end()
        if description == "help":
            (description,) = re.findall(rf"help =\s*({_STRING})", setup)
        for name in re.findall(r'"((?:queen|process)_\w+)"', setup if names == "name" else names):
            rows.setdefault(name, [f"`{name}`", kind, _text(description)])
    return _page(
        "Prometheus metrics",
        "Generated from the exporter. See [monitoring](monitoring.md#metrics).",
        ["metric", "type", "meaning"],
        sorted(rows.values()),
    )


def rules_page(source: str) -> str:
    return _page(
        "Alert rules",
        "Generated from the rules of [`queenctl needs`](api/operators.md#alerts). "
        "In its JSON, the levels are `now` (critical), `today` (warning) and `know` (info).",
        ["rule", "level", "condition", "why it matters"],
        [
            [f"`{name}`", level, _text(condition), _text(reason)]
            for name, level, condition, reason in _RULE.findall(source)
        ],
    )


def generated_pages() -> dict[str, str]:
    return {
        "docs/metrics.md": metrics_page(read(METRICS_SOURCE)),
        "docs/alerts.md": rules_page(read(RULES_SOURCE)),
    }


if __name__ == "__main__":
    for path, text in generated_pages().items():
        (ROOT / path).write_text(text)
