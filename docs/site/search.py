"""Adds the definitions to Zensical's search index, and installs ranking.js."""

import html
import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from definitions import Definition

Item = dict[str, Any]

API_SECTION = re.compile(r"docs/reference/(?P<language>\w+)/(?P<module>.*)\.html#(?P<anchor>.*)")


def api_definitions(items: list[Item], pages: Path) -> Iterator[Definition]:
    """Yield the sections of the API references that define a name, under their qualified names."""
    owner = ""  # the TypeScript class or interface whose members follow
    for item in items:
        section = API_SECTION.fullmatch(item["location"])
        if not section:
            continue
        language, module, anchor = section.groups()
        # The generators set an anchor only on a name, and not on a heading such as "Parameters".
        source = (pages / f"docs/reference/{language}/{module}.md").read_text()
        if language != "python" and f"{{#{anchor}}}" not in source:
            continue
        name = html.unescape(re.sub(r"<.*?>", "", item["title"]))
        if language == "go":
            name = f"{module}.{anchor}"
        elif language == "python":
            name = anchor.removeprefix("coxswain._settings.")
        elif language == "typescript" and item["level"] == 3:
            namespace = module.partition(".Namespace.")[2]
            name = owner = f"{namespace}.{name.rstrip('()')}".lstrip(".")
        elif language == "typescript":
            name = f"{owner}.{name.rstrip('?()')}"
        paragraph = re.search(r"<p>(.*?)(</?p>|<pre>|$)", item["text"], re.DOTALL)
        yield Definition(item["location"], [name], paragraph[1] if paragraph else "")


def extend(site: Path, pages: Path, definitions: list[Definition]) -> None:
    file = site / "search.json"
    index = json.loads(file.read_text())
    sections: list[Item] = index["items"]
    paths = {item["location"].partition("#")[0]: item["path"] for item in sections}
    items = [item for item in sections if not API_SECTION.fullmatch(item["location"])]
    for d in [*definitions, *api_definitions(sections, pages)]:
        path = paths[d.location.partition("#")[0]]
        title = html.escape(d.names[0], quote=False)
        items.append({"location": d.location, "title": title, "names": d.names, "text": d.text, "path": path})
    for item in items:
        # The Filters panel lists the tags: the manual's parts, and each reference separately.
        part, *below = item["path"]
        item["tags"] = [below[0] if part == "Reference" else part if below else "Other pages"]
    file.write_text(json.dumps(index | {"items": items}))

    [worker] = site.glob("assets/javascripts/workers/search.*.js")
    worker.write_text(f"{worker.read_text()}\n{Path('docs/site/ranking.js').read_text()}")
