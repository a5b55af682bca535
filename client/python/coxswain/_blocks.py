"""Pairing the end of a with block with its start.

__exit__ gets no token from __enter__. The thread or task does not identify the block either:
generators interleave on one thread, and FastAPI resumes them on any thread of a pool.
"""

import sys
from collections.abc import Sequence
from types import FrameType
from typing import NamedTuple, Protocol, TypeVar

DELEGATES = {"__enter__", "__exit__", "__aenter__", "__aexit__", "enter_context", "enter_async_context"}


class Site(NamedTuple):
    """Where a call was made. The blocks of one site end in the reverse order of their starts."""

    frame: FrameType
    origin: object  # the frame or ExitStack on whose behalf a wrapper has made the call


class _Started(Protocol):
    site: Site


S = TypeVar("S", bound=_Started)


def call_site() -> Site:
    """Return the site that has called the calling function."""
    frame = origin = sys._getframe(2)
    while origin.f_code.co_name in DELEGATES and origin.f_back:
        if origin.f_globals.get("__name__") == "contextlib":
            # Unlike the stack itself, its callbacks keep their identity after pop_all.
            callbacks = getattr(origin.f_locals.get("self"), "_exit_callbacks", None)
            if callbacks is not None:
                return Site(frame, callbacks)
        origin = origin.f_back
    return Site(frame, origin)


def started_at(site: Site, candidates: Sequence[S]) -> list[S]:
    """Return the candidates that were started at site."""
    direct = [each for each in candidates if each.site.frame is site.frame]
    return direct or [each for each in candidates if each.site.origin is site.origin]


def ambiguous_exit() -> RuntimeError:
    return RuntimeError(
        "cannot tell which with block is ending, so nothing was released; call __enter__ and __exit__ "
        "from one function or ExitStack, or give each block its own object"
    )
