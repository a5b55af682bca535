"""What the two clients' lead methods share."""

import asyncio
import threading
from dataclasses import dataclass, field

from ._contender import Contender
from ._errors import Closed, Error
from ._holds import Hold
from ._session import Grant, Sessions
from ._state import log

STOP_CHECK = 0.1  # seconds; the loop cannot wait for a threading.Event

type Stop = asyncio.Event | threading.Event


@dataclass(eq=False)
class Candidate(Contender):
    """A contender that stops waiting, or loses its hold, once stop is set."""

    stop: Stop = field(kw_only=True)
    _watcher: asyncio.Task[None] | None = None
    _waiting: asyncio.Timeout | None = None

    async def acquire(self, timeout: float | None) -> Grant:
        try:
            async with asyncio.timeout(None) as self._waiting:
                self._watcher = self.sessions.transport.spawn(self._await_stop())
                grant = await super().acquire(timeout)
        except TimeoutError:
            raise self._lost() from None
        finally:
            self._waiting = None
        if self.stop.is_set():
            raise self._lost()
        return grant

    async def release(self) -> None:
        if self._watcher and not self.sessions.transport.inherited:
            self._watcher.cancel()
        await super().release()

    async def _await_stop(self) -> None:
        if isinstance(self.stop, asyncio.Event):
            await self.stop.wait()
        while not self.stop.is_set():  # noqa: ASYNC110
            await asyncio.sleep(STOP_CHECK)
        if self._waiting:
            self._waiting.reschedule(0)
        elif self.grant:
            self.grant.lose("lead was stopped")

    async def _abandon(self, grant: Grant) -> None:
        if not self.stop.is_set():  # otherwise no successor may start until the work has ended
            await super()._abandon(grant)


def judge_term(sessions: Sessions, error: Error, hold: Hold | None, stop: Stop | None) -> None:
    """Raise unless error, which has ended an unfinished term, is the loss of its hold or place."""
    if not (hold._explains(error) if hold else error.code == "Lost"):
        raise error
    if stop and stop.is_set():
        return
    if sessions.transport.states.current == "closed":
        raise Closed("the client is closed") from error
    log.warning("campaigning again: %s", error)
