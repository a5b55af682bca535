"""Identifying the code that acquires or releases a lock.

These rules apply to threads, pools, tasks, greenlets and atexit alike:

- A with block, an ExitStack and hold.release() end exactly their own hold. A bare __enter__ and
  __exit__ must be paired in one function call, wrapper or ExitStack.
- lock.release() ends the latest hold that the same function call, or else the same thread or task,
  got from acquire. Any other caller may end the object's only such hold. It raises RuntimeError if
  it would have to choose among other callers' holds, or if the caller's own acquire has failed,
  unless a function that has since returned may have acquired for it. A failure in an earlier job of
  a pool's thread does not count.
- In pool.submit(lock.acquire) or asyncio.to_thread(lock.release), the caller is the submitter. A
  thread that calls a stored lock.acquire, as threading.Condition does, reenters its own hold.
- A thread that holds a reentrant lock around asyncio.run admits one of its tasks at a time. Neither
  the thread nor another task reenters what a task has acquired. If the holder is a with block of a
  task that an untimed wait would freeze, the blocking client raises RuntimeError, or lets a reader
  share that hold ahead of a waiting writer.
- The jobs of one ThreadPoolExecutor thread share its context, so they count as one caller.

Released programs depend on both what these rules accept and what they refuse, so they are frozen.
tests/test_ownership.py lists the cases. Programs that need more can call hold.release().

A release sets no context variable, because a finalizer may make it. Python 3.11 can run the garbage
collector inside ContextVar.set, and crashes if a finalizer then sets another in the same context.
"""

import asyncio
import functools
import sys
import threading
import weakref
from collections.abc import Callable
from contextvars import ContextVar, copy_context
from types import MethodType
from typing import Any

from ._callsites import Stack, call_stack


def task_or_thread() -> object:
    task = asyncio.current_task() if asyncio._get_running_loop() else None
    return task or threading.current_thread()


class Owner:
    """One task or thread in one context."""

    def __init__(self) -> None:
        self._runner = weakref.ref(task_or_thread())  # a task refers to its context
        # See _blocks. It is weak, so that a lookup whose result is dropped, as by hasattr, leaves nothing.
        self.unadopted: weakref.ref[Any] | None = None

    @property
    def is_running(self) -> bool:
        return self._runner() is task_or_thread()


_own: ContextVar[Owner | None] = ContextVar("own", default=None)
_submitted: ContextVar["_Submittable | None"] = ContextVar("submitted", default=None)
_unbound: "weakref.WeakKeyDictionary[object, Owner]" = weakref.WeakKeyDictionary()  # by task or thread


def running_owner() -> Owner:
    owner = _own.get()
    if owner and owner.is_running:
        return owner
    return _unbound.setdefault(task_or_thread(), Owner())


def bind_owner() -> None:
    """Tie the running owner to the current context, before an acquisition."""
    owner = running_owner()
    if owner is not _own.get():
        _own.set(owner)
        _unbound.pop(task_or_thread(), None)


def current_owner() -> Owner:
    """Return the owner that has submitted the current call to this thread, or else the running one."""
    call = _submitted.get()
    return call.owner if call else running_owner()


def owner_stack() -> Stack:
    """Return the calls that have led to the current one, starting with those of its submitter."""
    call = _submitted.get()
    return (call.stack if call else []) + call_stack()


def pending_failures() -> dict[int, int]:
    """Return the order of each failure to acquire that the running code is handling, by object ID."""
    error = sys.exception()
    # asyncio.wait_for and asyncio.timeout replace the cancellation with an error of their own.
    cause = error.__cause__ if error else None
    return {**getattr(cause, "_failed_to_acquire", {}), **getattr(error, "_failed_to_acquire", {})}


def submitted_failures() -> dict[int, int]:
    """Like pending_failures, for the code that has submitted the current call."""
    call = _submitted.get()
    return call.failures if call else {}


class _Submittable:
    def __init__(self, function: Callable[..., Any], acquires: bool) -> None:
        functools.update_wrapper(self, function)
        self._acquires = acquires
        if acquires:
            bind_owner()
        self._function, self.owner = function, running_owner()
        self.failures, self.stack = pending_failures(), call_stack()

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        if self._acquires:
            return self._run(*args, **kwargs)
        return copy_context().run(self._run, *args, **kwargs)

    def _run(self, *args: Any, **kwargs: Any) -> Any:
        token = _submitted.set(None if self.owner.is_running else self)
        try:
            return self._function(*args, **kwargs)
        finally:
            _submitted.reset(token)

    def __eq__(self, other: object) -> bool:  # for atexit.unregister
        return isinstance(other, _Submittable) and self._function is other._function

    def __hash__(self) -> int:
        return hash(self._function)


def submittable(method: MethodType, acquires: bool) -> MethodType:
    """Make method act for the running owner in any thread, as in pool.submit(lock.release).

    An executor's jobs share their thread's context, so nothing else distinguishes them.
    """
    return MethodType(_Submittable(method.__func__, acquires), method.__self__)
