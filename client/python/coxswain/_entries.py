"""Which acquisition of a shared object a release ends, and who may reenter it.

A with block, an ExitStack and hold.release() end exactly their own hold. lock.release() and a bare
__exit__ name no hold, so they end the caller's own, or else the only one. They raise RuntimeError if
that leaves a choice, or if the caller has no hold and its last acquisition failed.
"""

import asyncio
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from weakref import WeakSet

from ._blocks import Block
from ._owners import (
    Owner,
    current_owner,
    pending_failures,
    running_owner,
    submitted_failures,
    task_or_thread,
)

_made_here: ContextVar[tuple[Caller, ...]] = ContextVar("made_here", default=())


class Caller:
    """Marks the context in which one acquisition was requested.

    A pool lends its threads to unrelated work, but gives each request or greenlet its own context.
    Tasks and asyncio.to_thread inherit a copy.
    """

    def __init__(self) -> None:
        self.owner = current_owner()
        self.submitter = None if self.owner.is_running else self.owner
        self.thread = threading.current_thread()
        self.runner: object = task_or_thread()  # None once the acquisition has failed or ended
        _made_here.set((*[each for each in _made_here.get() if each.runner], self))


@dataclass(eq=False)
class Entry[T]:
    """One acquisition that has not been released."""

    caller: Caller
    value: T
    in_block: bool  # only __exit__ ends it
    block: Block | None = None  # unless __enter__ was called by hand
    leave: Callable[[], None] | None = None
    scope: asyncio.Timeout | None = None


class Entries[T]:
    """The acquisitions of one object. It takes no lock, because signal handlers may use it."""

    def __init__(self) -> None:
        self._all: list[Entry[T]] = []
        self._failed: WeakSet[Owner] = WeakSet()  # owners that have not called acquire since a failure

    def values(self) -> list[T]:
        return [entry.value for entry in self._all[:]]

    def add(self, entry: Entry[T]) -> Entry[T]:
        self._all.append(entry)
        if not entry.in_block:
            self._failed.discard(entry.caller.owner)
        return entry

    @contextmanager
    def attempt(self, caller: Caller) -> Iterator[None]:
        """Surround an acquisition, so that a release can recognize its failure."""
        try:
            yield
        except BaseException as e:
            caller.runner = None
            self._failed.add(caller.owner)
            e.__dict__["_failed_to_acquire"] = id(self)  # another task or thread may handle e
            raise

    def reentered_by(self, caller: Caller) -> T | None:
        """Return what the same task or thread has acquired in this context."""
        for entry in _of_this_context(self._all[::-1]):
            if entry.caller.runner is caller.runner and entry.caller.submitter is caller.submitter:
                return entry.value
        return None

    def held_around_loop(self) -> T | None:
        """Return what this thread acquired before it ran the current task, unless a task has reentered it.

        The thread cannot continue until its event loop returns, so one task at a time may act for it.
        """
        for entry in _of_this_context(self._all[::-1]):
            if entry.caller.runner is threading.current_thread() and not entry.caller.submitter:
                users = [each.caller.runner for each in self._all[:] if each.value is entry.value]
                return None if any(isinstance(user, asyncio.Task) for user in users) else entry.value
        return None

    def blocked_by(self, caller: Caller) -> Iterator[T]:
        """Yield the holds that might never end while the caller blocks this thread."""
        entries = [entry for entry in self._all[:] if entry.caller.thread is caller.thread]
        for entry in entries:
            task = entry.caller.runner
            if entry.block and isinstance(task, asyncio.Task) and not task.done():
                yield entry.value
        # A pool's job must not reenter such a hold, but a stored method would wait for its own thread.
        for entry in _of_this_context(entries):
            if bool(entry.caller.submitter) != bool(caller.submitter):
                yield entry.value

    def end_block(self, block: Block) -> Entry[T]:
        """Remove the entry of block, or else the one that a bare __exit__ stands for."""
        blocks = [entry for entry in self._all[:] if entry.in_block]
        paired = [entry for entry in blocks if entry.block is block]
        unpaired = [entry for entry in blocks if entry.block is None]
        return self.remove_first(paired or self._choose(unpaired or blocks))

    def releasable(self) -> list[Entry[T]]:
        """List the entries that a release may end, the best first."""
        return self._choose([entry for entry in self._all[:] if not entry.in_block])

    def _choose(self, entries: list[Entry[T]]) -> list[Entry[T]]:
        """Return the caller's entries, or else all, latest first. They must be of a single hold."""
        if entries and self._follows_failure({entry.caller.owner for entry in entries}):
            raise RuntimeError(
                "cannot release a lock that this thread or task has failed to acquire; "
                "to release for another, call the hold's release()"
            )
        owners = current_owner(), running_owner()
        chosen = [entry for entry in entries if entry.caller.owner in owners] or entries
        if current_owner() is not running_owner():  # threads that share a stored method share its owner
            own = [
                entry
                for entry in _of_this_context(chosen)
                if entry.caller.owner is current_owner() and entry.caller.runner is task_or_thread()
            ]
            chosen = own or chosen
        if any(entry.value is not chosen[0].value for entry in chosen):
            raise RuntimeError(
                "cannot release one of several holds without knowing which; "
                "use a with statement, or call the hold's release()"
            )
        return chosen[::-1]

    def _follows_failure(self, holders: set[Owner]) -> bool:
        """Report whether the caller failed to acquire, and is not among holders."""
        if id(self) in pending_failures():  # threads that share a stored method also share its owner
            return running_owner() not in holders
        owner = current_owner()
        return owner not in holders and (owner in self._failed or id(self) in submitted_failures())

    def release_value(self, value: T) -> None:
        """Remove the latest entry that acquire has made for value."""
        own = [entry for entry in self._all[::-1] if entry.value is value and not entry.in_block]
        self.remove_first(own)

    def discard(self, caller: Caller) -> None:
        """Remove the entry of caller, if there is one."""
        with suppress(RuntimeError):
            self.remove_first([entry for entry in self._all[:] if entry.caller is caller])

    def remove_first(self, entries: list[Entry[T]]) -> Entry[T]:
        for entry in entries:
            try:
                self._all.remove(entry)
            except ValueError:  # another thread has just removed it
                continue
            entry.caller.runner = None
            return entry
        raise RuntimeError(
            "cannot release what was not acquired, was already released, or belongs to a with block"
        )


def _of_this_context[T](entries: list[Entry[T]]) -> list[Entry[T]]:
    callers = set(_made_here.get())
    return [entry for entry in entries if entry.caller in callers]
