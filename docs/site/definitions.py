"""Gives each flag, variable, metric and error code an anchor, and records where it is."""

import html
import re
from dataclasses import dataclass, field

import markdown

# The first column of a table defines names if it has one of these titles.
COLUMNS = "Flag and variable|Variable|Metric|Code|Notice|Error name|Header|Path"
TABLE = re.compile(rf"^(\| (?:{COLUMNS}) \|.*\n.*\n)((?:\|.*\n)+)", re.MULTILINE)
# A command's heading, or one of its flags, as internal/frontend/reference writes them.
HELP = re.compile(r"^#+ (?P<command>.*)|^`(?P<syntax>-.*)`\n:   (?P<about>.*)", re.MULTILINE)


def plain(markup: str) -> str:
    """Return the text that a reader sees in HTML."""
    markup = re.sub(r'<a class="headerlink".*?</a>|<!--.*?-->', "", markup)
    text = re.sub(r"<[^>]*>", "", re.sub(r"<br ?/?>|</label>", " ", markup))
    return " ".join(html.unescape(text).split())


@dataclass
class Definition:
    url: str  # a page of the site and an anchor
    names: list[str]  # the first is the title of its search result
    text: str
    command: str = ""  # that has this flag


@dataclass
class Definitions:
    found: list[Definition] = field(default_factory=list)

    def mark_rows(self, page: str, text: str) -> str:
        """Return Markdown with an anchor on each name that a table defines."""

        def row(header: str, line: str) -> str:
            _, first, rest = line.split("|", 2)
            cells = {t.strip(): c.strip() for t, c in zip(header.split("|")[2:], re.split(r"(?<!\\)\|", rest))}
            meaning = cells.pop("Meaning", "") or cells.pop("Description", "")
            details = [f"{title}: {cell}" for title, cell in cells.items() if cell]
            about = plain(markdown.markdown(" · ".join(filter(None, [meaning, *details]))))
            for name in re.findall(r"`([\w/-]+)`", first):
                self.found.append(Definition(f"{page}#{name}", [name], about))
                first = first.replace(f"`{name}`", f"`{name}`{{#{name}}}")
            return f"|{first}|{rest}"

        return TABLE.sub(lambda t: t[1] + "".join(row(t[1], line) for line in t[2].splitlines(True)), text)

    def mark_flags(self, page: str, text: str) -> str:
        """Return a program's reference with an anchor on each flag.

        A flag's variable gets one too, unless it is already defined.
        """
        command = ""

        def mark(match: re.Match[str]) -> str:
            nonlocal command
            if match["command"]:
                command = match["command"]
                return match[0]
            syntax, about = match["syntax"], match["about"]
            flags = re.findall(r"(?<!\S)-[\w-]+", syntax)
            flags.sort(key=lambda flag: not flag.startswith("--"))
            anchor = command.replace(" ", "-") + flags[0]
            summary = plain(markdown.markdown(about))
            names = [*flags, *(f"{command} {flag}" for flag in flags)]
            self.found.append(Definition(f"{page}#{anchor}", names, summary, command))
            for escaped in re.findall(r"\$(COX[A-Z\\_]+)", about):
                name = escaped.replace("\\", "")
                if not any(name in d.names for d in self.found):
                    self.found.append(Definition(f"{page}#{name}", [name], summary, command))
                    about = about.replace(escaped, f"`{name}`{{#{name}}}")
            return f"`{syntax}`{{#{anchor}}}\n:   {about}"

        return HELP.sub(mark, text)

    def move_go_anchors(self, page: str, package: str, text: str) -> str:
        """Return a package's HTML with the anchor of each constant, variable and field on its line.

        Markdown has no anchors within code, so the generator puts them before the declaration.
        """

        def move(match: re.Match[str]) -> str:
            lines = match["code"].split("\n")
            shown = [plain(line) for line in lines]
            for anchor in re.findall(r'id="(.*?)"', match["anchors"]):
                declares = re.compile(rf"(const |var |type .*{{ )?(\w+, )*{anchor.rpartition('.')[2]}\b")
                start = end = [bool(declares.match(line)) for line in shown].index(True)
                while start > 0 and shown[start - 1].startswith("//"):
                    start -= 1
                # The theme lays out code as a grid if it contains a span with an ID.
                lines[start] = f'<a id="{anchor}"></a>{lines[start]}'
                comments = [line.partition("// ")[2] for line in shown[start : end + 1]]
                about = re.sub(r"\B\[([\w.]+)\]\B", r"\1", " ".join(comments)).strip() or shown[end]
                if code := re.search(r"= wire\.Code(\w+)$", about):
                    about = next((d.text for d in self.found if d.names == [code[1]]), about)
                self.found.append(Definition(f"{page}#{anchor}", [f"{package}.{anchor}"], about))
            return match["open"] + "\n".join(lines)

        anchors = r'<div>(?P<anchors>(<span id="[\w.]+"></span>)+)</div>'
        return re.sub(rf"{anchors}(?P<open>.*?<code>)(?P<code>.*?)(?=</code>)", move, text, flags=re.DOTALL)
