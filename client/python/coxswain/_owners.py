"""Identifying the code that acquires or releases a lock.

The caller is the running task or thread, in its current context. If a blocking lock's method is
passed to another thread, as in pool.submit(lock.acquire), the caller is the task or thread that
looked the method up. Otherwise unrelated submitters would share the holds of a pool's thread.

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
_submitted: ContextVar[_CallerMethod | None] = ContextVar("submitted", default=None)
_unbound: weakref.WeakKeyDictionary[object, Owner] = weakref.WeakKeyDictionary()  # by task or thread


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


def pending_failures() -> set[int | None]:
    """Return the IDs of the objects whose failed acquisition the running code is handling."""
    error = sys.exception()
    # asyncio.wait_for and asyncio.timeout replace the cancellation with an error of their own.
    return {getattr(each, "_failed_to_acquire", None) for each in (error, error and error.__cause__)}


def submitted_failures() -> set[int | None]:
    """Like pending_failures, for the code that has submitted the current call."""
    call = _submitted.get()
    return call.failures if call else set()


class _CallerMethod:
    def __init__(self, function: Callable[..., Any], acquires: bool) -> None:
        functools.update_wrapper(self, function)
        self._acquires = acquires
        if acquires:
            bind_owner()
        self._function, self.owner, self.failures = function, running_owner(), pending_failures()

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
        return isinstance(other, _CallerMethod) and self._function is other._function

    def __hash__(self) -> int:
        return hash(self._function)


def bind_caller(method: MethodType, acquires: bool) -> MethodType:
    """Make method act for the running owner, whichever thread calls it."""
    return MethodType(_CallerMethod(method.__func__, acquires), method.__self__)
