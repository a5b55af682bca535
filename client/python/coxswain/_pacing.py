"""Keeping a session alive while handlers that resume together block the event loop in turn.

The loop runs every ready task before it looks at timers and sockets, so their times add up.
"""

import asyncio
import types
from collections.abc import Awaitable, Generator
from typing import Any

from ._runtime import now
from ._session import Session

RECHECK = 0.005  # seconds between a paused handler's looks at the session


@types.coroutine
def paced(work: Awaitable[object], session: Session) -> Generator[Any, Any]:
    """Await work, but wait for a renewal before it resumes if its job would otherwise be at risk.

    Its own timeouts keep running meanwhile, so it must not be paused for any lesser reason.
    """

    async def run() -> None:
        await work

    steps = run()
    error: BaseException | None = None
    while True:
        began = now()
        try:
            awaited = steps.send(None) if error is None else steps.throw(error)
        except StopIteration:
            return
        finally:
            error = None
            session.note_blocking(now() - began)
        try:
            try:
                yield awaited
            except Exception as e:  # the awaited future's; a cancellation is passed on at once
                error = e
            while session.starved:
                yield from asyncio.sleep(RECHECK).__await__()
        except BaseException as e:
            error = e
