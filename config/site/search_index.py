"""search_index.py SITE: turns the search index into a script, which also loads from file://."""

import json
import re
import sys
from pathlib import Path

_SECONDARY = {"reference/": "Declaration", "docs/design/": "Design"}


def main(site: Path) -> None:
    source = site / "search/search_index.json"
    index = json.loads(source.read_text())
    skipped = "CHANGELOG", "files/", "docs/index"
    index["docs"] = [each for each in index["docs"] if not each["location"].startswith(skipped)]
    for position, entry in enumerate(index["docs"]):
        if "#" not in entry["location"]:
            # The theme finds a page's introduction only through this entry, which has all of the
            # page's text. The generated pages are too long to index twice.
            if entry["location"].startswith("reference/"):
                entry["text"] = index["docs"][position + 1]["text"]
        elif kind := next((k for path, k in _SECONDARY.items() if path in entry["location"]), None):
            # The theme ranks by title, which would put hundreds of declarations above the guides.
            # A title without separators matches no query, so these are found by their text.
            entry["text"] = f"{entry['title']} {entry['text']}"
            entry["title"] = re.sub(index["config"]["separator"], "·", f"{kind} {entry['title']}")
    source.with_suffix(".js").write_text(f"window.searchIndex = {json.dumps(index)}\n")
    source.unlink()


if __name__ == "__main__":
    main(Path(sys.argv[1]))
