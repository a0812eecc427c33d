"""stage.py WORK: writes the site's pages to WORK/pages, and its navigation to WORK/mkdocs.yml.

The pages keep their paths in the repository, so their relative links need no change.
"""

import json
import posixpath
import re
import shutil
import sys
from pathlib import Path

import dialect
import http_reference
import python_reference
from pages import INDEX, ROOT, all_pages, outline, read, replace_links

_GENERATED = {
    "HTTP routes": "reference/routes.md",
    "HTTP schemas": "reference/schemas.md",
    "TypeScript": "reference/typescript/README.md",
    "TypeScript: PostgreSQL": "reference/typescript/postgres.md",
    "TypeScript: testing": "reference/typescript/testing.md",
    "Python": "reference/python.md",
}
_PAGE_OF_SOURCE = {
    "docs/openapi.json": _GENERATED["HTTP routes"],
}


def write(file: Path, text: str) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)


def stage_page(page: str, pages: list[str], output: Path) -> None:
    def stage_target(label: str, path: str, _anchor: str) -> str | None:
        source = ROOT / path
        if path in pages:
            return None
        if not source.exists():
            sys.exit(f"{page} links to {path}, which does not exist")
        # A link that is labelled with a file's name means the file itself.
        if path in _PAGE_OF_SOURCE and source.name not in label:
            return f"[{label}]({posixpath.relpath(_PAGE_OF_SOURCE[path], Path(page).parent)})"
        if source.is_dir() or not path.startswith(("docs/", "config/packaging/")):
            # The site has no copy of the broker's sources, and links to no other host.
            return f'<abbr title="{path} in the repository">{label}</abbr>'
        if source.suffix in (".png", ".svg", ".json"):
            (output / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source, output / path)
            return None
        # A browser would download an example instead of showing it.
        listing = f"# {source.name}\n\n`{path}`\n\n````{source.suffix[1:]}\n{read(path)}````\n"
        write(output / f"files/{path}.md", listing)
        return f"[{label}]({posixpath.relpath(f'files/{path}.md', Path(page).parent)})"

    write(output / page, dialect.convert(replace_links(page, read(page), stage_target)))


def navigation() -> list[object]:
    def entries(titles: dict[str, str]) -> list[object]:
        return [
            {title if title.startswith("queen") else title[0].upper() + title[1:]: path}
            for title, path in titles.items()
        ]

    sections = outline()
    sections["Start"]["First steps"]["all pages"] = INDEX
    sections["Reference"]["Declarations"] = _GENERATED
    return [
        {section: [{topic: entries(titles)} for topic, titles in topics.items() if titles]}
        for section, topics in sections.items()
    ]


def main(work: Path) -> None:
    output, pages = work / "pages", all_pages()
    for page in pages:
        stage_page(page, pages, output)
    api = json.loads(read("docs/openapi.json"))
    write(output / "reference/routes.md", dialect.convert(http_reference.routes_page(api)))
    write(output / "reference/schemas.md", dialect.convert(http_reference.schemas_page(api)))
    write(output / "reference/python.md", python_reference.page())
    (version,) = re.findall(r"project\(queen VERSION (\S+)", read("CMakeLists.txt"))
    settings = f"site_name: Queen {version}\nnav: {json.dumps(navigation())}\n"
    write(work / "mkdocs.yml", read("config/site/mkdocs.yml") + settings)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
