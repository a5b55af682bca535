"""Which acquisition of a shared object a release ends, and who may reenter it."""

import asyncio
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Generic, TypeVar
from weakref import WeakSet

from ._blocks import Block
from ._owners import Owner, current_owner, task_or_thread
from ._state import log

T = TypeVar("T")

_made_here: ContextVar[tuple["Caller", ...]] = ContextVar("made_here", default=())


class Caller:
    """Marks the context in which one acquisition was requested.

    A pool lends its threads to unrelated work, but gives each request or greenlet its own context.
    Tasks and asyncio.to_thread inherit a copy.
    """

    def __init__(self) -> None:
        self.owner = current_owner()
        self.submitted = not self.owner.is_running
        self.runner: object = task_or_thread()  # None once the acquisition has failed or ended
        _made_here.set((*[each for each in _made_here.get() if each.runner], self))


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

    def __init__(self, interchangeable: bool = True) -> None:
        """Entries are interchangeable if each stands for the same thing, unlike queue items."""
        self._interchangeable = interchangeable
        self._all: list[Entry[T]] = []
        self._guessed: WeakSet[T] = WeakSet()  # values that a release chose without evidence
        self._failed: WeakSet[Owner] = WeakSet()  # their last acquire has failed
        self._released: WeakSet[Owner] = WeakSet()  # they have released their last unsubmitted acquire
        self._warned = False

    def values(self) -> list[T]:
        return [entry.value for entry in self._all[:]]

    def add(self, entry: Entry[T]) -> Entry[T]:
        self._all.append(entry)
        if not entry.in_block:
            self._failed.discard(entry.caller.owner)
        return entry

    @contextmanager
    def attempt(self, caller: Caller, in_block: bool = True) -> Iterator[None]:
        """Surround an acquisition, so that a release can recognize its failure."""
        if not (in_block or caller.submitted):
            self._released.discard(caller.owner)
        try:
            yield
        except BaseException as e:
            caller.runner = None
            if not in_block:
                self._failed.add(caller.owner)
            e.__dict__["_failed_to_acquire"] = id(self)
            raise

    def reentered_by(self, caller: Caller) -> T | None:
        """Return what the same task or thread has acquired in this context."""
        for entry in _of_this_context(self._all[::-1]):
            outer = entry.caller
            same_submitter = outer.owner is caller.owner or not (outer.submitted or caller.submitted)
            if outer.runner is caller.runner and same_submitter:
                return entry.value
        return None

    def held_around_loop(self) -> T | None:
        """Return what this thread acquired before it ran the current task, unless a task has reentered it.

        The thread cannot continue until its event loop returns, so one task at a time may act for it.
        """
        for entry in _of_this_context(self._all[::-1]):
            if entry.caller.runner is threading.current_thread() and not entry.caller.submitted:
                users = [each.caller.runner for each in self._all[:] if each.value is entry.value]
                return None if any(isinstance(user, asyncio.Task) for user in users) else entry.value
        return None

    def end_block(self, block: Block) -> Entry[T]:
        """Remove the entry of block. An __exit__ that is called by hand chooses as release does."""
        blocks = [entry for entry in self._all[:] if entry.in_block]
        paired = [entry for entry in blocks if entry.block is block]
        by_hand = [entry for entry in blocks if entry.block is None]
        if not (paired or by_hand) and len({id(entry.value) for entry in blocks}) > 1:
            raise RuntimeError("cannot tell which with block is ending, so nothing was released")
        return self.remove_first(paired or self._by_preference(by_hand or blocks))

    def releasable(self) -> list[Entry[T]]:
        """List the entries that a release may end: this context's from the latest, then the oldest."""
        acquired, owner = [entry for entry in self._all[:] if not entry.in_block], current_owner()
        own = [entry.caller for entry in acquired if entry.caller.owner is owner]
        is_stray = owner in self._released or (owner in self._failed and not own)
        if any(not caller.submitted for caller in own):
            self._released.add(owner)
        elif acquired and is_stray and owner.is_running:
            raise RuntimeError(
                "cannot release a lock that this thread or task has already released or failed to acquire; "
                "to release for another, call the hold's release()"
            )
        return self._by_preference(acquired)

    def release_value(self, value: T) -> Entry[T]:
        """Remove an entry of value. If a release has guessed it, remove the one left over instead."""
        acquired = [entry for entry in self._all[:] if not entry.in_block]
        own = [entry for entry in acquired[::-1] if entry.value is value]
        if own and own[0].caller.owner is current_owner() and not own[0].caller.submitted:
            self._released.add(own[0].caller.owner)
        if not own and value in self._guessed:
            self._guessed.discard(value)
            return self.remove_first(acquired)
        return self.remove_first(own)

    def _by_preference(self, entries: list[Entry[T]]) -> list[Entry[T]]:
        owner, inherited = current_owner(), _of_this_context(entries)
        own = [entry for entry in entries if entry.caller.owner is owner] or inherited
        own = [entry for entry in own if entry in inherited] or own  # threads may share a bound method
        if self._failure_is_pending():  # as in try: lock.acquire(), finally: lock.release()
            return own[::-1]
        if not own and len(entries) > 1 and not self._interchangeable:
            raise RuntimeError("cannot tell which item to release; call the item's release()")
        if not self._warned and len({id(entry.value) for entry in own or entries}) > 1:
            self._warned = True
            log.warning(
                "cannot tell which of several holds to release, so ending the %s; "
                "use a with block or the hold's release() to end a particular one",
                "latest" if own else "oldest",
            )
        return own[::-1] + entries

    def _failure_is_pending(self) -> bool:
        error = sys.exception()
        # asyncio.wait_for and asyncio.timeout replace the cancellation with an error of their own.
        errors = (error, error.__cause__) if error else ()
        return any(getattr(each, "_failed_to_acquire", None) == id(self) for each in errors)

    def remove_first(self, entries: list[Entry[T]]) -> Entry[T]:
        for entry in entries:
            try:
                self._all.remove(entry)
            except ValueError:  # another thread has just removed it
                continue
            entry.caller.runner = None
            is_own = entry.caller.owner is current_owner() or _of_this_context([entry])
            if not is_own and any(other.value is not entry.value for other in entries):
                self._guessed.add(entry.value)
            return entry
        raise RuntimeError(
            "cannot release what was not acquired, was already released, or belongs to a with block"
        )


def _of_this_context(entries: list[Entry[T]]) -> list[Entry[T]]:
    callers = set(_made_here.get())
    return [entry for entry in entries if entry.caller in callers]
