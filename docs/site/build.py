"""Builds the manual as a static site in bin/site. make site runs it in the repository's root.

It copies the pages into a directory for Zensical, adds the generated references, and derives the
navigation from the index. A broken link or anchor fails the build.
"""

import html
import json
import os
import re
import shutil
import subprocess
import sys
import textwrap
from collections import Counter
from itertools import cycle
from pathlib import Path

import openapi
import search
import transcripts
from definitions import Definitions, plain

BUILD, SITE = Path("bin/_site/build"), Path("bin/site")
PAGES = BUILD / "pages"
REFERENCE = PAGES / "docs/reference"
COMPLETED = BUILD / "completed"  # the pages to which tests add tables
LIBRARIES = Path("bin/_site/node_modules")
GO = os.environ.get("GO", "go")
INDEX = Path("docs/README.md")
PYTHON_MODULES = ["coxswain", "coxswain.aio", "coxswain.op", "coxswain.testing", "coxswain.pytest_plugin"]

FENCED = re.compile(r"(^ *```.*?^ *```$)", re.MULTILINE | re.DOTALL)
CODE = re.compile(r"`[^`\n]*`")
TAB = re.compile(r"^\*\*(Go|Python|TypeScript|cox)\*\*\n\n(```.*?^```$)", re.MULTILINE | re.DOTALL)
LINK = re.compile(r"(?<=\]\()[^)#:\s]+(?=[)#])")


def run(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def write(file: Path, text: str) -> None:
    """Append text to a file, which need not exist."""
    file.parent.mkdir(parents=True, exist_ok=True)
    with file.open("a") as out:
        out.write(text)


def location(file: Path) -> Path:
    """Return where the site has a file of the repository. Zensical ignores hidden directories."""
    name = PAGES.joinpath(*(part.lstrip(".") for part in file.parts))
    return name if file.suffix in (".md", ".png") else PAGES / "source" / f"{name.relative_to(PAGES)}.md"


def url(page: Path) -> str:
    """Return the address, within the site, of a file in PAGES."""
    return str(page.relative_to(PAGES).with_suffix(".html"))


def convert(page: Path, pending: list[Path]) -> str:
    """Translate a page from GitHub's Markdown to Zensical's, and add the files it links to to pending."""
    slugs = Counter[str]()

    def link(match: re.Match[str]) -> str:
        target = Path(os.path.normpath(page.parent / match[0]))
        if not target.exists():
            sys.exit(f"{page} links to {match[0]}, which does not exist")
        pending.append(target)
        return os.path.relpath(location(target), location(page).parent)

    def heading(match: re.Match[str]) -> str:
        slug = re.sub(r"\]\(.*?\)|[^\w -]", "", match[1].lower()).replace(" ", "-")
        suffix = f"-{slugs[slug]}" if slugs[slug] else ""
        slugs[slug] += 1
        return f"{match[0]} {{#{slug}{suffix}}}"

    completed = COMPLETED / page.name
    text = (completed if page.parent == INDEX.parent and completed.exists() else page).read_text()
    parts = FENCED.split(TAB.sub(lambda tab: f'=== "{tab[1]}"\n\n{textwrap.indent(tab[2], "    ")}', text))
    for i in range(0, len(parts), 2):
        text = re.sub(r"^#+ (.*)$", heading, LINK.sub(link, parts[i]), flags=re.MULTILINE)
        text = re.sub(r"^ {2,3}(?=\S)", "    ", text, flags=re.MULTILINE)  # the content of a list item
        parts[i] = CODE.sub(lambda code: code[0].replace(r"\|", "|"), text)  # in a table cell
    for i in range(1, len(parts), 2):
        text = re.sub(r"(?<=```)(\w+) .*", r"\1", parts[i], count=1)  # such as "sh not-run"
        indent = text.index("`")
        parts[i] = re.sub(r"^", " " * (-indent % 4), text, flags=re.MULTILINE)
    return "".join(parts)


def show_source(source: Path) -> str:
    """Return a page that shows a file, or the files in a directory."""
    text = f"# `{source}`\n"
    for file in sorted(source.rglob("*")) if source.is_dir() else [source]:
        if file.is_file():
            title = f"\n## `{file.relative_to(source)}`\n" if file != source else ""
            text += f"{title}\n`````{file.suffix[1:]}\n{file.read_text()}\n`````\n"
    return text


def copy_pages() -> None:
    COMPLETED.mkdir(parents=True)
    tests = ["./docs", "./cmd/cox/internal/command", "-count=1", "-run=^Test(MetricsPage|JSONReference)$"]
    subprocess.run([GO, "test", "-vet=off", *tests, f"-site={COMPLETED.absolute()}"], check=True)
    pending = [Path("README.md"), *sorted(Path("docs").rglob("*.md"))]
    for file in pending:
        if location(file).exists():
            continue
        if file.suffix == ".png":
            location(file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, location(file))
        else:
            write(location(file), convert(file, pending) if file.suffix == ".md" else show_source(file))


def generate_references() -> None:
    for program in "cox", "coxswain":
        write(REFERENCE / f"{program}.md", run(GO, "run", "-tags=reference", f"./cmd/{program}", "markdown"))
    run(GO, "run", "./internal/test/support/apireference", REFERENCE)
    routes = openapi.render(json.loads((REFERENCE / "openapi.json").read_text()))
    write(REFERENCE / "http/routes.md", "\n".join(routes) + "\n")
    write(REFERENCE / "http.md", "\nThis site also has a copy of [the OpenAPI document](openapi.json).\n")

    for module in PYTHON_MODULES:
        write(REFERENCE / f"python/{module}.md", f"# {module}\n\n::: {module}\n")
    # The clients' keyword arguments are documented in a class that the package does not export.
    heading = "options: {show_root_heading: true, show_root_full_path: false}"
    write(REFERENCE / "python/coxswain.md", f"\n::: coxswain._settings.Options\n    {heading}\n")

    typescript = REFERENCE / "typescript"
    run(LIBRARIES / ".bin/typedoc", "--options", "docs/site/typedoc.json", "--out", typescript)
    (typescript / "modules.md").unlink()  # the introduction lists them
    for page in typescript.iterdir():
        module = {"index": "coxswain", "testing": "coxswain/testing"}.get(page.stem, title(page))
        # TypeDoc links these notes to constructors, for which it writes no anchors.
        text = re.sub(r"#+ (Inherited from|Overrides)\n\n\[.*\n", "", page.read_text())
        text = text.replace("```ts\n", "```{.ts .signature}\n")
        text = re.sub(r"(\\?_){2}namedParameters", "options", text)  # TypeDoc's name for a destructured one
        page.write_text(f"# {module}" + text[text.index("\n") :])


def title(page: Path) -> str:
    return page.read_text().partition("\n")[0].lstrip("# ").partition(" {#")[0]


def navigation() -> list[object]:
    """Return a section for each of the index's headings, with the pages that it links to first."""
    nav: list[object] = [{"Overview": "README.md"}, {"Contents": str(INDEX)}]
    seen = set()
    for section in INDEX.read_text().split("\n## ")[1:]:
        entries: list[object] = []
        for text, target in re.findall(r"\[([^]]+)\]\(([^)#:]+\.md)", section):
            page = location(Path(os.path.normpath(INDEX.parent / target)))
            if page in seen:
                continue
            seen.add(page)
            name, generated = str(page.relative_to(PAGES)), api_pages(page)
            below = [{title(p): str(p.relative_to(PAGES))} for p in generated]
            entries.append({text: [{"Introduction": name}, *below] if below else name})
        nav.append({section.partition("\n")[0]: entries})
    return nav


def api_pages(introduction: Path) -> list[Path]:
    """Return the generated pages that belong to a page in docs/reference."""
    if introduction.parent != REFERENCE:
        return []
    return sorted(introduction.with_suffix("").glob("*.md"), key=title)


def mark_definitions() -> Definitions:
    definitions = Definitions()
    # Search ranks a name's first definition highest, so errors.md must precede http.md, and
    # monitoring.md must precede alerts.md.
    for page in sorted((PAGES / "docs").rglob("*.md"), key=lambda p: (p.parent == REFERENCE, p), reverse=True):
        page.write_text(definitions.mark_rows(url(page), page.read_text()))
    for page in REFERENCE / "cox.md", REFERENCE / "coxswain.md":
        page.write_text(definitions.mark_flags(url(page), page.read_text()))
    return definitions


def label_cells(table: re.Match[str]) -> str:
    """Return a table's HTML with the column's title on each cell, which a phone shows instead."""
    titles = cycle(html.escape(plain(th)) for th in re.findall(r"<th\b.*?</th>", table[0]))
    return re.sub(r"<td\b", lambda _: f'<td data-label="{next(titles)}"', table[0])


def finish_html(definitions: Definitions) -> None:
    for page in sorted(SITE.rglob("*.html")):
        text = re.sub(r"<table>.*?</table>", label_cells, page.read_text(), flags=re.DOTALL)
        if page.parent == SITE / "docs/reference/go":
            text = definitions.move_go_anchors(str(page.relative_to(SITE)), page.stem, text)
        elif not page.is_relative_to(SITE / "source"):
            text = transcripts.mark(text)
        page.write_text(text)


def install_search(definitions: Definitions) -> None:
    write(SITE / "search/index.json", search.index(SITE, PAGES, definitions.found))
    for script in "dialog.js", "engine.js":
        shutil.copy(f"docs/site/{script}", SITE / "search")
    for library, script, terms in ("minisearch", "dist/es/index.js", "LICENSE.txt"), ("stemmer", "index.js", "license"):
        source = LIBRARIES / library
        write(SITE / f"search/{library}.js", f"/*\n{(source / terms).read_text()}*/\n{(source / script).read_text()}")


def main() -> None:
    for directory in BUILD, SITE:
        shutil.rmtree(directory, ignore_errors=True)
    copy_pages()
    generate_references()
    for page in REFERENCE.glob("*.md"):
        write(page, "".join(f"\n- [{title(p)}]({p.relative_to(REFERENCE)})" for p in api_pages(page)))
    definitions = mark_definitions()
    shutil.copy("docs/site/site.css", PAGES)
    write(BUILD / "theme/main.html", Path("docs/site/main.html").read_text())
    settings = Path("docs/site/mkdocs.yml").read_text()
    write(BUILD / "mkdocs.yml", f"{settings}nav: {json.dumps(navigation())}\n")
    if subprocess.call([sys.executable, "-m", "zensical", "build", "--strict"], cwd=BUILD):
        sys.exit(f"Zensical failed; the pages that it names are in {PAGES}")
    (BUILD / "site").rename(SITE)
    finish_html(definitions)
    install_search(definitions)
    print(f"To read the site, run: python3 -m http.server --bind 127.0.0.1 --directory {SITE}")


if __name__ == "__main__":
    main()
