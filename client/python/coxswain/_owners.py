"""Identifying the code that acquires or releases a lock."""

import asyncio
import functools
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

    @property
    def is_running(self) -> bool:
        return self._runner() is task_or_thread()


_own: ContextVar[Owner | None] = ContextVar("own", default=None)
_submitter: ContextVar[Owner | None] = ContextVar("submitter", default=None)


def running_owner() -> Owner:
    owner = _own.get()
    if owner is None or not owner.is_running:
        owner = Owner()
        _own.set(owner)
    return owner


def current_owner() -> Owner:
    """Return the owner that has submitted the current call to this thread, or else the running one."""
    return _submitter.get() or running_owner()


class _Submittable:
    def __init__(self, function: Callable[..., Any]) -> None:
        functools.update_wrapper(self, function)
        self._function, self._owner = function, running_owner()

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        token = _submitter.set(None if self._owner.is_running else self._owner)
        try:
            return self._function(*args, **kwargs)
        finally:
            _submitter.reset(token)

    def __eq__(self, other: object) -> bool:  # for atexit.unregister
        return isinstance(other, _Submittable) and self._function is other._function

    def __hash__(self) -> int:
        return hash(self._function)


def submittable(method: MethodType) -> MethodType:
    """Make method act for the running owner in any thread, as in pool.submit(lock.release).

    An executor's jobs share their thread's context, so nothing else distinguishes them.
    """
    return MethodType(_Submittable(method.__func__), method.__self__)
