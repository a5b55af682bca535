"""Telling apart the holds of one object by the function that acquired them.

A bare release() or __exit__() names no hold. If two generators on one thread each hold a permit of
one semaphore, only the frame shows which of them is releasing, and programs written for 1e8661df
rely on that. The frame also shows whether a pool runs a bound method as a job of its own.
"""

import inspect
import weakref
from types import FrameType
from typing import NamedTuple

DELEGATES = {"__enter__", "__exit__", "__aenter__", "__aexit__", "enter_context", "enter_async_context"}
POOLS = {"concurrent.futures.thread", "multiprocessing.pool"}

Stack = list[tuple[object, int]]
"""The function and line of each call, outermost first. Unlike frames, it keeps no variable alive."""


class CallSite(NamedTuple):
    frame: FrameType
    origin: object  # the frame or ExitStack on whose behalf a wrapper has made the call

    @property
    def in_pool(self) -> bool:
        return self.frame.f_globals.get("__name__") in POOLS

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
        stack.append((_function(frame), frame.f_lineno))
        frame = frame.f_back
    return stack[::-1]


def is_same_job(first: Stack, second: Stack) -> bool:
    """Report whether two stacks part at different lines of one function.

    Those of a pool's jobs do not: one line of the pool calls different functions.
    """
    for (function, line), (other_function, other_line) in zip(first, second, strict=False):
        if function != other_function:
            return False
        if line != other_line:
            return True
    return False


def _function(frame: FrameType) -> object:
    if frame.f_code.co_name in DELEGATES:
        return None  # a with statement calls both from one line
    if frame.f_code.co_qualname == "_WorkItem.run":
        return weakref.ref(frame.f_locals["self"])  # an executor's jobs may run the same function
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
