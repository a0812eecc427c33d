"""Counts the hand-written words of README and docs/, with and without their code blocks."""

import re
from collections import Counter

from pages import FENCE, all_pages, outline, read


def hand_written(page: str, text: str) -> str:
    if re.search(r"^\w+ by `queen_docs`", text, re.M):
        return ""
    return text.partition("\n## Commands\n")[0] if page == "docs/queenctl.md" else text


def count(text: str) -> int:
    """A word has a letter or a digit, so table borders and list markers do not count."""
    return sum(1 for word in text.split() if re.search(r"\w", word))


def main() -> None:
    sections = outline()
    section_of = {
        page: section
        for section, topics in sections.items()
        for titles in topics.values()
        for page in titles.values()
    }
    words, prose = Counter[str](), Counter[str]()
    for page in all_pages():
        if page.startswith(("README", "docs/")):
            text = hand_written(page, read(page))
            for row in section_of.get(page, "Other"), "Total":
                words[row] += count(text)
                prose[row] += count(FENCE.sub("", text))
    print(f"{'section':12}{'words':>8}{'without code':>14}")
    for row in *sections, "Other", "Total":
        print(f"{row:12}{words[row]:8,}{prose[row]:14,}")


if __name__ == "__main__":
    main()
