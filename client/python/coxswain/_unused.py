"""Warnings about calls that do nothing until a with block enters their result."""

import opcode
import sys
import warnings

from ._callsites import call_site


class Unused:
    """Warns, at the line that made the call, if it is dropped while message is set.

    With only_discarded, the call must have been a statement of its own. Programs keep locks that
    they turn out not to need.
    """

    def __init__(self, message: str, *, only_discarded: bool = False) -> None:
        self.message: str | None = None
        self._only_discarded = only_discarded
        if site := call_site():
            self._line = site.frame.f_code.co_filename, site.frame.f_lineno
            self._globals = site.frame.f_globals
            self.message = message

    def __del__(self) -> None:
        if self.message and (not self._only_discarded or self._is_discarded()):
            registry = self._globals.setdefault("__warningregistry__", {})  # once per line
            warnings.warn_explicit(self.message, RuntimeWarning, *self._line, registry=registry)

    def _is_discarded(self) -> bool:
        site = None if sys.is_finalizing() else call_site()
        if site is None:
            return False
        code = site.frame.f_code
        drops_result = opcode.opname[code.co_code[site.frame.f_lasti]] == "POP_TOP"
        return drops_result and (code.co_filename, site.frame.f_lineno) == self._line
