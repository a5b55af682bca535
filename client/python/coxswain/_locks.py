"""Reusable locks for asyncio, and the bookkeeping that blocking locks share with them."""

import asyncio
import functools
from collections.abc import Callable
from contextlib import AsyncContextDecorator
from dataclasses import dataclass
from typing import Generic, TypeVar

from ._contender import Contender
from ._errors import OutcomeUnknown, WaitTimeout
from ._holds import Hold
from ._session import Grant
from ._writes import enclosing

H = TypeVar("H", bound=Hold, covariant=True)


@dataclass(eq=False)
class Entry(Generic[H]):
    """One acquisition that has not been released."""

    owner: object
    hold: H
    leave: Callable[[], None] | None = None
    scope: asyncio.Timeout | None = None


class Entries(Generic[H]):
    """The acquisitions of one lock object, which threads or tasks may share."""

    def __init__(self, reentrant: bool) -> None:
        self._reentrant = reentrant
        self._all: list[Entry[H]] = []

    def add(self, entry: Entry[H]) -> Entry[H]:
        self._all.append(entry)
        return entry

    def own(self, owner: object) -> Entry[H] | None:
        return next((entry for entry in self._all[::-1] if entry.owner == owner), None)

    def reenter(self, owner: object) -> Entry[H] | None:
        """Add another entry for the hold that owner has, if the lock is reentrant."""
        outer = self.own(owner) if self._reentrant else None
        if outer is None:
            return None
        outer.hold.check()
        return self.add(Entry(owner, outer.hold))

    def remove(self, owner: object) -> tuple[Entry[H], bool]:
        """Remove the entry of owner, or else the only one. Also report whether it was its hold's last."""
        entry = self.own(owner)
        if entry is None and len({other.hold for other in self._all[:]}) == 1:
            entry = self._all[-1]
        if entry is None:
            raise RuntimeError("cannot release a lock that this thread or task has not acquired")
        self._all.remove(entry)
        return entry, all(other.hold is not entry.hold for other in self._all[:])

    def any_valid(self) -> bool:
        return any(entry.hold.valid for entry in self._all[:])


class Lock(AsyncContextDecorator, Generic[H]):
    """A lock, semaphore, election or queue, for async with or for acquire and release.

    It can be reused and shared by tasks. Each acquisition waits for its own turn.
    """

    def __init__(
        self,
        contender: Callable[[], Contender],
        kind: Callable[[Contender, Grant], H],
        timeout: float | None,
        reentrant: bool = False,
    ) -> None:
        self._contender, self._kind, self._timeout = contender, kind, timeout
        self._entries: Entries[H] = Entries(reentrant)

    async def acquire(self, blocking: bool = True, timeout: float | None = None) -> H | None:
        """Wait for the hold, and raise WaitTimeout after timeout seconds, by default the lock's.

        If blocking is false, return None instead of waiting. Unlike in an async with block, a loss
        does not cancel the task.
        """
        try:
            return (await self._enter(self._limit(blocking, timeout))).hold
        except WaitTimeout:
            if blocking:
                raise
            return None

    async def release(self) -> None:
        """Give up the hold, and raise HoldLost if it had been lost."""
        await self._exit(*self._entries.remove(asyncio.current_task()), None)

    def locked(self) -> bool:
        """Report whether a valid hold was acquired through this object and not released."""
        return self._entries.any_valid()

    async def __aenter__(self) -> H:
        entry = await self._enter(self._timeout)
        grant = entry.hold._grant
        entry.scope = await asyncio.timeout(None).__aenter__()
        entry.leave = grant.on_lost(functools.partial(entry.scope.reschedule, 0))
        enclosing.set((*enclosing.get(), grant))
        return entry.hold

    async def __aexit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        entry, last = self._entries.remove(asyncio.current_task())
        if entry.scope and entry.leave:
            entry.leave()
            if last:
                enclosing.set(tuple(grant for grant in enclosing.get() if grant is not entry.hold._grant))
            try:
                await entry.scope.__aexit__(type(error) if error else None, error, None)
            except TimeoutError:  # the loss has cancelled the block
                entry.hold._grant.refute("it was lost while its item was being acknowledged")
                error = None
        await self._exit(entry, last, error)

    def _limit(self, blocking: bool, timeout: float | None) -> float | None:
        if not blocking and timeout is not None:
            raise ValueError("a non-blocking acquire cannot have a timeout")
        if not blocking:
            return 0
        return self._timeout if timeout is None else timeout

    async def _enter(self, timeout: float | None) -> Entry[H]:
        owner = asyncio.current_task()
        if entry := self._entries.reenter(owner):
            return entry
        contender = self._contender()
        try:
            grant = await contender.acquire(timeout)
        except GeneratorExit:  # the task is being destroyed, and cannot wait
            raise
        except BaseException:
            await contender.release()
            raise
        return self._entries.add(Entry(owner, self._kind(contender, grant)))

    async def _exit(self, entry: Entry[H], last: bool, error: BaseException | None) -> None:
        entry.hold._grant.valid()  # notices a lapse
        try:
            if last:
                await entry.hold._contender.release()
        except asyncio.CancelledError:  # it replaces this block's error
            if entry.hold._grant.unsettled or isinstance(error, OutcomeUnknown):
                for outer in enclosing.get():
                    outer.unsettled += 1
            raise
        entry.hold._conclude(error)
