"""Keeping a session alive while handlers that resume together block the event loop in turn.

The loop runs every ready task before it looks at timers and sockets, so their times add up.
"""

import asyncio
import math
import types
from collections.abc import Awaitable, Generator
from typing import TYPE_CHECKING, Any

from ._runtime import now

if TYPE_CHECKING:
    from ._session import Session

RECHECK = 0.005  # seconds between a paused handler's looks at the session
RENEWAL_SHARE = 1 / 8  # of the TTL, which blocking handlers must leave for a renewal


class Pacing:
    """How long the handlers of one session have recently blocked the loop."""

    def __init__(self) -> None:
        self._longest_step = 0.0  # seconds for which a handler has run without awaiting
        self._longest_step_at = -math.inf
        self._turn_length = 0.0  # seconds for which handlers have run in this iteration of the loop

    def note_blocking(self, session: Session, seconds: float) -> None:
        """Record that a handler has just occupied the loop."""
        loop = asyncio._get_running_loop()  # there is none if the handler is being destroyed
        if loop and not self._turn_length:
            loop.call_soon(setattr, self, "_turn_length", 0.0)
        self._turn_length += seconds
        if self._turn_length >= session.ttl / 2:  # more than programs may block for, so it counts as one step
            seconds = self._turn_length
        if seconds >= self._longest_step or self._longest_step_at < session.renewed:
            self._longest_step, self._longest_step_at = seconds, now()

    def starves(self, session: Session) -> bool:
        """Report whether another step as long as the longest since the last renewal could lose the holds."""
        return (
            self._longest_step_at > session.renewed
            and 0 < session.remaining() < self._longest_step + session.ttl * RENEWAL_SHARE
            and session.overdue
            and session.transport.states.current == "connected"
        )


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
            session.pacing.note_blocking(session, now() - began)
        try:
            try:
                yield awaited
            except Exception as e:  # the awaited future's; a cancellation is passed on at once
                error = e
            while session.pacing.starves(session):
                yield from asyncio.sleep(RECHECK).__await__()
        except BaseException as e:
            error = e
