"""The tasks and threads that call a worker's handler. Each slot handles one job at a time."""

import asyncio
import contextvars
import inspect
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import AbstractContextManager, suppress
from typing import Any

from ._entries import _made_here
from ._errors import Closed, Error
from ._holds import Item
from ._locks import Lock
from ._worker import Worker

STOP_CHECK = 0.2  # how soon a blocking worker notices that a slot has failed


def check_handler(handle: object) -> None:
    """Reject a handler that would return without having done its work."""
    if not callable(handle):
        raise TypeError(f"the handler must be callable, not {handle!r}")
    if inspect.isgeneratorfunction(handle) or inspect.isasyncgenfunction(handle):
        raise TypeError("the handler must not be a generator function")


async def run_tasks(
    worker: Worker,
    take: Callable[[], Lock[Item]],
    handle: Callable[[Item], Awaitable[object]],
    stop: asyncio.Event | None,
) -> None:
    """Run the slots as tasks, so that a handler cannot swallow the cancellation of consume."""

    async def call(item: Item) -> BaseException | None:
        try:
            await handle(item)
        except (Exception, asyncio.CancelledError) as e:
            interrupted = worker.aborted or item._grant.was_lost
            if worker.plain or (interrupted and isinstance(e, asyncio.CancelledError)):
                raise
            return e
        return None

    async def handle_next() -> None:
        item = None
        try:
            async with take() as item:
                await worker.finish(item, await call(item) if worker.should_run(item) else None)
        except Error as e:
            worker.tolerate(e, item)

    async def slot() -> None:
        try:
            while not worker.stopping:
                await handle_next()
        except BaseException as e:
            if not (worker.aborted and isinstance(e, asyncio.CancelledError | GeneratorExit)):
                worker.fail(e)

    slots = [asyncio.create_task(slot()) for _ in range(worker.policy.concurrency)]
    tasks = [*slots, asyncio.create_task((stop or asyncio.Event()).wait())]
    # A single slot acts for the caller, and so may reenter the caller's locks.
    caller = asyncio.current_task()
    lent = [each for each in _made_here.get() if each.runner is caller and len(slots) == 1]
    for each in lent:
        each.runner = slots[0]
    try:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        await worker.stop()
        await asyncio.wait(slots, timeout=worker.policy.stop_timeout)
        await worker.report_unfinished()
    finally:
        worker.aborted = True
        for each in lent:
            each.runner = each.runner and caller
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        if worker.error is not None:
            raise worker.error


def run_threads(
    worker: Worker,
    take: Callable[[], AbstractContextManager[Any]],
    handle: Callable[[Any], object],
    stop: threading.Event | None,
    run: Callable[[Coroutine[Any, Any, None]], None],
) -> None:
    """Run the slots as threads, except that a plain consume stays in its caller's."""

    def call(job: object) -> Exception | None:
        try:
            handle(job)
        except Exception as e:
            if worker.plain:
                raise
            return e
        return None

    def handle_next() -> None:
        item = None
        try:
            with take() as job:
                item = job._item
                error = call(job) if worker.should_run(item) else None
                if error is not None or not item._ended_by_write:
                    run(worker.finish(item, error))
        except Error as e:
            worker.tolerate(e, item)

    def slot() -> None:
        try:
            while not worker.stopping:
                handle_next()
        except BaseException as e:
            worker.fail(e)

    def await_stop() -> None:
        event = stop or threading.Event()
        while not worker.stopping:
            event.wait(STOP_CHECK)

    while worker.plain:
        handle_next()
    try:
        slots = [_start(slot) for _ in range(worker.policy.concurrency)]
        # A signal handler that sets the event would deadlock if it interrupted this thread's wait for it.
        _start(await_stop).join()
        with suppress(Closed):
            run(worker.stop())
        deadline = time.monotonic() + worker.policy.stop_timeout
        for thread in slots:
            thread.join(min(max(deadline - time.monotonic(), 0), threading.TIMEOUT_MAX))
        with suppress(Closed):
            run(worker.report_unfinished())
    finally:
        worker.aborted = True
        with suppress(Closed):
            run(worker.release_all())
    if worker.error is not None:
        raise worker.error


def _start(work: Callable[[], None]) -> threading.Thread:
    """Start a daemon thread, so that a handler that ignores the deadline cannot delay the program's exit."""
    thread = threading.Thread(target=contextvars.copy_context().run, args=(work,), daemon=True)
    thread.start()
    return thread
