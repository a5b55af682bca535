"""Warnings about calls that do nothing until a with block enters their result."""

import opcode
import sys
import warnings

from ._callsites import call_site


class Unused:
    """Warns if the call that made it was a statement of its own, unless message has been cleared.

    A result that is dropped later proves nothing: programs keep some that they turn out not to need.
    """

    def __init__(self, message: str) -> None:
        self.message: str | None = None
        if site := call_site():
            self._line = site.frame.f_code.co_filename, site.frame.f_lineno
            self._globals = site.frame.f_globals
            self.message = message

    def __del__(self) -> None:
        if self.message and self._is_discarded():
            registry = self._globals.setdefault("__warningregistry__", {})  # once per line
            warnings.warn_explicit(self.message, RuntimeWarning, *self._line, registry=registry)

    def _is_discarded(self) -> bool:
        site = None if sys.is_finalizing() else call_site()
        if site is None:
            return False
        code = site.frame.f_code
        drops_result = opcode.opname[code.co_code[site.frame.f_lasti]] == "POP_TOP"
        return drops_result and (code.co_filename, site.frame.f_lineno) == self._line
