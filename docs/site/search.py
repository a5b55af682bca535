"""Writes the entries that engine.js searches: one for each definition, and one for each section."""

import json
import re
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from definitions import Definition, plain

# A heading's level, anchor and title, and its text. Without text, it takes that of its first subsection.
HEADING = re.compile(
    r'<h(\d) id="(.*?)"[^>]*>(.*?)</h\1>(?=(?:\s*<h\d id=.*?</h\d>)*(.*?)(?:<h\d id=|</article>))', re.DOTALL
)
API_PAGE = re.compile(r"docs/reference/(\w+)/(.*)\.html")


def sections(page: str, text: str) -> Iterator[Definition]:
    for _, anchor, heading, body in HEADING.findall(text):
        yield Definition(f"{page}#{anchor}", [plain(heading)], plain(body))


def api_names(page: str, text: str, language: str, module: str, source: str) -> Iterator[Definition]:
    """Yield the sections of an API reference that define a name, under their qualified names."""
    owner = ""  # the TypeScript class or interface whose members follow
    for level, anchor, heading, body in HEADING.findall(text):
        # The generators set an anchor only on a name, and not on a heading such as "Parameters".
        if language != "python" and f"{{#{anchor}}}" not in source:
            continue
        name = plain(heading)
        if language == "go":
            name = f"{module}.{anchor}"
        elif language == "python":
            name = anchor.removeprefix("coxswain._settings.")
        elif language == "typescript" and level == "3":
            namespace = module.partition(".Namespace.")[2]
            name = owner = f"{namespace}.{name.rstrip('()')}".lstrip(".")
        elif language == "typescript":
            name = f"{owner}.{name.rstrip('?()')}"
        # A paragraph with a class lists the base classes.
        paragraph = re.search(r"<p>.*?(?=</?p>|<pre>|$)", body, re.DOTALL)
        yield Definition(f"{page}#{anchor}", [name], plain(paragraph[0] if paragraph else body))


def short_forms(name: str) -> list[str]:
    """Return a name with ever fewer qualifiers, or the leading parts of a route's path."""
    if route := re.fullmatch(r"[A-Z]+ (/.*)", name):
        return [route[1], route[1].partition("/{")[0]]
    # An ordinary word, such as "lock", should find the manual rather than dozens of methods.
    forms = [name[dot.end() :] for dot in re.finditer(r"\.", name)]
    return [form for form in forms if not re.fullmatch(r"[a-z]+", form)]


def index(site: Path, pages: Path, definitions: list[Definition]) -> str:
    """Return the entries in JSON. The type Entry in engine.js describes their fields."""
    found = [(d, False) for d in definitions]  # and whether it is a section
    titles = {}
    for file in site / "index.html", site / "CHANGELOG.html", *sorted(site.glob("docs/**/*.html")):
        page, text = str(file.relative_to(site)), file.read_text()
        top, *below = sections(page, text)
        titles[page] = top.names[0]
        top.names.append(top.names[0].lower())
        if api := API_PAGE.fullmatch(page):
            source = (pages / page).with_suffix(".md").read_text()
            found += [(d, False) for d in (top, *api_names(page, text, api[1], api[2], source))]
        else:
            found += [(top, False), *((d, True) for d in below)]

    entries, repeats = [], Counter[str]()
    for i, (d, is_section) in enumerate(found):
        page, title = d.url.partition("#")[0], d.names[0]
        part, place, weight, short = "Manual", titles[page], 1.0, []
        if api := API_PAGE.fullmatch(page):
            part = place = titles[f"docs/reference/{api[1]}.html"]
            short, weight = short_forms(title), 0.15
        elif page == "CHANGELOG.html":
            weight = 0.005
        elif i < len(definitions):
            # NoQuorum and no-quorum have five definitions, which would displace the remedy.
            spelling = re.sub(r"[\W_]", "", title.lower())
            repeats[spelling] += 1
            weight = 0.6 if repeats[spelling] == 1 else 0.3
        place = f"{place} › {d.command}" if d.command else place
        shown = {"url": d.url, "title": title, "place": place, "part": part, "text": d.text}
        entries.append(shown | {"id": i, "names": [] if is_section else d.names, "short": short, "weight": weight})
    return json.dumps(entries)
