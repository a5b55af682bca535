"""What the two clients' lead methods share."""

import asyncio
import threading
from collections.abc import Iterator
from dataclasses import dataclass, field

from ._contender import Contender
from ._direct import enter_loop
from ._errors import Closed, Error
from ._holds import Hold
from ._runtime import STOP_CHECK
from ._session import Grant
from ._state import States, log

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

    def _acquire_here(self) -> None:
        """Leave every step to the loop, which watches stop."""

    async def release(self) -> None:
        if self._watcher and not self.sessions.transport.inherited:
            await enter_loop()
            self._watcher.cancel()
        await super().release()

    async def _await_stop(self) -> None:
        if isinstance(self.stop, asyncio.Event):
            await self.stop.wait()
        while not self.stop.is_set():  # noqa: ASYNC110 - the loop cannot wait for a threading.Event
            await asyncio.sleep(STOP_CHECK)
        if self._waiting:
            self._waiting.reschedule(0)
        elif self.grant:
            self.grant.lose("lead was stopped")

    async def _abandon(self, grant: Grant) -> None:
        if not self.stop.is_set():  # otherwise no successor may start until the work has ended
            await super()._abandon(grant)


class Term:
    """Surrounds one candidacy, and suppresses the loss of its place, or of its hold during the work."""

    def __init__(self, states: States, stop: Stop | None) -> None:
        self._states, self._stop = states, stop
        self.hold: Hold | None = None
        self._finished = False

    def finish[T](self, result: T) -> T:
        """Record that the work has returned result."""
        self._finished = bool(self.hold and self.hold.valid)  # otherwise the loss may be why it returned
        return result

    def __enter__(self) -> None:
        pass

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> bool:
        if self._finished or not isinstance(error, Error):
            return False
        if not (self.hold._explains(error) if self.hold else error.code == "Lost"):
            return False
        if self._stop and self._stop.is_set():
            return True
        if self._states.current == "closed":
            raise Closed("the client is closed") from error
        log.warning("campaigning again: %s", error)
        return True


def terms(states: States, stop: Stop | None) -> Iterator[Term]:
    while not (stop and stop.is_set()):
        yield Term(states, stop)
