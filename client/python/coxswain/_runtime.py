"""Clocks, threads and scheduling that behave the same under suspension, gevent and overload."""

import asyncio
import functools
import importlib
import sys
import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any

# Python runs signal handlers in the main thread, but does not wake it if another thread has received the
# signal, as any may after the process was stopped. The main thread therefore waits this long at a time.
SIGNAL_CHECK = 0.2
STOP_CHECK = 0.1  # seconds between looks at a reason to stop that cannot wake the waiter
BATCH = 32  # callbacks that a Pacer runs in one iteration of the event loop

now: Callable[[], float]
"""Seconds on a clock that is never set, and that keeps running while the machine is suspended."""
if sys.platform == "linux":
    # Builds against old C libraries lack the name, but the kernel's number is fixed.
    now = functools.partial(time.clock_gettime, getattr(time, "CLOCK_BOOTTIME", 7))
elif sys.platform == "win32":
    now = time.monotonic
else:
    now = functools.partial(time.clock_gettime, time.CLOCK_MONOTONIC)


def uses_gevent() -> bool:
    monkey = sys.modules.get("gevent.monkey")
    return monkey is not None and bool(monkey.is_anything_patched())


def unpatched(module: str, name: str) -> Any:
    """Return an attribute of a standard module as it was before gevent replaced it."""
    if uses_gevent():
        return sys.modules["gevent.monkey"].get_original(module, name)
    return getattr(importlib.import_module(module), name)


def start_thread(name: str, run: Callable[[], None]) -> None:
    """Start a native thread that does not delay the program's exit."""
    if uses_gevent():
        unpatched("_thread", "start_new_thread")(run, ())
    else:
        threading.Thread(target=run, name=name, daemon=True).start()


async def in_thread[T](work: Callable[[], T]) -> T:
    """Run work in its own thread. In the loop's pool it could wait behind the program's, and delay exit."""
    loop = asyncio.get_running_loop()
    done: asyncio.Future[None] = loop.create_future()
    results: list[T] = []
    errors: list[Exception] = []

    def run() -> None:
        try:
            results.append(work())
        except Exception as e:
            errors.append(e)
        with suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(settle, done)

    try:
        start_thread("coxswain reader", run)
    except RuntimeError:  # no thread is available
        run()
    await done
    if errors:
        raise errors.pop()
    return results.pop()


def settle(future: asyncio.Future[None] | None) -> None:
    if future is not None and not future.done():
        future.set_result(None)


class Pacer:
    """Spreads a burst over iterations of the event loop, so that renewals run in between."""

    def __init__(self) -> None:
        self._queue: deque[asyncio.Future[None]] = deque()
        self._budget = BATCH

    def settle(self, future: asyncio.Future[None]) -> None:
        if self._budget == BATCH:
            future.get_loop().call_soon(self._refill)
        if self._budget > 0:
            self._budget -= 1
            settle(future)
        else:
            self._queue.append(future)

    async def turn(self) -> None:
        future = asyncio.get_running_loop().create_future()
        self.settle(future)
        await future

    def _refill(self) -> None:
        self._budget = BATCH
        for _ in range(min(len(self._queue), BATCH)):
            self.settle(self._queue.popleft())
