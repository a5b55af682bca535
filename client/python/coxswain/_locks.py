"""Reusable locks for asyncio. Blocking locks wrap them."""

import asyncio
import functools
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, cast

from ._blocks import Block, adopt_block, block_exit
from ._contender import Contender
from ._decorator import AsyncDecorator
from ._entries import Caller, Entries, Entry
from ._errors import WaitTimeout
from ._holds import Hold
from ._session import Grant
from ._unused import Unused
from ._values import Claim
from ._writes import enter_block, leave_block


async def no_claims() -> list[Claim]:
    raise TypeError("a queue has no contenders; use queue_length")


class Lock[H: Hold](AsyncDecorator):
    """A lock, semaphore, election or queue, for async with or for acquire and release.

    It can be reused and shared by tasks. Each acquisition waits for its own turn.
    """

    def __init__(
        self,
        contender: Callable[[], Contender],
        kind: Callable[[Contender, Grant], H],
        timeout: float | None,
        claims: Callable[[], Awaitable[list[Claim]]],
        reentrant: bool = False,
    ) -> None:
        self._contender, self._kind, self._timeout = contender, kind, timeout
        self._claims, self._reentrant = claims, reentrant
        self._entries: Entries[Hold] = Entries()  # Entries[H] would make Lock invariant
        self._unused = Unused("nothing is held without a with block or acquire()")

    def acquire(self, blocking: bool = True, timeout: float | None = None) -> Coroutine[Any, Any, H | None]:
        """Wait for the hold, and raise WaitTimeout after timeout seconds, by default the lock's.

        If blocking is false, return None instead of waiting. Unlike in an async with block, a loss
        does not cancel the task.
        """
        caller = Caller()  # another task may await the result, as in wait_for
        return self._acquire(caller, blocking, timeout)

    def release(self) -> Coroutine[Any, Any, None]:
        """End the caller's hold from acquire, or else the only one. Raise HoldLost if it is lost.

        Raise RuntimeError if that leaves a choice of holds, or if the caller's own acquire failed.
        """
        return self._release(self._entries.releasable())  # another task may await it, as in shield

    def locked(self) -> bool:
        """Report whether this object has a valid hold. To ask about all clients, call contenders."""
        return any(hold.valid for hold in self._entries.values())

    async def contenders(self) -> list[Claim]:
        """List the holders and then the waiters, of all clients."""
        self._unused.message = None
        return await self._claims()

    async def __aenter__(self) -> H:
        block, caller = adopt_block(self), Caller()
        hold = await self._obtain(caller, self._timeout)
        entry = self._add(Entry(caller, hold, True, block))
        grant = hold._grant
        entry.scope = await asyncio.timeout(None).__aenter__()
        entry.leave = grant.on_lost(functools.partial(entry.scope.reschedule, 0))
        enter_block(grant)
        return hold

    async def _end_block(self, block: Block, error: BaseException | None) -> None:
        entry = self._entries.end_block(block)
        hold, last = entry.value, self._is_unused(entry.value)
        if entry.scope and entry.leave:
            entry.leave()
            leave_block(hold._grant)
            try:
                await entry.scope.__aexit__(type(error) if error else None, error, None)
            except TimeoutError:  # the loss has cancelled the block
                hold._grant.refute("it was lost while its item was being acknowledged")
                error = None
        await hold._exit(last, error)

    __aexit__ = block_exit(_end_block)

    async def _acquire(self, caller: Caller, blocking: bool, timeout: float | None) -> H | None:
        try:
            hold = await self._obtain(caller, self._limit(blocking, timeout))
        except WaitTimeout:
            if blocking:
                raise
            return None
        self._add(Entry(caller, hold, in_block=False))
        return hold

    async def _release(self, candidates: list[Entry[Hold]]) -> None:
        hold = self._entries.remove_first(candidates).value
        await hold._exit(self._is_unused(hold), None)

    def _limit(self, blocking: bool, timeout: float | None) -> float | None:
        if not blocking and timeout is not None:
            raise ValueError("a non-blocking acquire cannot have a timeout")
        if not blocking:
            return 0
        return self._timeout if timeout is None else timeout

    async def _obtain(self, caller: Caller, timeout: float | None) -> H:
        with self._entries.attempt(caller):
            if hold := self._reenter(caller):
                return hold
            contender = self._contender()
            try:
                return self._kind(contender, await contender.acquire(timeout))
            except GeneratorExit:  # the task is being destroyed, and cannot wait
                raise
            except BaseException:
                await contender.release()
                raise

    def _reenter(self, caller: Caller, blocks_thread: bool = False) -> H | None:
        """Return the hold that caller already has in this process, if the lock is reentrant."""
        if not self._reentrant:
            return None
        hold = self._entries.reentered_by(caller)
        if hold is None and blocks_thread and isinstance(caller.runner, asyncio.Task):
            hold = self._entries.held_around_loop()
        if hold is None or hold._grant.session.transport.inherited:
            return None
        hold.check()
        return cast(H, hold)

    def _add(self, entry: Entry[Hold]) -> Entry[Hold]:
        self._unused.message = None
        entry.value._remove_entry = self._remove_entry
        return self._entries.add(entry)

    def _remove_entry(self, hold: Any) -> bool:
        """Remove one acquisition of hold, and report whether it was the last."""
        self._entries.release_value(hold)
        return self._is_unused(hold)

    def _is_unused(self, hold: Hold) -> bool:
        return not self._reentrant or hold not in self._entries.values()
