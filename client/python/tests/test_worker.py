"""The options of consume. TestInteropHandlers checks what happens to a single job."""

import asyncio
import functools
import math
import signal
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any
from unittest import mock

import pytest
from conftest import Cluster, in_loop
from relay import relay

import coxswain
from coxswain import Client, aio


@pytest.mark.parametrize(
    "options",
    [
        {"concurrency": 0},
        {"concurrency": 1.5},
        {"concurrency": True},
        {"concurency": 2},
        {"max_attempts": 0, "failed_queue": "failed"},
        {"max_attempts": 3, "failed_queue": "/queues/q"},
        {"max_attempts": 3, "failed_queue": ""},
        {"retry_delay": 0},
        {"retry_delay": "1"},
        {"retry_delay": math.nan},
        {"retry_delay": math.inf},
        {"retry_delay": 2, "max_retry_delay": 1},
        {"max_retry_delay": 0.5},
        {"stop_timeout": -1},
        {"timeout": -1},
        {"stop": True},
        {"stop": asyncio.Event()},
    ],
)
def test_bad_options_are_rejected(client: Client, options: Any) -> None:
    with pytest.raises((TypeError, ValueError, coxswain.BadRequest)):
        client.consume("q", print, **options)


def test_handler_that_would_not_run_is_rejected(client: Client) -> None:
    def generator(_: coxswain.Item) -> Iterator[None]:
        yield

    async def coroutine(_: coxswain.Item) -> None: ...

    for handle in generator, coroutine:
        with pytest.raises(TypeError):
            client.consume("q", handle, concurrency=2)


@pytest.mark.parametrize("options", [{}, {"max_attempts": 5}])
def test_handler_runs_in_the_calling_thread_and_outlasts_a_failure(client: Client, options: Any) -> None:
    def handle(job: coxswain.Item) -> None:
        seen.append((job.text, threading.get_ident()))
        if job.text == "bad":
            raise LookupError
        if job.text == "last":
            raise KeyboardInterrupt

    queue = f"calling-thread-{len(options)}"
    seen: list[tuple[str, int]] = []
    for name in "bad", "good", "last":
        client.enqueue(queue, name, priority=0 if name == "bad" else 1)
    with pytest.raises(KeyboardInterrupt):
        client.consume(queue, handle, **options)
    assert set(seen) == {(name, threading.get_ident()) for name in ("bad", "good", "last")}
    assert client.queue_length(queue) == 2


@in_loop
async def test_worker_claims_no_more_than_it_can_start(cluster: Cluster) -> None:
    async def handle(_: aio.Item) -> None:
        await started.wait()
        await asyncio.Event().wait()

    stop, started = asyncio.Event(), asyncio.Barrier(4)
    async with aio.Client(cluster.addresses) as client:
        await client.transaction(*[coxswain.op.enqueue("slots", "")] * 5)
        work = asyncio.create_task(client.consume("slots", handle, concurrency=3, stop=stop, stop_timeout=0))
        await started.wait()
        assert sum(node.path.endswith("/claim") for node in await client.tree("/queues/slots")) == 3
        stop.set()
        await work


def test_largest_job_reaches_the_failed_queue(client: Client, caplog: pytest.LogCaptureFixture) -> None:
    class Empty(Exception):
        def __len__(self) -> int:
            return 0

    def handle(job: coxswain.Item) -> None:
        job.data = b""
        stop.set()
        raise Empty

    stop, data = threading.Event(), b"\xff" * (1 << 20)
    client.enqueue("largest", data)
    client.consume("largest", handle, max_attempts=1, failed_queue="largest-failed", stop=stop)
    with client.take("largest-failed", timeout=0) as job:
        assert job.data == data
        assert f"job {job.id} was moved to the failed queue largest-failed" in caplog.text


def test_close_ends_a_worker_whose_job_runs_alone(cluster: Cluster) -> None:
    def handle(_: coxswain.Item) -> None:
        started.set()
        closed.wait()

    started, closed = threading.Event(), threading.Event()
    with Client(cluster.addresses) as client, ThreadPoolExecutor() as pool:
        for _ in range(2):
            client.enqueue("suspects", "")
        with client.take("suspects"), client.take("suspects"):
            pass
        worker = pool.submit(
            client.consume, "suspects", handle, concurrency=3, max_attempts=3, failed_queue="failed"
        )
        assert started.wait(30)
        client.close()
        closed.set()
        assert isinstance(worker.exception(30), coxswain.Closed)


@in_loop
async def test_cancellations_inside_a_handler_do_not_stop_the_worker(cluster: Cluster) -> None:
    async def fail() -> None:
        raise LookupError

    async def handle(job: aio.Item) -> None:
        if job.attempt == 1:
            raise asyncio.CancelledError
        with suppress(ExceptionGroup):
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(fail())
        task = asyncio.current_task()
        assert task and task.cancel()
        with suppress(asyncio.CancelledError):  # without uncancel, it leaves the task cancelling
            await asyncio.sleep(0)
        stop.set()

    stop = asyncio.Event()
    async with aio.Client(cluster.addresses) as client:
        await client.enqueue("cancelling", "")
        await client.consume("cancelling", handle, retry_delay=0.001, stop=stop)
        assert await client.queue_length("cancelling") == 0


@pytest.mark.parametrize("case", ["plain", "consume-is-spared", "stopping"])
@in_loop
async def test_cancelling_all_tasks_returns_the_job(cluster: Cluster, case: str) -> None:
    async def handle(_: aio.Item) -> None:
        if stop:
            stop.set()
            await client.queue_length(queue)  # consume notices the stop meanwhile
        with suppress(asyncio.CancelledError):
            running.set_result(asyncio.current_task())
            await asyncio.Event().wait()
        if case == "plain":
            cleanups.append(await client.queue_length(queue))

    queue, stop = f"all-cancelled-{case}", asyncio.Event() if case == "stopping" else None
    running = asyncio.get_running_loop().create_future()
    cleanups: list[int] = []
    async with aio.Client(cluster.addresses) as client:
        await client.enqueue(queue, "")
        spared = asyncio.all_tasks()
        consume = asyncio.create_task(client.consume(queue, handle, stop=stop))
        handler = await running
        if case != "plain":
            spared.add(consume)
        for task in [handler, *asyncio.all_tasks() - spared - {handler}]:  # so that the handler wakes first
            task.cancel()
        await asyncio.wait([consume])
        assert consume.cancelled() == (stop is None)
        assert await client.queue_length(queue) == 1
        assert len(cleanups) == (case == "plain")


@in_loop
async def test_single_handler_reenters_the_callers_lock(cluster: Cluster) -> None:
    async def handle(_: aio.Item) -> None:
        async with lock:
            stop.set()

    stop = asyncio.Event()
    async with aio.Client(cluster.addresses) as client:
        await client.enqueue("reentering", "")
        lock = client.lock("around", reentrant=True, timeout=0)
        async with lock:
            await client.consume("reentering", handle, stop=stop)
            assert await client.queue_length("reentering") == 0
            async with lock:
                pass


@in_loop
async def test_blocking_handler_ends_an_asyncio_worker(cluster: Cluster) -> None:
    calls: list[aio.Item] = []
    handle: Any = calls.append
    async with aio.Client(cluster.addresses) as client:
        await client.enqueue("not-async", "")
        with pytest.raises(TypeError, match="must be async"):
            await client.consume("not-async", handle, max_attempts=1, failed_queue="failed")
        assert (len(calls), await client.queue_length("not-async")) == (1, 1)


def exit_without_arguments(number: int, frame: object) -> None:
    del number, frame
    sys.exit(0)


@pytest.mark.parametrize(
    "on_signal",
    [exit_without_arguments, functools.partial(lambda *_: sys.exit(0)), signal.default_int_handler],
)
def test_signal_handler_that_interrupts_a_job_ends_the_worker(cluster: Cluster, on_signal: Any) -> None:
    async def handle(_: aio.Item) -> None:
        signal.raise_signal(signal.SIGTERM)

    async def work() -> None:
        async with aio.Client(cluster.addresses) as client, asyncio.timeout(30):
            await client.enqueue("signalled", "")
            await client.consume("signalled", handle, concurrency=2)

    previous = signal.signal(signal.SIGTERM, on_signal)
    try:
        with pytest.raises((SystemExit, KeyboardInterrupt)):
            asyncio.run(work())
    finally:
        signal.signal(signal.SIGTERM, previous)


def test_interrupt_inside_an_exception_group_ends_the_worker(cluster: Cluster) -> None:
    async def handle(_: aio.Item) -> None:
        raise BaseExceptionGroup("as in anyio's task groups", [ValueError(), KeyboardInterrupt()])

    async def work() -> None:
        async with aio.Client(cluster.addresses) as client, asyncio.timeout(30):
            await client.enqueue("grouped", "")
            await client.consume("grouped", handle, concurrency=2)

    with pytest.raises(BaseExceptionGroup):
        asyncio.run(work())


@pytest.mark.parametrize("stopping", [False, True])
def test_signal_exit_uses_an_attempt(client: Client, stopping: bool) -> None:
    def handle(job: coxswain.Item) -> None:
        if stopping:
            stop.set()
        signal.pthread_kill(main, signal.SIGTERM)
        job.sleep()

    queue, stop, main = f"signal-exit-{stopping}", threading.Event(), threading.get_ident()
    path = client.enqueue(queue, "")
    previous = signal.signal(signal.SIGTERM, exit_without_arguments)
    try:
        with pytest.raises(SystemExit):
            client.consume(queue, handle, stop=stop)
    finally:
        signal.signal(signal.SIGTERM, previous)
    with client.take(queue, timeout=30) as job:
        assert (job.path, job.attempt) == (path, 2)


@in_loop
async def test_deadline_after_an_error_uses_an_attempt(cluster: Cluster) -> None:
    def handle(job: aio.Item) -> Any:
        return asyncio.Event().wait() if job.text == "hangs" else None  # which ends the worker

    async with aio.Client(cluster.addresses) as client:
        path = await client.enqueue("erring", "hangs")
        await client.enqueue("erring", "ends")
        with pytest.raises(TypeError, match="must be async"):
            await client.consume("erring", handle, concurrency=2, stop_timeout=0)
        async with client.take("erring", timeout=30) as job:
            assert (job.path, job.attempt) == (path, 2)


@in_loop
async def test_exit_from_a_helper_that_keeps_its_callers_frame_fails_the_job(cluster: Cluster) -> None:
    def die() -> None:
        caller = sys._getframe(1)
        sys.exit(caller.f_code.co_name)

    async def handle(_: aio.Item) -> None:
        stop.set()
        die()

    stop = asyncio.Event()
    async with aio.Client(cluster.addresses) as client:
        await client.enqueue("dying", "")
        await client.consume("dying", handle, max_attempts=1, failed_queue="died", stop=stop)
        assert await client.queue_length("died") == 1


@in_loop
async def test_cancellation_that_outlives_its_job_does_not_stop_the_worker(cluster: Cluster) -> None:
    async def handle(job: aio.Item) -> None:
        task = asyncio.current_task()
        assert task
        counts.append(task.cancelling())
        if job.text == "last":
            stop.set()
            return
        task.cancel()
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(0)
        await job.ack()
        asyncio.get_running_loop().call_soon(task.cancel)  # a watchdog that the handler has forgotten

    stop = asyncio.Event()
    counts: list[int] = []
    async with aio.Client(cluster.addresses) as client:
        for name in "first", "last":
            await client.enqueue("watchdog", name)
        await client.consume("watchdog", handle, stop=stop)
        assert (counts, await client.queue_length("watchdog")) == ([0, 0], 0)


@in_loop
async def test_job_wakes_few_idle_slots(cluster: Cluster) -> None:
    async def handle(job: aio.Item) -> None:
        await job.ack()
        handled.put_nowait(None)

    stop = asyncio.Event()
    handled: asyncio.Queue[None] = asyncio.Queue()
    async with aio.Client(cluster.addresses) as client:
        work = asyncio.create_task(client.consume("idle", handle, concurrency=1000, stop=stop))
        with mock.patch("asyncio.timeout", wraps=asyncio.timeout) as waits:
            for _ in range(5):
                await client.enqueue("idle", "")
                await handled.get()
        stop.set()
        await work
    assert waits.call_count < 500


@in_loop
async def test_handlers_that_block_the_loop_do_not_lose_their_batch(cluster: Cluster) -> None:
    def block() -> None:
        time.sleep(0.45)

    async def handle(job: aio.Item) -> None:
        block()
        valid.append(job.valid)
        if len(valid) == jobs:
            stop.set()

    stop, jobs = asyncio.Event(), 10  # together they block for longer than the TTL
    valid: list[bool] = []
    async with aio.Client(cluster.addresses, ttl=4) as client:
        await client.transaction(*[coxswain.op.enqueue("blocking", "")] * jobs)
        await client.consume("blocking", handle, concurrency=jobs, stop=stop)
        assert valid == [True] * jobs
        assert await client.queue_length("blocking") == 0


@pytest.mark.parametrize("seconds", [[0.45] * 10, [0.1] * 28 + [1]], ids=["equal", "longer last"])
@in_loop
async def test_handlers_that_resume_together_keep_their_jobs(cluster: Cluster, seconds: list[float]) -> None:
    def block() -> None:
        time.sleep(seconds[len(valid)])

    async def handle(job: aio.Item) -> None:
        await downloaded.wait()
        block()
        valid.append(job.valid)
        stop.set()

    stop, jobs = asyncio.Event(), len(seconds)  # together they block for longer than a hold is valid
    downloaded = asyncio.Barrier(jobs)
    valid: list[bool] = []
    async with aio.Client(cluster.addresses, ttl=4) as client:
        await client.transaction(*[coxswain.op.enqueue("resuming", "")] * jobs)
        await client.consume("resuming", handle, concurrency=jobs, stop=stop)
        assert valid == [True] * jobs
        assert await client.queue_length("resuming") == 0


@in_loop
async def test_late_renewal_does_not_pause_handlers(cluster: Cluster) -> None:
    async def gate(message: bytes) -> bool:
        if message.startswith(b"PUT /v1/session?") and b"holds" not in message:
            renewing.set()
            await stop.wait()
        return True

    def compute() -> None:
        time.sleep(0.01)

    async def handle(job: aio.Item) -> None:
        await renewing.wait()
        for _ in range(15):
            compute()
            await asyncio.sleep(0)
            states.add(client.state if job.valid else "lost")
        stop.set()

    stop, renewing = asyncio.Event(), asyncio.Event()
    states: set[str] = set()
    async with relay(cluster.addresses[0], gate) as address, aio.Client(address) as client:
        await client.enqueue("unpaused", "")
        await client.consume("unpaused", handle, stop=stop)
    assert states == {"connected"}


def test_handler_that_catches_a_refused_release_keeps_its_job(client: Client) -> None:
    def handle(job: coxswain.Item) -> None:
        stop.set()
        with suppress(RuntimeError):
            job.release()

    stop = threading.Event()
    client.enqueue("released", "")
    client.consume("released", handle, stop=stop)
    assert client.queue_length("released") == 1


@pytest.mark.parametrize("concurrency", [1, 2])
def test_signal_that_another_thread_receives_ends_the_worker(cluster: Cluster, concurrency: int) -> None:
    """The kernel picks any thread for a signal that was sent while the process was stopped."""

    def signal_this_thread() -> None:
        while client.state != "connected":
            client._runner.run(asyncio.sleep(0))
        signal.pthread_kill(threading.get_ident(), signal.SIGUSR1)

    before = signal.signal(signal.SIGUSR1, lambda *_: sys.exit(0))
    try:
        with Client(cluster.addresses) as client, ThreadPoolExecutor() as pool, pytest.raises(SystemExit):
            pool.submit(signal_this_thread)
            client.consume("signalled", print, concurrency=concurrency)
    finally:
        signal.signal(signal.SIGUSR1, before)


@in_loop
async def test_timed_out_handler_keeps_its_slot(cluster: Cluster) -> None:
    async def handle(job: aio.Item) -> None:
        started.append(job.text)
        if job.text == "next":
            return stop.set()
        with suppress(asyncio.CancelledError):
            await asyncio.Event().wait()
        with pytest.raises(coxswain.HoldLost, match="timed out"):
            await job.ack()
        while await client.exists(job.node):
            pass
        async with client.take("slow", timeout=0) as waiting:  # the worker has not taken it
            started.append("left " + waiting.text)

    started: list[str] = []
    stop = asyncio.Event()
    async with aio.Client(cluster.addresses) as client:
        await client.transaction(*(coxswain.op.enqueue("slow", text) for text in ("slow", "next")))
        await client.consume("slow", handle, timeout=0.05, retry_delay=600, stop=stop)
    assert started == ["slow", "left next", "next"]


def test_handler_that_ignores_its_timeout_stops_the_worker(client: Client) -> None:
    id, ended = client.enqueue("hung", ""), threading.Event()
    with pytest.raises(coxswain.Error, match=f"{id} ignores its timeout"):
        client.consume("hung", lambda _: ended.wait(), timeout=0.05, stop_timeout=0.05, max_attempts=1)
    ended.set()
    while not (failed := client.failed_jobs("hung")):
        pass
    assert [each.error for each in failed[0].errors] == ["TimeoutError: the handler timed out after 0.05s"]
