"""The tasks and threads that call a worker's handler. Each slot handles one job at a time."""

import asyncio
import contextvars
import inspect
import itertools
import os
import signal
import sys
import threading
import time
import traceback
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import AbstractContextManager, suppress
from typing import Any

from ._entries import _made_here
from ._errors import Closed, Error
from ._holds import Item
from ._locks import Lock
from ._owners import _own
from ._state import log
from ._worker import Worker

STOP_CHECK = 0.2  # how soon a blocking worker notices that a slot has failed

_slot_tasks: set[asyncio.Task[None]] = set()  # a slot may outlast consume, and the loop holds tasks weakly


def check_handler(handle: object) -> None:
    """Reject a handler that would return without having done its work."""
    if not callable(handle):
        raise TypeError(f"the handler must be callable, not {handle!r}")
    if inspect.isgeneratorfunction(handle) or inspect.isasyncgenfunction(handle):
        raise TypeError("the handler must not be a generator function")


def _ends_worker(error: BaseException) -> bool:
    """Report whether what a handler has raised concerns the program rather than the job."""
    if isinstance(error, BaseExceptionGroup) and any(map(_ends_worker, error.exceptions)):  # as from anyio
        return True
    if isinstance(error, KeyboardInterrupt | GeneratorExit):
        return True
    return not isinstance(error, Exception) and _is_from_signal(error)


def _is_from_signal(error: BaseException) -> bool:
    """Report whether a signal handler has raised error. In asyncio and gevent, it runs on top of a job."""
    installed = [getattr(signal.getsignal(number), "__code__", None) for number in signal.valid_signals()]
    for frame, _ in traceback.walk_tb(error.__traceback__):
        # One that has uninstalled itself, or is no plain function, still has its arguments.
        names, rest, _, values = inspect.getargvalues(frame)
        extra = values.get(rest or "")
        pairs = itertools.pairwise([*map(values.get, names), *(extra if isinstance(extra, tuple) else ())])
        has_arguments = frame.f_back and any(isinstance(a, int) and b is frame.f_back for a, b in pairs)
        if has_arguments or frame.f_code in installed:
            return True
    return False


def _exit_if_forked(worker: Worker, error: BaseException | None) -> None:
    """End a child that a handler has forked. It must not continue as a worker, and has no caller."""
    if worker.plain or os.getpid() == worker.pid:
        return
    status = 0 if error is None else 1
    try:
        if isinstance(error, SystemExit) and isinstance(error.code, int | None):
            status = (error.code or 0) & 0xFF
        elif error is not None:
            traceback.print_exception(error)
        sys.stdout.flush()
        sys.stderr.flush()
    finally:
        os._exit(status)


async def run_tasks(
    worker: Worker,
    take: Callable[[], Lock[Item]],
    handle: Callable[[Item], Awaitable[object]],
    stop: asyncio.Event | None,
) -> None:
    """Run the slots as tasks, so that a handler cannot swallow the cancellation of consume."""

    # This task detects that the program cancels all its tasks, as asyncio.run does at exit. A slot's own
    # cancelling() cannot tell, because a TaskGroup in its handler can leave that set.
    canary = asyncio.create_task(asyncio.Event().wait())

    def settle_cancellations(task: "asyncio.Task[None] | None") -> None:
        if canary.cancelling():  # a slot may wake before consume does
            worker.aborted = True
        # A count that a handler leaves would make asyncio.timeout let its own cancellation escape.
        while task and not worker.aborted and task.uncancel():
            pass

    async def run(work: Awaitable[object]) -> None:
        task = asyncio.current_task()
        try:
            await work
        finally:
            settle_cancellations(task)

    async def call(item: Item) -> BaseException | None:
        try:
            work = handle(item)
            if inspect.isawaitable(work):
                await run(work)
                _exit_if_forked(worker, None)
                return None
        except BaseException as e:
            _exit_if_forked(worker, e)
            interrupted = worker.aborted or item._grant.was_lost
            if worker.plain or _ends_worker(e) or (interrupted and isinstance(e, asyncio.CancelledError)):
                raise
            return e
        raise TypeError("the handler must be async; coxswain.Client takes a blocking one")

    async def handle_next() -> None:
        item = None
        try:
            async with take() as item:
                await worker.finish(item, await call(item) if worker.start(item) else None)
        except Error as e:
            worker.tolerate(e, item)
        except asyncio.CancelledError:
            settle_cancellations(asyncio.current_task())
            if worker.aborted or worker.plain:
                raise
            log.warning("ignoring the cancellation of a worker's task after its handler has ended")

    async def slot() -> None:
        try:
            while not worker.stopping:
                await handle_next()
        except BaseException as e:
            if not (worker.aborted and isinstance(e, asyncio.CancelledError | GeneratorExit)):
                worker.fail(e)

    contexts = [contextvars.copy_context() for _ in range(worker.policy.concurrency)]
    slots = [asyncio.create_task(slot(), context=context) for context in contexts]
    for task in slots:
        _slot_tasks.add(task)
        task.add_done_callback(_slot_tasks.discard)
    tasks = [*slots, canary, asyncio.create_task((stop or asyncio.Event()).wait())]
    # A single slot acts for the caller, and so may reenter the caller's locks.
    caller = asyncio.current_task()
    lent = [each for each in _made_here.get() if each.runner is caller and len(slots) == 1]
    for each in lent:
        each.runner = slots[0]
    overdue: set[asyncio.Task[None]] = set()
    try:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        if canary.cancelling():
            raise asyncio.CancelledError
        await worker.stop()
        _, overdue = await asyncio.wait(slots, timeout=worker.policy.stop_timeout)
        await worker.reach_deadline()
    finally:
        worker.aborted = True
        for each in lent:
            each.runner = each.runner and caller
        all_cancelled = canary.cancelling()
        for each_task in tasks:
            if not (all_cancelled and each_task.cancelling()):  # cancelling again would interrupt its cleanup
                each_task.cancel()
        if overdue:
            await worker.release_all()
        else:
            await asyncio.gather(*tasks, return_exceptions=True)
        if worker.plain:  # as if the handler had run in the caller's task
            for variable, value in contexts[0].items():
                if variable is not _own:  # it identifies the task
                    variable.set(value)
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

    def call(job: object) -> BaseException | None:
        try:
            handle(job)
        except BaseException as e:  # such as gevent.Timeout
            _exit_if_forked(worker, e)
            if worker.plain or _ends_worker(e):
                raise
            return e
        _exit_if_forked(worker, None)
        return None

    def handle_next() -> None:
        item = None
        try:
            with take() as job:
                item = job._item
                error = call(job) if worker.start(item) else None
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
            run(worker.reach_deadline())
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
