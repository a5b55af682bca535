"""Warnings about calls that do nothing until a with block enters their result."""

import inspect
import opcode
import sys
import warnings
from types import FrameType


def _calling_frame() -> FrameType | None:
    """Return the innermost frame outside this package."""
    frame = inspect.currentframe()
    while frame and frame.f_globals.get("__package__") == __package__:
        frame = frame.f_back
    return frame


class Unused:
    """Warns if the call that made it was a statement of its own, unless message has been cleared.

    A result that is dropped later proves nothing: programs keep some that they turn out not to need.
    """

    def __init__(self, message: str) -> None:
        self.message: str | None = None
        if frame := _calling_frame():
            self._line = frame.f_code.co_filename, frame.f_lineno
            self._globals = frame.f_globals
            self.message = message

    def __del__(self) -> None:
        if self.message and self._is_discarded():
            registry = self._globals.setdefault("__warningregistry__", {})  # once per line
            warnings.warn_explicit(self.message, RuntimeWarning, *self._line, registry=registry)

    def _is_discarded(self) -> bool:
        frame = None if sys.is_finalizing() else _calling_frame()
        if frame is None:
            return False
        code = frame.f_code
        drops_result = opcode.opname[code.co_code[frame.f_lasti]] == "POP_TOP"
        return drops_result and (code.co_filename, frame.f_lineno) == self._line
