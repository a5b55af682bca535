"""Makes the copy button of a transcript copy its commands, without the prompts and the output."""

import html
import re

BLOCK = re.compile(r"<pre>(?=(.*?)</pre>)", re.DOTALL)
# As in docs/shell_test.go, "> " continues the previous command.
COMMAND = re.compile(r"^(?:\$|cox>|>) (.*)", re.MULTILINE)


def mark(page: str) -> str:
    """Return a page's HTML with the text to copy in the data-copy attribute of each transcript."""

    def block(match: re.Match[str]) -> str:
        text = html.unescape(re.sub(r"<.*?>", "", match[1]))
        if not re.search(r"^(\$|cox>) ", text, re.MULTILINE):
            return match[0]
        commands = html.escape("\n".join(COMMAND.findall(text)))
        return f'<pre data-copy="{commands}">'

    return BLOCK.sub(block, page)
