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
from contextlib import suppress
from typing import Any, Protocol, cast

from ._entries import _made_here
from ._errors import Closed
from ._items import Item
from ._pacing import paced
from ._runtime import SIGNAL_CHECK, STOP_CHECK
from ._state import log
from ._worker import Worker
from ._writes import enter_block, leave_block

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
    if isinstance(error, KeyboardInterrupt | GeneratorExit) or type(error).__name__ == "GreenletExit":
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
    if os.getpid() == worker.pid:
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
    worker: Worker, handle: Callable[[Item], Awaitable[object]], stop: asyncio.Event | None
) -> None:
    """Run the slots as tasks, so that a handler cannot swallow the cancellation of consume."""
    worker.begin()

    # This task detects that the program cancels all its tasks, as asyncio.run does at exit. A slot's own
    # cancelling() cannot tell, because its handler or the loss of its job can also set that.
    canary = asyncio.create_task(asyncio.Event().wait())

    def settle_cancellations(task: asyncio.Task[None]) -> None:
        if canary.cancelling():  # a slot may wake before consume does
            worker.aborted = True
        # A count that a handler leaves would make asyncio.timeout let its own cancellation escape.
        while not worker.aborted and task.uncancel():
            pass

    async def call(task: asyncio.Task[None], item: Item) -> BaseException | None:
        forget = item._grant.on_lost(task.cancel)
        enter_block(item._grant)
        try:
            work = handle(item)
            if inspect.isawaitable(work):
                await paced(work, item._grant.session)
                _exit_if_forked(worker, None)
                return None
        except BaseException as e:
            _exit_if_forked(worker, e)
            if _ends_worker(e):
                raise
            return e
        finally:
            leave_block(item._grant)
            forget()
            settle_cancellations(task)
        raise TypeError("the handler must be async; coxswain.Client takes a blocking one")

    async def next_item(task: asyncio.Task[None]) -> Item | None:
        while not worker.aborted:
            try:
                return await worker.next(task.cancel)
            except asyncio.CancelledError:
                settle_cancellations(task)
                if not worker.aborted:
                    log.warning("ignoring the cancellation of a worker's task after its handler has ended")
        return None

    async def slot() -> None:
        task, item = cast(asyncio.Task[None], asyncio.current_task()), None
        try:
            while item := await next_item(task):
                worker.finish(item, await call(task, item))
        except GeneratorExit:  # the task is being destroyed with its loop
            raise
        except BaseException as e:
            worker.abandon(item, e)

    slots = [asyncio.create_task(slot()) for _ in range(worker.policy.concurrency)]
    for task in slots:
        _slot_tasks.add(task)
        task.add_done_callback(_slot_tasks.discard)
    tasks = [*slots, canary, asyncio.create_task((stop or asyncio.Event()).wait())]
    if worker.policy.timeout:  # no slot may be left to notice the failure
        tasks.append(asyncio.create_task(worker.hung.wait()))
    # A single slot acts for the caller, and so may reenter the caller's locks.
    caller = asyncio.current_task()
    lent = [each for each in _made_here.get() if each.runner is caller and len(slots) == 1]
    for each in lent:
        each.runner = slots[0]
    overdue = refunds = False
    try:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        if canary.cancelling():
            raise asyncio.CancelledError
        await worker.drain()
        if worker.closed:  # which has cancelled the handlers
            await asyncio.wait(slots, timeout=worker.policy.stop_timeout)
        overdue = worker.busy
        refunds = worker.error is None and not worker.aborted  # a running job may have caused either
    finally:
        worker.abort()
        for each in lent:
            each.runner = each.runner and caller
        all_cancelled = canary.cancelling()
        for each_task in tasks:
            if not (all_cancelled and each_task.cancelling()):  # cancelling again would interrupt its cleanup
                each_task.cancel()
        if not overdue:
            await asyncio.gather(*tasks, return_exceptions=True)
        await worker.release_all(refunds)
        if worker.error is not None:
            raise worker.error


class Run(Protocol):
    def __call__[T](self, work: Coroutine[Any, Any, T], /) -> T: ...


def run_threads(
    worker: Worker, handle: Callable[[Item], object], stop: threading.Event | None, run: Run
) -> None:
    """Run the slots as threads. A single slot uses the calling thread, unless that must enforce a limit."""

    def call(item: Item) -> BaseException | None:
        enter_block(item._grant)
        try:
            handle(item)
        except BaseException as e:  # such as gevent.Timeout
            _exit_if_forked(worker, e)
            if _ends_worker(e):
                raise
            return e
        finally:
            leave_block(item._grant)
        _exit_if_forked(worker, None)
        return None

    async def finish_and_wait(item: Item, error: BaseException | None) -> Item | None:
        worker.finish(item, error)
        return await worker.next()

    def slot() -> None:
        item = None
        try:
            with suppress(Closed):  # the worker notices that by itself
                item = run(worker.next())
                while item:
                    item = run(finish_and_wait(item, call(item)))
        except BaseException as e:
            with suppress(Closed):
                run(_call(worker.abandon, item, e))
            worker.error = e if worker.error is None else worker.error

    def await_stop() -> None:
        event = stop or threading.Event()
        while not worker.stopping:
            event.wait(STOP_CHECK)

    async def end(refunds: bool) -> None:
        worker.abort()
        await worker.release_all(refunds)

    threads: list[threading.Thread] = []
    refunds, deadline = False, 0.0
    try:
        run(_call(worker.begin))
        if stop is None and worker.policy.concurrency == 1 and not worker.policy.timeout:
            slot()
        else:
            threads = [_start(slot) for _ in range(worker.policy.concurrency)]
            # A signal handler that sets the event would deadlock if it interrupted this thread's wait for it.
            stopper = _start(await_stop)
            while stopper.is_alive():
                stopper.join(SIGNAL_CHECK)
            deadline = time.monotonic() + worker.policy.stop_timeout
            with suppress(Closed):
                run(worker.drain())
            refunds = worker.error is None  # a running job may have caused an error
    finally:
        with suppress(Closed):
            run(end(refunds))
    for thread in [] if worker.hung.is_set() else threads:
        thread.join(min(max(deadline - time.monotonic(), 0), threading.TIMEOUT_MAX))
    if worker.error is not None:
        raise worker.error


async def _call(function: Callable[..., None], *arguments: object) -> None:
    function(*arguments)


def _start(work: Callable[[], None]) -> threading.Thread:
    """Start a daemon thread, so that a handler that ignores the deadline cannot delay the program's exit."""
    thread = threading.Thread(target=contextvars.copy_context().run, args=(work,), daemon=True)
    thread.start()
    return thread
