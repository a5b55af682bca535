"""Blocks that share one Lock or registration object."""

import asyncio
import contextvars
import functools
import itertools
import subprocess
import sys
import threading
from collections.abc import AsyncGenerator, Callable, Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, ExitStack, contextmanager, nullcontext, suppress
from pathlib import Path
from unittest import mock

import pytest
from conftest import Cluster, in_loop

from coxswain import Client, Hold, Lock, Registration, WaitTimeout, aio
from coxswain._contender import Contender

Block = Generator[Hold | None]


def statement(lock: Lock[Hold]) -> Block:
    with lock as hold:
        yield hold


def stacked(lock: Lock[Hold]) -> Block:
    with ExitStack() as stack:
        hold = stack.enter_context(lock)
        moved = stack.pop_all()
    yield hold
    moved.close()


def wrapped(lock: Lock[Hold]) -> Block:
    class Wrapper:
        def __enter__(self) -> Hold:
            return lock.__enter__()

        def __exit__(self, *_: object) -> None:
            lock.__exit__(None, None, None)

    with Wrapper() as hold:
        yield hold


def acquired(lock: Lock[Hold]) -> Block:
    yield lock.acquire()
    lock.release()


@pytest.mark.parametrize("block", [statement, stacked])
def test_block_releases_its_own_hold(client: Client, block: Callable[[Lock[Hold]], Block]) -> None:
    for queued in "a", "b", "c":
        client.enqueue("own", queued)
    for lock in client.semaphore("own", 3), client.lock("own", shared=True), client.take("own"):
        blocks = [block(lock) for _ in range(3)]
        holds = [next(each) for each in blocks]
        list(blocks[0])
        assert [hold and hold.valid for hold in holds] == [False, True, True]
        with ThreadPoolExecutor(1) as pool:
            pool.submit(next, blocks[1], None).result()
        assert [hold and hold.valid for hold in holds] == [False, False, True]
        list(blocks[2])
        assert not lock.locked()


@in_loop
async def test_async_block_releases_its_own_hold(cluster: Cluster) -> None:
    async def block() -> AsyncGenerator[aio.Hold]:
        async with permits as hold:
            yield hold

    async with aio.Client(cluster.addresses) as client, AsyncExitStack() as one, AsyncExitStack() as two:
        permits = client.semaphore("own-async", 4)
        first, second = block(), block()
        holds = [await anext(first), await anext(second)]
        holds += [await stack.enter_async_context(permits) for stack in (one, two)]
        await first.aclose()
        await one.aclose()
        assert [hold.valid for hold in holds] == [False, True, False, True]
        await second.aclose()


@pytest.mark.parametrize("block", [wrapped, acquired])
@pytest.mark.parametrize("new_contexts", [False, True])
def test_ambiguous_release_ends_nothing(
    client: Client, block: Callable[[Lock[Hold]], Block], new_contexts: bool
) -> None:
    def step(block: Block) -> Hold | None:
        return contextvars.Context().run(next, block, None) if new_contexts else next(block, None)

    permits = client.semaphore("ambiguous", 2)
    single, first, second = (block(permits) for _ in range(3))
    only = step(single)
    step(single)
    assert only and not only.valid
    holds = [step(first), step(second)]
    for each in first, second:
        with pytest.raises(RuntimeError, match="several holds"):
            step(each)
    assert all(hold and hold.valid for hold in holds)


@pytest.mark.parametrize("block", [wrapped, acquired])
def test_thread_releases_its_own_permit(client: Client, block: Callable[[Lock[Hold]], Block]) -> None:
    permits = client.semaphore("own-thread", 2)
    first, second = block(permits), block(permits)
    with ThreadPoolExecutor(1) as pool:
        holds = [pool.submit(next, first).result(), next(second)]
        pool.submit(list, first).result()
    assert [hold and hold.valid for hold in holds] == [False, True]
    list(second)
    assert holds[1]
    with pytest.raises(RuntimeError, match="already released"):
        holds[1].release()


@in_loop
async def test_async_release_ends_its_own_hold_or_none(cluster: Cluster) -> None:
    async def stray() -> None:
        await permits.release()

    async with aio.Client(cluster.addresses) as client:
        permits = client.semaphore("own-async-release", 2)
        first, second = await permits.acquire(), await permits.acquire()
        assert first and second
        with pytest.raises(RuntimeError, match="several holds"):
            await asyncio.create_task(stray())
        with pytest.raises(RuntimeError, match="several holds"):
            await permits.release()
        await first.release()
        assert second.valid
        await permits.release()
        assert not second.valid


def test_release_from_elsewhere_does_not_choose_among_holds(client: Client) -> None:
    for _ in range(2):
        client.enqueue("unclear", "")
    for lock in client.semaphore("unclear", 2), client.lock("unclear", shared=True), client.take("unclear"):
        holds = [lock.acquire(), lock.acquire()]
        with ThreadPoolExecutor(1) as pool, pytest.raises(RuntimeError, match="several holds"):
            pool.submit(Lock.release, lock).result()
        assert all(hold and hold.valid for hold in holds)


def test_submitted_release_does_not_choose_between_thread_and_submitter(client: Client) -> None:
    permits = client.semaphore("submitted", 2)
    with ThreadPoolExecutor(1) as pool:
        workers = pool.submit(lambda: permits.acquire()).result()
        submitters = permits.acquire()
        assert workers and submitters
        with pytest.raises(RuntimeError, match="several holds"):
            pool.submit(permits.release).result()
        pool.submit(lambda: permits.release()).result()
        assert submitters.valid and not workers.valid
        pool.submit(permits.release).result()
    assert not permits.contenders()


@pytest.mark.parametrize("failing", [True, False])
def test_release_of_own_hold_is_never_refused(client: Client, failing: bool) -> None:
    """After a failure the same caller releases. Without one, any caller may."""
    with ThreadPoolExecutor(1) as a, ThreadPoolExecutor(1) as b:
        ways: list[Callable[[Lock[Hold], str], object]] = [
            lambda lock, method: getattr(lock, method)(),
            lambda lock, method: a.submit(getattr(lock, method)).result(),
            lambda lock, method: a.submit(lambda: getattr(lock, method)()).result(),
            lambda lock, method: b.submit(lambda: getattr(lock, method)()).result(),
        ]
        for first, acquire, release in itertools.product(ways, repeat=3):
            lock = client.lock("never-refused", timeout=0)
            with suppress(WaitTimeout):
                try:
                    with client.lock("never-refused") if failing else nullcontext():
                        first(lock, "acquire")
                    first(lock, "release")
                finally:  # while the failure is being handled
                    acquire(lock, "acquire")
                    (acquire if failing else release)(lock, "release")
            assert lock.contenders() == []


@in_loop
async def test_executor_acts_for_the_submitting_task(client: Client) -> None:
    async def try_lock() -> Hold | None:
        return await loop.run_in_executor(pool, lock.acquire, False)

    async def use_permit() -> None:
        hold = await asyncio.to_thread(permits.acquire)
        await asyncio.to_thread(permits.release)
        assert hold and not hold.valid

    loop = asyncio.get_running_loop()
    lock, permits = client.lock("executor", reentrant=True), client.semaphore("executor", 2)
    with ThreadPoolExecutor(1) as pool:
        assert await try_lock() and await try_lock()
        assert await asyncio.create_task(try_lock()) is None
    older = await asyncio.to_thread(permits.acquire)
    await asyncio.create_task(use_permit())
    assert older and older.valid


def test_one_task_at_a_time_reenters_a_lock_held_around_its_loop(client: Client) -> None:
    async def reenter() -> int:
        with lock as hold:
            await asyncio.sleep(0)
            return hold.fence

    async def both() -> list[int | BaseException]:
        return list(await asyncio.gather(reenter(), reenter(), return_exceptions=True))

    lock = client.lock("around", reentrant=True, timeout=0)
    with lock as outer:
        first, second = asyncio.run(both())
    assert first == outer.fence and isinstance(second, WaitTimeout)


def test_stored_acquire_reenters_only_its_own_hold(client: Client) -> None:
    """A direct call raises instead of waiting, because it may or may not be another job of a pool."""

    def nest(stored: Callable[[], object], release: Callable[[], None]) -> None:
        with lock, pytest.raises(RuntimeError, match="deadlock"):
            stored()
        assert stored() and stored()
        with pytest.raises(RuntimeError, match="deadlock"):
            lock.acquire()
        with pytest.raises(RuntimeError, match="deadlock"):
            asyncio.run(fence_of(lock))
        release()
        release()

    lock = client.lock("stored", reentrant=True)
    condition = threading.Condition(lock)  # type: ignore[arg-type]
    with ThreadPoolExecutor(1) as pool:
        for methods in (lock.acquire, lock.release), (condition.acquire, condition.release):
            pool.submit(nest, *methods).result()
            assert not lock.contenders()


def test_submitted_acquire_shares_no_hold_with_another_job(client: Client) -> None:
    def try_lock() -> Hold | None:
        return lock.acquire(blocking=False)

    lock = client.lock("jobs", reentrant=True)
    stored = functools.partial(lock.acquire, blocking=False)
    with ThreadPoolExecutor(1) as pool:
        for first, second in (stored, try_lock), (try_lock, stored):
            hold = pool.submit(first).result()
            assert hold and pool.submit(second).result() is None
            hold.release()


def test_lock_methods_work_with_atexit_unregister_and_mock(client: Client) -> None:
    lock, other = client.lock("equal"), client.lock("equal")
    assert lock.release == lock.release != other.release
    assert lock.__exit__ == lock.__exit__ != other.__exit__
    mock.create_autospec(Lock, instance=True).release()


@in_loop
async def test_blocking_reentrant_lock_tells_tasks_apart(client: Client) -> None:
    async def try_lock() -> Hold | None:
        return lock.acquire(blocking=False)

    lock = client.lock("tasks", reentrant=True)
    with lock:
        assert await asyncio.create_task(try_lock()) is None


def queue_writer(client: Client, pool: ThreadPoolExecutor, name: str) -> None:
    def write() -> None:
        with client.lock(name, timeout=30):
            pass

    writer = pool.submit(write)
    while all(claim.holds for claim in client.contenders(name)):
        assert not writer.done()


@in_loop
async def test_long_wait_warns_once_for_each_hold_of_this_client(
    cluster: Cluster, client: Client, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in "LONG_WAIT", "POLL", "STEP_MIN":
        monkeypatch.setattr(f"coxswain._contender.{name}", 0)

    async def wait(lock: aio.Lock[aio.Hold]) -> int:
        with mock.patch.object(Contender, "_step", autospec=True, side_effect=Contender._step) as step:
            waiter = asyncio.create_task(lock.acquire())
            while step.call_count < 3:
                await own.get("/")
            waiter.cancel()
            await asyncio.wait([waiter])
        return caplog.text.count("a lock that this client holds")

    async with aio.Client(cluster.addresses) as own, own.lock("long"), own.semaphore("long", 1):
        with client.lock("foreign"):
            assert await wait(own.lock("foreign")) == 0
        assert await wait(own.lock("long", shared=True)) == 1
        assert await wait(own.lock("long")) == 1
        assert await wait(own.semaphore("long")) == 2


async def fence_of(lock: Lock[Hold]) -> int:
    with lock as hold:
        return hold.fence


@in_loop
async def test_wait_that_would_freeze_the_holding_task_fails(client: Client) -> None:
    lock = client.lock("frozen", reentrant=True)
    for manager in lock, contextmanager(statement)(lock):
        with manager, pytest.raises(RuntimeError, match="deadlock"):
            await asyncio.create_task(fence_of(lock))
    assert not lock.contenders()


@in_loop
async def test_reader_shares_the_hold_of_a_task_that_it_would_freeze(client: Client) -> None:
    lock = client.lock("frozen-reader", reentrant=True, shared=True)
    with ThreadPoolExecutor() as pool, lock as hold:
        queue_writer(client, pool, "frozen-reader")
        assert await asyncio.create_task(fence_of(lock)) == hold.fence
        assert hold.valid


@pytest.mark.parametrize("block", [wrapped, acquired])
@in_loop
async def test_task_waits_for_a_hold_that_another_thread_ends(
    client: Client, block: Callable[[Lock[Hold]], Block]
) -> None:
    def finish() -> None:
        while len(lock.contenders()) < 2:
            pass
        list(started)

    lock = client.lock("handed-over", reentrant=True)
    started = block(lock)
    hold = next(started)
    finishing = asyncio.get_running_loop().run_in_executor(None, finish)
    assert hold and await asyncio.create_task(fence_of(lock)) > hold.fence
    await finishing


def test_exit_handlers_release(cluster: Cluster, client: Client) -> None:
    program = """
import atexit, sys, threading, coxswain
threading.Thread(target=threading.Event().wait, daemon=True).start()  # or the exit would end the session
client = coxswain.Client(sys.argv[1], ttl=600)
for manager in client.register("exiting", "a:80"), client.campaign("exiting"):
    manager.__enter__()
    atexit.register(manager.__exit__, None, None, None)
lock = client.lock("exiting")
atexit.register(lock.release)
lock.acquire()
permits = client.semaphore("exiting", 4)
permits.acquire()
atexit.register(permits.release)
atexit.register(permits.acquire().release)
permits.__enter__()
atexit.register(permits.__exit__, None, None, None)
"""
    subprocess.run([sys.executable, "-c", program, cluster.addresses[0]], check=True)
    assert not (client.instances("exiting") or client.leader("exiting") or client.contenders("exiting"))
    assert not client.semaphore("exiting", 4).contenders()


@pytest.mark.parametrize(("seed", "mode"), [(1, "threads"), (2, "gevent")])
def test_every_way_of_locking_excludes_the_others(cluster: Cluster, seed: int, mode: str) -> None:
    program = Path(__file__).with_name("exclusion.py").read_text()
    command = [sys.executable, "-c", program, ",".join(cluster.addresses), str(seed), mode]
    subprocess.run(command, check=True, timeout=120)


def test_block_ends_its_own_registration(client: Client) -> None:
    def block() -> Generator[Registration]:
        with registering as registration:
            yield registration

    registering = client.register("own", "a:80")
    first, second = block(), block()
    next(first)
    running = next(second)
    list(first)
    running.report(True, "running")
    lists = client.watch_instances("own")
    while [instance.note for instance in lists.next_within(10)] != ["running"]:
        pass
    list(second)
