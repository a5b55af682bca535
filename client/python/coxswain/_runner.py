"""An event loop in a native thread, which renews the session whatever the callers do."""

import asyncio
import inspect
import os
import sys
import threading
import types
import weakref
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Generator
from contextlib import suppress
from contextvars import ContextVar
from typing import Any

from ._errors import Closed
from ._runtime import SIGNAL_CHECK, start_thread, unpatched, uses_gevent


class _ThreadSignal:
    """Wakes one waiting thread, at a fraction of the cost of threading.Event."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._lock.acquire()

    def set(self) -> None:
        self._lock.release()

    def wait(self) -> None:
        is_main = threading.get_ident() == threading.main_thread().ident
        while not self._lock.acquire(timeout=SIGNAL_CHECK if is_main else -1):
            pass


class _GreenletSignal:
    """Wakes one greenlet from a native thread. Other greenlets run while it waits."""

    def __init__(self) -> None:
        self._loop = sys.modules["gevent"].get_hub().loop
        self._event = sys.modules["gevent.event"].Event()

    def set(self) -> None:
        self._loop.run_callback_threadsafe(self._event.set)

    def wait(self) -> None:
        keep_alive = self._loop.async_()  # otherwise gevent raises LoopExit when nothing else can run
        keep_alive.start(lambda: None)
        try:
            self._event.wait()
        finally:
            keep_alive.close()


def _new_signal() -> _ThreadSignal | _GreenletSignal:
    return _GreenletSignal() if uses_gevent() else _ThreadSignal()


class _Call:
    task: asyncio.Task[None] | None = None
    result: Any = None
    error: BaseException | None = None
    interrupted = False  # set by the calling thread
    cancelled = False  # set by the loop

    def __init__(self, work: Coroutine[Any, Any, Any]) -> None:
        self.work, self.done = work, _new_signal()

    def cancel(self) -> None:
        if self.task and not self.cancelled:
            self.cancelled = True
            self.task.cancel()


# It is weak, because connections and timers keep a copy of the context in which they were created.
_running_call: ContextVar[weakref.ref[_Call] | None] = ContextVar("running_call", default=None)


def cancel_if_interrupted() -> bool:
    """Cancel the running call if its thread has given up but not cancelled it yet, and report that."""
    reference = _running_call.get()
    call = reference() if reference else None
    if call is None or call.cancelled or not call.interrupted:
        return False
    call.cancel()
    return True


async def _resume[T](work: Coroutine[Any, Any, T]) -> T:
    """Await a coroutine that has already started, which await itself refuses to do."""

    @types.coroutine
    def rest() -> Generator[Any, Any, T]:
        return (yield from work.__await__())

    return await rest()


class Runner:
    def __init__(self) -> None:
        patcher = sys.modules.get("eventlet.patcher")
        if patcher and patcher.is_monkey_patched("thread"):
            raise RuntimeError("coxswain.Client does not support eventlet; use threads, gevent or asyncio")
        self._loop = asyncio.SelectorEventLoop(unpatched("selectors", "DefaultSelector")())
        self._pid = os.getpid()
        self._calls: set[_Call] = set()
        self._stopped = False
        self._loop.call_soon(lambda: sys.set_asyncgen_hooks(finalizer=self._close_generator))

    def start(self) -> None:
        start_thread("coxswain", self._serve)

    def discard(self) -> None:
        """Free a runner that was not started."""
        self._loop.close()

    def run[T](self, work: Coroutine[Any, Any, T]) -> T:
        """Run work in the loop and wait for it. It takes no lock, so a signal handler may call it."""
        call = _Call(work)
        self._calls.add(call)
        try:
            self._check_usable()
        except BaseException:
            self._calls.discard(call)
            work.close()
            raise
        try:  # from here on the loop may be running the work, so only the loop may end it
            self._submit(call)
            call.done.wait()
        except BaseException:  # such as KeyboardInterrupt or gevent.Timeout
            call.interrupted = True  # first, because a second signal can interrupt any call
            with suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(self._cancel, call)
            raise
        if call.error:
            raise call.error
        result: T = call.result
        return result

    def clean_up(self, work: Coroutine[Any, Any, None]) -> None:
        """Like run, but only start work if the garbage collector has called this in the loop's thread."""
        if asyncio._get_running_loop() is not self._loop:
            return self.run(work)
        self.start_soon(work)

    def clean_up_here(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Like clean_up, but begin in this thread. If that is interrupted, the loop repeats the work."""
        if asyncio._get_running_loop() is self._loop or os.getpid() != self._pid:
            return self.start_soon(work())
        try:
            self.run_here(work())
        except BaseException:
            with suppress(Closed):
                self.start_soon(work())
            raise

    def start_soon(self, work: Coroutine[Any, Any, None]) -> None:
        """Run work in the loop without waiting for it. A forked child leaves that to its parent."""
        if os.getpid() != self._pid:
            return work.close()
        call = _Call(work)
        self._calls.add(call)
        self._submit(call)

    def run_here[T](self, work: Coroutine[Any, Any, T]) -> T:
        """Like run, but run work in this thread until it calls enter_loop."""
        if asyncio._get_running_loop() or uses_gevent() or sys.is_finalizing():
            return self.run(work)
        try:
            work.send(None)
        except StopIteration as done:
            result: T = done.value
            return result
        try:
            return self.run(_resume(work))
        except Closed as e:
            if inspect.getcoroutinestate(work) == inspect.CORO_SUSPENDED:
                work.throw(e)  # it knows whether it has sent a write
            raise

    def stop(self) -> None:
        """Let the calls of a closed client report their own outcomes, and then end the thread."""
        self.run(self._drain())

    def stop_if(self, decide: Callable[[], Awaitable[bool]]) -> None:
        """Stop in the background if decide says so. It does not block, so a finalizer may call it."""

        async def finish() -> None:
            if await decide():
                await self._drain()

        def begin() -> None:
            self._finishing = self._loop.create_task(finish())  # the loop holds tasks weakly

        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(begin)

    async def _drain(self) -> None:
        if self._stopped:
            return
        self._stopped = True
        while others := asyncio.all_tasks() - {asyncio.current_task()}:
            await asyncio.wait(others)
        await self._loop.shutdown_asyncgens()
        self._loop.stop()

    def _close_generator(self, generator: AsyncGenerator[Any, Any]) -> None:
        """Close a dropped generator. asyncio's hook warns if the loop stops before it gets to that."""

        def begin() -> None:
            if not self._stopped:
                self._loop.create_task(generator.aclose())

        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(begin)

    def _check_usable(self) -> None:
        if os.getpid() != self._pid:
            raise Closed("holds, watches and registrations stay with the parent process after a fork")
        if self._stopped or sys.is_finalizing():  # the thread can no longer run
            raise Closed("the client is closed")
        if asyncio._get_running_loop() is self._loop:
            raise RuntimeError("a state listener must not call the client; hand the work to another thread")

    def _submit(self, call: _Call) -> None:
        try:
            self._loop.call_soon_threadsafe(self._begin, call)
        except RuntimeError:
            if not self._loop.is_closed():  # a signal handler has raised it
                raise
            call.work.close()
            raise Closed("the client is closed") from None

    def _begin(self, call: _Call) -> None:
        if not self._stopped:
            call.task = self._loop.create_task(self._complete(call))

    def _cancel(self, call: _Call) -> None:
        if call.task:
            self._loop.call_soon(call.cancel)  # after its first step, so that it can clean up
        else:
            self._calls.discard(call)
            call.work.close()

    async def _complete(self, call: _Call) -> None:
        _running_call.set(weakref.ref(call))
        try:
            call.result = await call.work
        except (Exception, asyncio.CancelledError) as e:
            call.error = e
        self._calls.discard(call)
        call.done.set()

    def _serve(self) -> None:
        self._loop.run_forever()
        self._loop.close()
        for call in list(self._calls):  # submitted during stop
            call.work.close()
            call.error = Closed("the client is closed")
            call.done.set()
