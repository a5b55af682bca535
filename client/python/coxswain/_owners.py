"""Identifying the code that acquires or releases a lock.

The caller is the running task or thread, in its current context. If a blocking lock's method is
passed to another thread, as in pool.submit(lock.acquire), the caller is the task or thread that
looked the method up. Otherwise unrelated submitters would share the holds of a pool's thread.
"""

import asyncio
import functools
import sys
import threading
import weakref
from collections.abc import Callable
from contextvars import ContextVar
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


def running_owner() -> Owner:
    owner = _own.get()
    if owner is None or not owner.is_running:
        owner = Owner()
        _own.set(owner)
    return owner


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
    def __init__(self, function: Callable[..., Any]) -> None:
        functools.update_wrapper(self, function)
        self._function, self.owner, self.failures = function, running_owner(), pending_failures()

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        token = _submitted.set(None if self.owner.is_running else self)
        try:
            return self._function(*args, **kwargs)
        finally:
            _submitted.reset(token)

    def __eq__(self, other: object) -> bool:  # for atexit.unregister
        return isinstance(other, _CallerMethod) and self._function is other._function

    def __hash__(self) -> int:
        return hash(self._function)


def bind_caller(method: MethodType) -> MethodType:
    """Make method act for the running owner, whichever thread calls it."""
    return MethodType(_CallerMethod(method.__func__), method.__self__)
