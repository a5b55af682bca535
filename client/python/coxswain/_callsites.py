"""Telling apart the holds of one object by the function that acquired them.

A bare release() or __exit__() names no hold. If two generators on one thread each hold a permit of
one semaphore, only the frame shows which of them is releasing, and programs written for 1e8661df
rely on that. The frame also shows whether a pool runs a bound method as a job of its own.
"""

import inspect
import itertools
import sys
import weakref
from types import CodeType, FrameType
from typing import NamedTuple

DELEGATES = {"__enter__", "__exit__", "__aenter__", "__aexit__", "enter_context", "enter_async_context"}
POOLS = {"concurrent.futures.thread", "multiprocessing.pool"}


class Call(NamedTuple):
    """A call in progress. Unlike a frame, it keeps no variable alive."""

    function: object
    code: CodeType
    offset: int

    def position(self) -> object:
        """Return the lines and columns. The interpreter may run one call at several offsets."""
        return next(itertools.islice(self.code.co_positions(), self.offset // 2, None), None)

    def repeats(self, other: "Call") -> bool:
        return self.function == other.function and self.position() == other.position()


Stack = list[Call]  # outermost first


class CallSite(NamedTuple):
    frame: FrameType
    origin: object  # the frame or ExitStack on whose behalf a wrapper has made the call

    @property
    def in_pool(self) -> bool:
        return self.frame.f_globals.get("__name__") in POOLS

    def is_running(self) -> bool:
        """Report whether some thread is still in the function that has made the call."""
        for innermost in sys._current_frames().values():
            frame: FrameType | None = innermost
            while frame:
                if frame is self.frame:
                    return True
                frame = frame.f_back
        return False

    def is_movable(self) -> bool:
        """Report whether a block that is starting belongs to a generator or ExitStack.

        Another thread may end those. A contextmanager's generator stands for the code that enters it.
        """
        frame = self.frame
        while frame.f_back and "__enter__" in (frame.f_code.co_name, frame.f_back.f_code.co_name):
            frame = frame.f_back
        return frame.f_code.co_name == "enter_context" or bool(frame.f_code.co_flags & inspect.CO_GENERATOR)


def call_site() -> CallSite | None:
    """Return where the program has called this package, or None if no Python code has, as under atexit."""
    frame = inspect.currentframe()
    while frame and frame.f_globals.get("__package__") == __package__:
        frame = frame.f_back
    return CallSite(frame, _origin(frame)) if frame else None


def call_stack() -> Stack:
    """Return the calls through which the program has reached this package."""
    site = call_site()
    frame = site.frame if site else None
    stack: Stack = []
    while frame:
        stack.append(Call(_function(frame), frame.f_code, frame.f_lasti))
        frame = frame.f_back
    return stack[::-1]


def fork_of(first: Stack, second: Stack) -> Call | None:
    """Return the call at which first parts from second, if they part within one function.

    The stacks of a pool's jobs do not: one call in the pool runs different functions.
    """
    for call, other in zip(first, second, strict=False):
        if call.function != other.function:
            return None
        if not call.repeats(other):
            return call
    return None


def _function(frame: FrameType) -> object:
    if frame.f_code.co_name in DELEGATES:
        return None  # a with statement calls both from one position
    # A pool's jobs may run the same function.
    match frame.f_globals.get("__name__"), frame.f_code.co_qualname:
        case "concurrent.futures.thread", "_WorkItem.run":
            return weakref.ref(frame.f_locals["self"])
        case "multiprocessing.pool", "worker":
            return frame.f_locals.get("job"), frame.f_locals.get("i")
    return frame.f_code


def _origin(frame: FrameType) -> object:
    while frame.f_code.co_name in DELEGATES and frame.f_back:
        if frame.f_globals.get("__name__") == "contextlib":
            # Unlike the stack itself, its callbacks keep their identity after pop_all.
            callbacks = getattr(frame.f_locals.get("self"), "_exit_callbacks", None)
            if callbacks is not None:
                return callbacks
        frame = frame.f_back
    return frame
