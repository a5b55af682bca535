import asyncio
import gc
import queue
import threading
from collections.abc import AsyncGenerator
from typing import Any

import pytest

from coxswain._runner import Runner


def test_signal_just_after_submission_cancels_the_work(monkeypatch: pytest.MonkeyPatch) -> None:
    async def work() -> None:
        try:
            asyncio.get_running_loop().call_soon(waiting.set)
            await asyncio.Event().wait()
        except BaseException as e:
            endings.put(e)
            raise

    def interrupted(*args: Any) -> None:
        monkeypatch.undo()
        runner._loop.call_soon_threadsafe(*args)
        assert waiting.wait(10)
        raise KeyboardInterrupt

    endings: queue.Queue[BaseException] = queue.Queue()
    runner, waiting = Runner(), threading.Event()
    runner.start()
    monkeypatch.setattr(runner._loop, "call_soon_threadsafe", interrupted)
    with pytest.raises(KeyboardInterrupt):
        runner.run(work())
    assert isinstance(endings.get(timeout=10), asyncio.CancelledError)
    runner.stop()


def test_generator_dropped_while_the_loop_stops_causes_no_warning() -> None:
    async def values() -> AsyncGenerator[None]:
        yield

    async def start() -> None:
        await anext(generators[0])

    def last_step() -> None:
        runner._loop.stop()
        generators.clear()

    before, generators, runner = set(threading.enumerate()), [values()], Runner()
    runner.start()
    runner.run(start())
    (thread,) = set(threading.enumerate()) - before
    runner._loop.call_soon_threadsafe(last_step)
    thread.join()
    gc.collect()
