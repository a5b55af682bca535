"""Which acquisition of a shared object a release ends, and who may reenter it."""

import asyncio
import itertools
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Generic, TypeVar
from weakref import WeakKeyDictionary

from ._blocks import Block
from ._callsites import Call, CallSite, Stack, call_site, fork_of
from ._owners import (
    Owner,
    bind_owner,
    current_owner,
    owner_stack,
    pending_failures,
    running_owner,
    submitted_failures,
    task_or_thread,
)

T = TypeVar("T")

_made_here: ContextVar[tuple["Caller", ...]] = ContextVar("made_here", default=())
_order = itertools.count()  # of requests and failures


class Caller:
    """Marks the context in which one acquisition was requested.

    A pool lends its threads to unrelated work, but gives each request or greenlet its own context.
    Tasks and asyncio.to_thread inherit a copy.
    """

    def __init__(self, in_block: bool = True) -> None:
        bind_owner()
        self.order = next(_order)
        self.owner = current_owner()
        self.stack = None if in_block else owner_stack()  # no release follows a failed with statement
        self.submitted = not self.owner.is_running
        self.runner: object = task_or_thread()  # None once the acquisition has failed or ended
        self.site = call_site()
        self.pinned_to = threading.current_thread() if self.site and not self.site.is_movable() else None
        # A job such as pool.submit(lock.acquire) only borrows its thread. A method that another thread
        # has stored, as threading.Condition does, also acts for the code that calls it.
        is_job = self.submitted and (self.site is None or self.site.in_pool)
        self.local_owner = None if is_job else running_owner()
        _made_here.set((*[each for each in _made_here.get() if each.runner], self))

    def shares_owner(self, other: "Caller") -> bool:
        """Report whether two acquisitions of one thread and context belong to the same work."""
        if self.submitted and other.submitted:
            return self.owner is other.owner
        return bool(self.local_owner and other.local_owner)

    def competes_with(self, attempt: Call) -> bool:
        """Report whether this acquisition serves its own caller, not the one whose attempt has failed.

        A function that acquires for another thread or task returns, and is not called from there.
        """
        site, runner = self.site, self.runner
        if any(call.repeats(attempt) for call in self.stack or ()):
            return True
        if isinstance(runner, asyncio.Task):
            return not runner.done()
        return site is not None and not site.in_pool and site.is_running()

    def end(self) -> None:
        self.runner = None
        self.site = None  # contexts outlive the acquisition, and must not keep the frame's variables


@dataclass(eq=False)
class Entry(Generic[T]):
    """One acquisition that has not been released."""

    caller: Caller
    value: T
    in_block: bool  # only __exit__ ends it
    block: Block | None = None  # unless __enter__ was called by hand
    leave: Callable[[], None] | None = None
    scope: asyncio.Timeout | None = None


class Entries(Generic[T]):
    """The acquisitions of one object. It takes no lock, because signal handlers may use it."""

    def __init__(self) -> None:
        self._all: list[Entry[T]] = []
        # The order and stack of the last acquire, for owners that it has left with nothing to release.
        self._failed: WeakKeyDictionary[Owner, tuple[int, Stack]] = WeakKeyDictionary()

    def values(self) -> list[T]:
        return [entry.value for entry in self._all[:]]

    def add(self, entry: Entry[T]) -> Entry[T]:
        self._all.append(entry)
        if not entry.in_block:
            self._failed.pop(entry.caller.owner, None)
        return entry

    @contextmanager
    def attempt(self, caller: Caller) -> Iterator[None]:
        """Surround an acquisition, so that a release can recognize its failure."""
        try:
            yield
        except BaseException as e:
            caller.end()
            order = next(_order)
            e.__dict__["_failed_to_acquire"] = {id(self): order}
            if caller.stack and not self._has_acquired(caller.owner):
                self._failed[caller.owner] = order, caller.stack
            raise

    def _has_acquired(self, owner: Owner) -> bool:
        return any(entry.caller.owner is owner and not entry.in_block for entry in self._all[:])

    def reentered_by(self, caller: Caller) -> T | None:
        """Return what the same task or thread has acquired in this context."""
        for entry in _of_this_context(self._all[::-1]):
            if entry.caller.runner is caller.runner and entry.caller.shares_owner(caller):
                return entry.value
        return None

    def held_around_loop(self) -> T | None:
        """Return what this thread acquired before it ran the current task, unless a task has reentered it.

        The thread cannot continue until its event loop returns, so one task at a time may act for it.
        """
        for entry in _of_this_context(self._all[::-1]):
            if entry.caller.runner is threading.current_thread() and entry.caller.local_owner:
                users = [each.caller.runner for each in self._all[:] if each.value is entry.value]
                return None if any(isinstance(user, asyncio.Task) for user in users) else entry.value
        return None

    def held_by_blocked_tasks(self) -> Iterator[T]:
        """Yield the holds of the with blocks that cannot end while this thread waits."""
        for entry in self._all[:]:
            task = entry.caller.runner
            is_unfinished = isinstance(task, asyncio.Task) and not task.done()
            if entry.block and is_unfinished and entry.caller.pinned_to is threading.current_thread():
                yield entry.value

    def end_block(self, block: Block) -> Entry[T]:
        """Remove the entry of block, or else the one that a bare __exit__ stands for."""
        blocks = [entry for entry in self._all[:] if entry.in_block]
        if paired := [entry for entry in blocks if entry.block is block]:
            return self.remove_first(paired)
        candidates = [entry for entry in blocks if entry.block is None] or blocks
        site = call_site() if _has_several_values(candidates) else None
        if site is None:
            return self.remove_first(self._by_preference(candidates))
        if started := _started_at(site, candidates):
            return self.remove_first(started[::-1])
        raise RuntimeError(
            "cannot tell which with block is ending, so nothing was released; call __enter__ and __exit__ "
            "from one function or ExitStack, or give each block its own object"
        )

    def releasable(self) -> list[Entry[T]]:
        """List the entries that a release may end, the best first."""
        acquired, owner = [entry for entry in self._all[:] if not entry.in_block], current_owner()
        own = [entry for entry in acquired if entry.caller.owner is owner]
        site = call_site()
        started = _started_at(site, acquired) if site else []
        is_local = any(entry.caller.local_owner is running_owner() for entry in acquired)
        is_job = site is not None and site.in_pool and not owner.is_running  # its thread proves nothing
        if acquired and (is_job or not (is_local or started)) and self._is_stray(owner, acquired):
            raise RuntimeError(
                "cannot release a lock that this thread or task has failed to acquire; "
                "to release for another, call the hold's release()"
            )
        return started[::-1] + own[::-1] if started else self._by_preference(acquired)

    def _is_stray(self, owner: Owner, acquired: list[Entry[T]]) -> bool:
        """Report whether a release follows a failed acquire, or is handling its exception.

        A hold that was requested after that may be the owner's, through a function that it gave to
        a pool or task, so it is protected only if its caller is a competitor.
        """
        failure = pending_failures().get(id(self))
        if not owner.is_running:
            if _all_precede(acquired, failure):
                return True  # threads that share a stored method also share its owner
            failure = submitted_failures().get(id(self))
        if self._has_acquired(owner):
            return False
        if _all_precede(acquired, failure):
            return True
        order, stack = self._failed.get(owner, (0, []))
        attempt = fork_of(stack, owner_stack()) if stack else None
        return attempt is not None and all(
            entry.caller.order < order or entry.caller.competes_with(attempt) for entry in acquired
        )

    def release_value(self, value: T) -> None:
        """Remove the latest entry that acquire has made for value."""
        own = [entry for entry in self._all[::-1] if entry.value is value and not entry.in_block]
        self.remove_first(own)

    def _by_preference(self, entries: list[Entry[T]]) -> list[Entry[T]]:
        """List the caller's entries from the latest, and then the others if there is only one hold."""
        owner, inherited = current_owner(), _of_this_context(entries)
        # Threads may share a bound method, so a submitted call prefers the running thread's entries.
        own = [entry for entry in inherited if entry.caller.owner is owner or entry.caller.owner.is_running]
        own = own or [entry for entry in entries if entry.caller.owner is owner]
        # As in try: lock.acquire(), finally: lock.release()
        failed = _all_precede(entries, pending_failures().get(id(self)))
        if not _has_several_values(entries):
            return (own or inherited)[::-1] + ([] if failed else entries)
        if not (own or failed):
            own = [entry for entry in entries if entry.caller.runner is task_or_thread()]
        if not own:
            raise RuntimeError(
                "cannot release one of several holds that other callers have acquired; "
                "call the hold's release()"
            )
        return own[::-1]

    def remove_first(self, entries: list[Entry[T]]) -> Entry[T]:
        for entry in entries:
            try:
                self._all.remove(entry)
            except ValueError:  # another thread has just removed it
                continue
            entry.caller.end()
            return entry
        raise RuntimeError(
            "cannot release what was not acquired, was already released, or belongs to a with block"
        )


def _all_precede(entries: list[Entry[T]], order: int | None) -> bool:
    return order is not None and all(entry.caller.order < order for entry in entries)


def _has_several_values(entries: list[Entry[T]]) -> bool:
    return any(entry.value is not entries[0].value for entry in entries)


def _started_at(site: CallSite, entries: list[Entry[T]]) -> list[Entry[T]]:
    sites = [(entry, start) for entry in entries if (start := entry.caller.site)]
    direct = [entry for entry, start in sites if start.frame is site.frame]
    return direct or [entry for entry, start in sites if start.origin is site.origin]


def _of_this_context(entries: list[Entry[T]]) -> list[Entry[T]]:
    callers = set(_made_here.get())
    return [entry for entry in entries if entry.caller in callers]
