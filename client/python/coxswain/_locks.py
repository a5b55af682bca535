"""Reusable locks for asyncio, and the bookkeeping that blocking locks share with them."""

import asyncio
import functools
import threading
from collections.abc import Callable, Coroutine
from contextlib import AsyncContextDecorator
from dataclasses import dataclass
from typing import Any, Generic, TypeVar
from weakref import WeakSet

from ._blocks import Site, ambiguous_exit, call_site, started_at
from ._contender import Contender
from ._errors import WaitTimeout
from ._holds import Hold
from ._session import Grant
from ._writes import enter_block, leave_block

H = TypeVar("H", bound=Hold, covariant=True)


@dataclass(eq=False)
class Entry(Generic[H]):
    """One acquisition that has not been released."""

    owner: object  # a thread or task
    site: Site
    hold: H
    in_block: bool  # only the end of its with block releases it
    leave: Callable[[], None] | None = None
    scope: asyncio.Timeout | None = None


class Entries(Generic[H]):
    """The acquisitions of one lock object, which threads or tasks may share.

    The methods that remove an entry also report whether it was its hold's last.
    """

    def __init__(self, reentrant: bool) -> None:
        self._reentrant = reentrant
        self._all: list[Entry[H]] = []
        self._acquirers: WeakSet[object] = WeakSet()  # owners that have called acquire

    def begin(self, owner: object, site: Site, in_block: bool) -> Entry[H] | None:
        """Note an attempt to acquire, and return its entry if it reenters a hold of this process."""
        if not in_block:
            self._acquirers.add(owner)
        outer = next((entry for entry in self._all[::-1] if entry.owner is owner), None)
        if not self._reentrant or outer is None or outer.hold._grant.session.transport.inherited:
            return None
        outer.hold.check()
        return self.add(Entry(owner, site, outer.hold, in_block))

    def add(self, entry: Entry[H]) -> Entry[H]:
        self._all.append(entry)
        entry.hold._remove_entry = self._remove_acquired
        return entry

    def end_block(self, site: Site) -> tuple[Entry[H], bool]:
        """Remove the entry of the with block at site, or else of the only one."""
        blocks = [entry for entry in self._all[:] if entry.in_block]
        found = started_at(site, blocks) or _if_one_hold(blocks)
        if not found:
            raise ambiguous_exit()
        return found[-1], self._remove(found[-1])

    def release(self, owner: object, site: Site) -> tuple[Entry[H], bool]:
        """Remove the entry that site, or else owner, has acquired.

        An owner that has never called acquire may remove another's, if that is the only hold.
        """
        acquired = [entry for entry in self._all[:] if not entry.in_block]
        found = started_at(site, acquired) or [entry for entry in acquired if entry.owner is owner]
        if not found and owner not in self._acquirers:
            found = _if_one_hold(acquired)
        if not found:
            raise RuntimeError(
                "cannot release a lock that this thread or task has not acquired with acquire(), or has "
                "already released; to release for another, call the hold's release()"
            )
        return found[-1], self._remove(found[-1])

    def _remove_acquired(self, hold: Hold) -> bool:
        for entry in self._all[::-1]:
            if entry.hold is hold and not entry.in_block:
                return self._remove(entry)
        raise RuntimeError("cannot release a hold that was already released, or belongs to a with block")

    def _remove(self, entry: Entry[H]) -> bool:
        self._all.remove(entry)
        return all(other.hold is not entry.hold for other in self._all[:])

    def any_valid(self) -> bool:
        return any(entry.hold.valid for entry in self._all[:])


def _if_one_hold(entries: list[Entry[H]]) -> list[Entry[H]]:
    return entries if len({entry.hold for entry in entries}) == 1 else []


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

    def acquire(self, blocking: bool = True, timeout: float | None = None) -> Coroutine[Any, Any, H | None]:
        """Wait for the hold, and raise WaitTimeout after timeout seconds, by default the lock's.

        If blocking is false, return None instead of waiting. Unlike in an async with block, a loss
        does not cancel the task.
        """
        return self._acquire(_caller(), call_site(), blocking, timeout)

    def release(self) -> Coroutine[Any, Any, None]:
        """Give up the hold that acquire returned, and raise HoldLost if it had been lost."""
        return self._release(_caller(), call_site())

    def locked(self) -> bool:
        """Report whether a valid hold was acquired through this object and not released."""
        return self._entries.any_valid()

    async def __aenter__(self) -> H:
        entry = await self._enter(_caller(), call_site(), self._timeout, in_block=True)
        grant = entry.hold._grant
        entry.scope = await asyncio.timeout(None).__aenter__()
        entry.leave = grant.on_lost(functools.partial(entry.scope.reschedule, 0))
        enter_block(grant)
        return entry.hold

    async def __aexit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        entry, last = self._entries.end_block(call_site())
        if entry.scope and entry.leave:
            entry.leave()
            leave_block(entry.hold._grant)
            try:
                await entry.scope.__aexit__(type(error) if error else None, error, None)
            except TimeoutError:  # the loss has cancelled the block
                entry.hold._grant.refute("it was lost while its item was being acknowledged")
                error = None
        await entry.hold._exit(last, error)

    async def _acquire(self, owner: object, site: Site, blocking: bool, timeout: float | None) -> H | None:
        try:
            return (await self._enter(owner, site, self._limit(blocking, timeout), in_block=False)).hold
        except WaitTimeout:
            if blocking:
                raise
            return None

    async def _release(self, owner: object, site: Site) -> None:
        entry, last = self._entries.release(owner, site)
        await entry.hold._exit(last, None)

    def _limit(self, blocking: bool, timeout: float | None) -> float | None:
        if not blocking and timeout is not None:
            raise ValueError("a non-blocking acquire cannot have a timeout")
        if not blocking:
            return 0
        return self._timeout if timeout is None else timeout

    async def _enter(self, owner: object, site: Site, timeout: float | None, in_block: bool) -> Entry[H]:
        entry = self._entries.begin(owner, site, in_block)
        if entry:
            return entry
        contender = self._contender()
        try:
            grant = await contender.acquire(timeout)
        except GeneratorExit:  # the task is being destroyed, and cannot wait
            raise
        except BaseException:
            await contender.release()
            raise
        return self._entries.add(Entry(owner, site, self._kind(contender, grant), in_block))


def _caller() -> object:
    """Identify who calls acquire or release. Another task may await the result, as in wait_for."""
    task = asyncio.current_task() if asyncio._get_running_loop() else None
    return task or threading.current_thread()
