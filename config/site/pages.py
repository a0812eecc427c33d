"""The manual's Markdown sources: their links, anchors and index. Paths are relative to ROOT."""

import posixpath
import re
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
INDEX = "docs/README.md"
FENCE = re.compile(r"^ *```(?P<language>\w*)\n(?P<code>.*?)^ *```\n", re.M | re.S)
# Code is matched first, so that `table[name](argument)` is not taken for a link.
_CODE_OR_LINK = re.compile(
    r"^ *```.*?^ *```$|`[^`]+`|\[(?P<label>(?:`[^`]+`|[^\[\]`])+)\]\((?P<target>[^)\s]+)\)",
    re.M | re.S,
)


def read(path: str) -> str:
    return (ROOT / path).read_text()


def all_pages() -> list[str]:
    patterns = "README.md", "CHANGELOG.md", "docs/**/*.md", "net/sdk/*/*.md"
    found = (path.relative_to(ROOT) for pattern in patterns for path in ROOT.glob(pattern))
    return sorted(str(path) for path in found if "node_modules" not in path.parts)


def slug(heading: str, separator: str = "-") -> str:
    """The anchor that GitHub gives a heading, so that a link works there and on the site."""
    return re.sub(r"[^\w\- ]", "", heading.strip().lower()).replace(" ", separator)


def anchors(text: str) -> set[str]:
    return {slug(heading) for heading in re.findall(r"^#+ (.+)", FENCE.sub("", text), re.M)}


def replace_links(page: str, text: str, replace: Callable[[str, str, str], str | None]) -> str:
    """Calls `replace` with the label, path and anchor of each local link. None keeps the link."""

    def visit(match: re.Match[str]) -> str:
        if not match["target"] or "://" in match["target"]:
            return match[0]
        target, _, anchor = match["target"].partition("#")
        path = posixpath.normpath(posixpath.join(page, "..", target)) if target else page
        return replace(match["label"], path, anchor) or match[0]

    return _CODE_OR_LINK.sub(visit, text)


def links(page: str, text: str) -> list[tuple[str, str, str]]:
    found: list[tuple[str, str, str]] = []
    replace_links(page, text, lambda label, path, anchor: found.append((label, path, anchor)))
    return found


def outline() -> dict[str, dict[str, dict[str, str]]]:
    """The pages in the index's tables, by section, topic and title."""
    sections: dict[str, dict[str, dict[str, str]]] = {}
    for section in read(INDEX).split("\n## ")[1:]:
        topics = sections[section.partition("\n")[0]] = {}
        for topic, row in re.findall(r"^\| (.+?) \| (.*\]\(.*)", section, re.M):
            topics[topic] = {
                label: path
                for label, path, anchor in links(INDEX, row)
                if path.endswith(".md") and not anchor
            }
    return sections
