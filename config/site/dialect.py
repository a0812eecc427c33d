"""Converts the repository's GitHub Markdown to what MkDocs renders."""

import re
import textwrap

from pages import FENCE

_LANGUAGES = {"ts": "TypeScript", "python": "Python", "go": "Go", "cpp": "C++"}
_CODE_OR_LIST_ITEM = re.compile(
    r"^```(?s:.*?)^```$|^(?P<item>(?:-|\d+\.) .*\n)(?P<contents> {2,3}\S.*\n(?:\n?  .*\n)*)", re.M
)
_ADJACENT_FENCES = re.compile(r"(?:^```\w+\n(?:(?!```).*\n)*```\n\n?){2,}", re.M)


def _tabs(blocks: re.Match[str]) -> str:
    tabs: dict[str, str] = {}
    rest = blocks[0]
    while fence := FENCE.match(rest):
        title, code = _LANGUAGES.get(fence["language"]), fence["code"]
        first_line, _, other_lines = code.partition("\n")
        if not title and first_line.removeprefix("# ") in _LANGUAGES.values():
            title, code = first_line.removeprefix("# "), other_lines
        if not title or title in tabs:
            break
        tabs[title] = textwrap.indent(f"```{fence['language']}\n{code}```\n", "    ")
        rest = rest[fence.end() :].lstrip("\n")
    if len(tabs) < 2:
        return blocks[0]
    return "".join(f'=== "{title}"\n\n{block}\n' for title, block in tabs.items()) + rest


def _table_row(row: re.Match[str]) -> str:
    """Code in a cell needs no escaped pipe here, and `<name>` outside code would be a tag."""
    parts = re.split(r"(`[^`]+`)", row[0].replace("| `` |", "| |"))
    parts[::2] = [re.sub(r"<(?!br>|http)", "&lt;", text) for text in parts[::2]]
    parts[1::2] = [code.replace("\\|", "|") for code in parts[1::2]]
    return "".join(parts)


def _list_item(match: re.Match[str]) -> str:
    """The contents of a list item must be indented by four spaces, whatever its marker."""
    if not match["item"]:
        return match[0]
    return match["item"] + textwrap.indent(textwrap.dedent(match["contents"]), "    ")


def convert(text: str) -> str:
    text = _CODE_OR_LIST_ITEM.sub(_list_item, text)
    return _ADJACENT_FENCES.sub(_tabs, re.sub(r"^\|.*\|$", _table_row, text, flags=re.M))
