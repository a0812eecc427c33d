"""The Markdown sources of the manual, and their conversion for the site."""

import json
import re
from itertools import product

import dialect
import http_reference
import monitoring_reference
import pytest
import word_count
from monitoring_reference import METRICS_SOURCE, RULES_SOURCE, metrics_page, rules_page
from pages import FENCE, INDEX, ROOT, all_pages, anchors, links, read


def test_every_link_has_a_target():
    broken = [
        f"{page}: {path}#{anchor}"
        for page in all_pages()
        for _, path, anchor in links(page, read(page))
        if not (ROOT / path).exists() or (anchor and anchor not in anchors(read(path)))
    ]
    assert not broken, "\n".join(broken)


def test_the_index_lists_every_page():
    listed = {path for _, path, _ in links(INDEX, read(INDEX))}
    assert {page for page in all_pages() if page.startswith("docs/")} - listed == {INDEX}


GUIDES = "worker", "jobs", "scheduling", "flow-control", "idempotency"


@pytest.mark.parametrize(
    "guide, language", [*product(GUIDES, ["ts", "python"]), ("worker", "go"), ("jobs", "go")]
)
def test_a_guide_opens_with_an_excerpt_of_a_tested_example(guide, language):
    def without_layout(code):
        return "".join(code.split()).replace(",", "")

    page = f"docs/guides/{guide}.md"
    examples = [
        path for _, path, _ in links(page, read(page)) if path[-3:] in (".ts", ".py", ".go")
    ]
    tested = without_layout("".join(map(read, examples)))
    excerpt = next(code for name, code in FENCE.findall(read(page)) if name == language)
    assert [part for part in excerpt.split("\n\n") if without_layout(part) not in tested] == []


def test_adjacent_blocks_become_tabs_only_if_their_languages_differ():
    typescript, output = "```ts\na\n```\n\n", "```text\nc\n```\n"
    assert dialect.convert(typescript * 2) == typescript * 2
    assert dialect.convert(typescript + "```bash\n# Python\nb\n```\n\n" + output) == (
        '=== "TypeScript"\n\n    ```ts\n    a\n    ```\n\n'
        '=== "Python"\n\n    ```bash\n    b\n    ```\n\n' + output
    )


def test_a_nested_list_is_indented_except_in_code():
    nested = "1. a\n   - b\n"
    assert dialect.convert(nested) == "1. a\n    - b\n"
    assert dialect.convert(f"```\n{nested}```\n") == f"```\n{nested}```\n"


def test_a_table_keeps_its_placeholders_and_pipes():
    assert dialect.convert(r"| <id> | `<a> \| b` |") == "| &lt;id> | `<a> | b` |"


def test_the_generated_reference_has_every_route_and_field():
    objects = []
    api = json.loads(read("docs/openapi.json"), object_hook=lambda o: objects.append(o) or o)
    text = http_reference.routes_page(api) + http_reference.schemas_page(api)
    assert text.count("\n### ") == sum(map(len, api["paths"].values()))
    fields = {name for each in objects for name in each.get("properties", {})}
    assert fields and not [name for name in fields if f"{name}` |" not in text]


@pytest.mark.parametrize(
    "render, source, name",
    [
        (metrics_page, METRICS_SOURCE, r'"((?:queen|process)_\w+)"'),
        (rules_page, RULES_SOURCE, r'"([\w-]+)",\s*finding_level'),
    ],
)
def test_the_generated_reference_describes_every_metric_and_alert_rule(render, source, name):
    described = re.findall(r"^\| `(.+?)` \| \w+ \| \w", render(read(source)), re.M)
    assert described and set(described) == set(re.findall(name, read(source)))


def test_the_pages_of_metrics_and_alerts_are_current():
    for page, text in monitoring_reference.generated_pages().items():
        assert read(page) == text, "run config/scripts/update-reference"


def test_generated_text_and_table_borders_are_not_counted_as_words():
    for page in "docs/configuration.md", "docs/errors.md":
        assert word_count.hand_written(page, read(page)) == ""
    assert "### push" not in word_count.hand_written("docs/queenctl.md", read("docs/queenctl.md"))
    assert word_count.count("| two words |\n| --- |") == 2
