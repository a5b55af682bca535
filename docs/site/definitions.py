"""Gives each flag, variable, metric and error code an anchor, and records where it is."""

import re
from dataclasses import dataclass, field

import markdown

# The first column of a table defines names if it has one of these titles.
COLUMNS = "Flag and variable|Variable|Metric|Code|Notice|Error name|Header"
TABLE = re.compile(rf"^(\| (?:{COLUMNS}) \|.*\n.*\n)((?:\|.*\n)+)", re.MULTILINE)
# A command's heading, or one of its flags, as internal/frontend/reference writes them.
HELP = re.compile(r"^#+ (?P<command>.*)|^`(?P<syntax>-.*)`\n:   (?P<about>.*)", re.MULTILINE)


@dataclass
class Definition:
    location: str  # a page of the site and an anchor
    names: list[str]  # the first is the title of its search result
    text: str  # HTML


@dataclass
class Definitions:
    found: list[Definition] = field(default_factory=list)

    def mark_rows(self, page: str, text: str) -> str:
        """Return Markdown with an anchor on each name that a table defines."""

        def row(line: str) -> str:
            _, first, rest = line.split("|", 2)
            cells = [cell.strip() for cell in re.split(r"(?<!\\)\|", rest)]
            about = markdown.markdown(" · ".join(filter(None, cells)))
            for name in re.findall(r"`([\w-]+)`", first):
                self.found.append(Definition(f"{page}#{name}", [name], about))
                first = first.replace(f"`{name}`", f"`{name}`{{#{name}}}")
            return f"|{first}|{rest}"

        return TABLE.sub(lambda table: table[1] + "".join(map(row, table[2].splitlines(True))), text)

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
            summary = markdown.markdown(f"`{syntax}` {about}")
            self.found.append(Definition(f"{page}#{anchor}", [f"{command} {f}" for f in flags], summary))
            for escaped in re.findall(r"\$(COX[A-Z\\_]+)", about):
                name = escaped.replace("\\", "")
                if not any(name in d.names for d in self.found):
                    self.found.append(Definition(f"{page}#{name}", [name], summary))
                    about = about.replace(escaped, f"`{name}`{{#{name}}}")
            return f"`{syntax}`{{#{anchor}}}\n:   {about}"

        return HELP.sub(mark, text)

    def move_go_anchors(self, page: str, package: str, text: str) -> str:
        """Return a package's HTML with the anchor of each constant, variable and field on its line.

        Markdown has no anchors within code, so the generator puts them before the declaration.
        """

        def move(match: re.Match[str]) -> str:
            lines = match["code"].split("\n")
            plain = [re.sub(r"<.*?>", "", line).strip() for line in lines]
            for anchor in re.findall(r'id="(.*?)"', match["anchors"]):
                declares = re.compile(rf"(const |var |type .*{{ )?(\w+, )*{anchor.rpartition('.')[2]}\b")
                start = end = [bool(declares.match(line)) for line in plain].index(True)
                while start > 0 and plain[start - 1].startswith("//"):
                    start -= 1
                lines[start] = f'<span id="{anchor}"></span>{lines[start]}'
                about = " ".join(plain[start : end + 1])
                self.found.append(Definition(f"{page}#{anchor}", [f"{package}.{anchor}"], about))
            return match["open"] + "\n".join(lines)

        anchors = r'<div>(?P<anchors>(<span id="[\w.]+"></span>)+)</div>'
        return re.sub(rf"{anchors}(?P<open>.*?<code>)(?P<code>.*?)(?=</code>)", move, text, flags=re.DOTALL)
