"""Which hold Lock.release ends, and who reenters a lock.

release() ends the caller's own hold, or the only one. It raises if the choice is ambiguous, or if the
caller's own acquire has failed. A seeded model checks that rule, and a table applies it to threads,
pools, tasks and generators. test_blocks.py covers with blocks.
"""

import _thread
import asyncio
import contextvars
import gc
import queue
import random
import re
import threading
import weakref
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import AsyncExitStack, ExitStack, contextmanager, suppress
from functools import partial
from multiprocessing.pool import ThreadPool
from operator import methodcaller
from typing import Any, Literal, NamedTuple

import pytest
from conftest import Cluster, in_loop

from coxswain import Client, Hold, Lock, WaitTimeout, aio

AnyLock = Lock[Hold]


def in_thread(function: Callable[..., object], *args: object) -> None:
    with ThreadPoolExecutor(1) as pool:
        pool.submit(function, *args).result()


def take(lock: AnyLock) -> Hold | None:
    return lock.acquire(blocking=False)


def give(lock: AnyLock) -> None:
    lock.release()


def held(lock: AnyLock) -> Iterator[None]:
    with lock:
        yield


# These run while another thread holds the lock, so their acquire fails.


def failure_propagates(lock: AnyLock) -> None:
    try:
        lock.acquire()
    finally:
        lock.release()


def failure_is_caught(lock: AnyLock) -> None:
    with suppress(WaitTimeout):
        lock.acquire()
    lock.release()


def failure_is_replaced(lock: AnyLock) -> None:
    try:
        lock.acquire()
    except WaitTimeout:
        raise LookupError("busy") from None
    finally:
        lock.release()


def try_fails(lock: AnyLock) -> None:
    lock.acquire(blocking=False)
    if lock.locked():
        lock.release()


def try_fails_in_helper(lock: AnyLock) -> None:
    take(lock)
    give(lock)


def try_fails_in_wrapper(lock: AnyLock) -> None:
    class Wrapper:
        def __enter__(self) -> None:
            lock.acquire(blocking=False)

        def __exit__(self, *_: object) -> None:
            lock.release()

    with Wrapper():
        pass


def try_fails_in_generator(lock: AnyLock) -> None:
    @contextmanager
    def maybe() -> Iterator[None]:
        lock.acquire(blocking=False)
        yield
        lock.release()

    with maybe():
        pass


def try_fails_in_exit_stack(lock: AnyLock) -> None:
    with ExitStack() as stack:
        stack.callback(lock.release)
        lock.acquire(blocking=False)


def stored_try_fails(lock: AnyLock) -> None:
    def contend() -> None:
        acquire(blocking=False)
        release()

    acquire, release = lock.acquire, lock.release
    in_thread(contend)


def stored_failure_propagates(lock: AnyLock) -> None:
    def contend() -> None:
        try:
            acquire()
        finally:
            release()

    acquire, release = lock.acquire, lock.release
    in_thread(contend)


@in_loop
async def submitted_try_fails(lock: AnyLock) -> None:
    await asyncio.to_thread(lock.acquire, blocking=False)
    await asyncio.to_thread(lock.release)


@in_loop
async def submitted_failure_propagates(lock: AnyLock) -> None:
    try:
        await asyncio.to_thread(lock.acquire)
    finally:
        await asyncio.to_thread(lock.release)


@in_loop
async def wrapped_failure_propagates(lock: AnyLock) -> None:
    try:
        await asyncio.to_thread(lambda: lock.acquire())
    finally:
        await asyncio.to_thread(lock.release)


def earlier_job_failed(lock: AnyLock) -> None:
    with ThreadPoolExecutor(1) as pool:
        pool.submit(take, lock).result()
        pool.submit(give, lock).result()


def dispatch(lock: AnyLock, acquires: bool) -> None:
    if acquires:
        lock.acquire(blocking=False)
    else:
        lock.release()


def earlier_job_failed_in_same_function(lock: AnyLock) -> None:
    with ThreadPoolExecutor(1) as pool:
        for acquires in True, False:
            pool.submit(dispatch, lock, acquires).result()


def earlier_job_failed_in_thread_pool(lock: AnyLock) -> None:
    with ThreadPool(1) as pool:
        for acquires in True, False:
            pool.apply(dispatch, (lock, acquires))


def try_fails_in_thread_pool(lock: AnyLock) -> None:
    with ThreadPool(1) as pool:
        pool.apply(try_fails, (lock,))


def try_fails_on_same_line(lock: AnyLock) -> None:
    take(lock); give(lock)  # noqa: E702  # fmt: skip


def own_pool_dispatches(lock: AnyLock) -> None:
    for acquires in True, False:
        dispatch(lock, acquires)


def submitter_releases_for_holder(lock: AnyLock) -> None:
    with ThreadPool(1) as pool:
        pool.apply(lock.acquire, (False,))
        pool.apply(lock.release)


def try_fails_in_hook(lock: AnyLock) -> None:
    for hook in take, give:
        hook(lock)


def with_fails(lock: AnyLock) -> None:
    with suppress(WaitTimeout), lock:
        pass
    lock.release()


def earlier_job_failed_in_own_pool(lock: AnyLock) -> None:
    jobs: queue.SimpleQueue[Callable[[], object]] = queue.SimpleQueue()
    jobs.put(lambda: lock.acquire(blocking=False))
    jobs.put(partial(give, lock))
    while not jobs.empty():
        jobs.get()()


# These start with a free lock.


def threads_take_turns(lock: AnyLock) -> None:
    with ThreadPoolExecutor(1) as a, ThreadPoolExecutor(1) as b:
        for taker, giver in (a, b), (b, a), (a, a), (b, a), (a, b):
            taker.submit(lock.acquire).result()
            assert giver.submit(lock.acquire, False).result() is None
            giver.submit(lock.release).result()


def contend_with_later_holder(lock: AnyLock, rival: Callable[[Callable[[], object]], None] | None) -> None:
    """Fail to acquire, let rival or else the same code acquire in another thread, and release."""

    def contend(work: Callable[[], object]) -> None:
        try:
            take(lock)
            work()
        finally:
            lock.release()

    def hand_over() -> None:
        assert first
        first.release()
        jobs.append(pool.submit(rival or contend, lambda: (barrier.wait(), barrier.wait())))
        barrier.wait()

    barrier = threading.Barrier(2, timeout=60)
    jobs: list[Future[None]] = []
    with ThreadPoolExecutor(1) as pool:
        first = pool.submit(take, lock).result()
        try:
            with pytest.raises(RuntimeError, match="failed to acquire"):
                contend(hand_over)
        finally:
            barrier.wait()
        jobs[0].result()


def later_holder_runs_same_code(lock: AnyLock) -> None:
    contend_with_later_holder(lock, None)


def later_holder_runs_other_code(lock: AnyLock) -> None:
    def rival(work: Callable[[], object]) -> None:
        lock.acquire()
        work()
        lock.release()

    contend_with_later_holder(lock, rival)


def later_holder_has_returned(lock: AnyLock) -> None:
    with lock:
        take(lock)
    in_thread(take, lock)
    lock.release()


def stored_release_in_holder(lock: AnyLock) -> None:
    acquire, release = lock.acquire, lock.release
    with ThreadPoolExecutor(1) as holder:
        for take_it, give_it in (acquire, release), (partial(take, lock), partial(give, lock)):
            holder.submit(take_it).result()
            with pytest.raises(RuntimeError, match="failed to acquire"):
                stored_failure_propagates(lock)
            holder.submit(give_it).result()


def release_without_caller(lock: AnyLock) -> None:
    """As under atexit, no Python frame calls release."""
    lock.acquire()
    _thread.start_new_thread(lock.release, ())
    while lock.contenders():
        pass


def turn_requested_in_advance(lock: AnyLock) -> None:
    """This cannot be told from a repeated release while another thread waits."""
    lock.acquire()
    with ThreadPoolExecutor(1) as pool:
        waiter = pool.submit(lambda: lock.acquire(timeout=60))
        while len(lock.contenders()) < 2:
            assert not waiter.done()
        lock.release()
        waiter.result()
    lock.release()


def permit_acquired_by_pool(permits: AnyLock) -> None:
    permits.acquire()
    in_thread(take, permits)
    permits.release()
    permits.release()


def generator_resumes_in_used_thread(lock: AnyLock) -> None:
    def dependency() -> Iterator[None]:
        lock.acquire()
        yield
        lock.release()

    with ThreadPoolExecutor(1) as pool:
        pool.submit(list, dependency()).result()
        request = dependency()
        next(request)
        pool.submit(list, request).result()


def pool_waits_after_failed_try(lock: AnyLock) -> None:
    with lock:
        assert lock.acquire(blocking=False) is None
    for job in lock.acquire, partial(take, lock), lock.acquire:
        in_thread(job)
        lock.release()


@in_loop
async def handler_acquires_after_failure(lock: AnyLock) -> None:
    blocker = await asyncio.to_thread(take, lock)
    try:
        await asyncio.to_thread(lock.acquire)
    except WaitTimeout:
        assert blocker
        blocker.release()
        await asyncio.to_thread(lock.acquire)
        await asyncio.to_thread(lock.release)


def requests_share_a_thread(lock: AnyLock) -> None:
    first = held(lock)
    contextvars.copy_context().run(next, first)
    try:
        contextvars.copy_context().run(next, held(lock))
    finally:
        list(first)


@in_loop
async def child_task_would_freeze_holder(lock: AnyLock) -> None:
    async def child() -> None:
        lock.acquire(timeout=float("inf"))

    with lock:
        await asyncio.gather(child())


class Case(NamedTuple):
    program: Callable[[AnyLock], None]
    start: Literal["held", "free", "reentrant", "two permits"]
    error: str | None
    """The lock is free afterwards, unless the program is refused while another thread holds it."""


REFUSED = "RuntimeError.*failed to acquire"
CASES = [
    Case(failure_propagates, "held", REFUSED),
    Case(failure_is_caught, "held", REFUSED),
    Case(failure_is_replaced, "held", REFUSED),
    Case(try_fails, "held", REFUSED),
    Case(try_fails_in_helper, "held", REFUSED),
    Case(try_fails_in_wrapper, "held", REFUSED),
    Case(try_fails_in_generator, "held", REFUSED),
    Case(try_fails_in_exit_stack, "held", REFUSED),
    Case(stored_try_fails, "held", REFUSED),
    Case(stored_failure_propagates, "held", REFUSED),
    Case(submitted_try_fails, "held", REFUSED),
    Case(submitted_failure_propagates, "held", REFUSED),
    Case(wrapped_failure_propagates, "held", REFUSED),
    Case(try_fails_in_thread_pool, "held", REFUSED),
    Case(try_fails_on_same_line, "held", REFUSED),
    Case(earlier_job_failed, "held", REFUSED),
    Case(earlier_job_failed_in_same_function, "held", REFUSED),
    Case(earlier_job_failed_in_thread_pool, "held", REFUSED),
    Case(earlier_job_failed_in_own_pool, "held", REFUSED),
    Case(try_fails_in_hook, "held", REFUSED),
    Case(with_fails, "held", REFUSED),
    Case(own_pool_dispatches, "held", REFUSED),
    Case(submitter_releases_for_holder, "held", REFUSED),
    Case(later_holder_has_returned, "free", REFUSED),
    Case(later_holder_runs_same_code, "free", None),
    Case(later_holder_runs_other_code, "free", None),
    Case(give, "held", None),
    Case(threads_take_turns, "free", None),
    Case(stored_release_in_holder, "free", None),
    Case(release_without_caller, "free", None),
    Case(turn_requested_in_advance, "free", None),
    Case(permit_acquired_by_pool, "two permits", None),
    Case(generator_resumes_in_used_thread, "free", None),
    Case(pool_waits_after_failed_try, "free", None),
    Case(handler_acquires_after_failure, "free", None),
    Case(requests_share_a_thread, "reentrant", "WaitTimeout"),
    Case(child_task_would_freeze_holder, "reentrant", "RuntimeError.*deadlock"),
]


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.program.__name__)
def test_ownership(client: Client, case: Case) -> None:
    name = case.program.__name__
    locks = [client.lock(name, timeout=0, reentrant=case.start == "reentrant")]
    if case.start == "two permits":
        locks = [client.semaphore(name, 2, timeout=0)]
    elif case.start == "held":
        locks += [client.semaphore(name, 1, timeout=0), client.campaign(name, timeout=0)]
    for lock in locks:
        if case.start == "held":
            assert take(lock)
        if case.error:
            with pytest.raises((RuntimeError, WaitTimeout)) as raised:
                in_thread(case.program, lock)
            assert re.search(case.error, repr(raised.value))
        else:
            in_thread(case.program, lock)
        assert len(lock.contenders()) == (case.error == REFUSED)


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("kind", ["threads", "submitters", "tasks"])
@in_loop
async def test_release_follows_the_model(cluster: Cluster, client: Client, kind: str, seed: int) -> None:
    """Three callers acquire and release permits at random. Submitters share one pool thread."""

    async def serve(requests: asyncio.Queue[tuple[str, asyncio.Future[Any]]]) -> None:
        with ThreadPoolExecutor(1) as thread:
            while True:
                method, result = await requests.get()
                try:
                    if kind == "tasks":
                        value = await getattr(permits, method)()
                    elif kind == "submitters":
                        value = await loop.run_in_executor(shared, getattr(permits, method))
                    else:
                        value = await loop.run_in_executor(thread, methodcaller(method), permits)
                except (RuntimeError, WaitTimeout) as e:
                    value = e
                result.set_result(value)

    async def call(caller: int, method: str) -> Any:
        result = loop.create_future()
        queues[caller].put_nowait((method, result))
        return await result

    loop, chance = asyncio.get_running_loop(), random.Random(seed)
    queues: list[asyncio.Queue[tuple[str, asyncio.Future[Any]]]] = [asyncio.Queue() for _ in range(3)]
    holders: dict[Any, int] = {}  # by hold
    failed: set[int] = set()
    async with aio.Client(cluster.addresses) as own, AsyncExitStack() as stack:
        shared = stack.enter_context(ThreadPoolExecutor(1))
        permits: Any = (own if kind == "tasks" else client).semaphore(f"model-{kind}-{seed}", 2, timeout=0)
        for requests in queues:
            stack.callback(asyncio.create_task(serve(requests)).cancel)
        for step in range(80):
            caller, action = chance.randrange(3), chance.choice(["acquire", "release", "acquire", "hold"])
            if action == "acquire" and len(holders) == 2:
                assert isinstance(await call(caller, action), WaitTimeout), step
                failed.add(caller)
            elif action == "acquire":
                holders[await call(caller, action)] = caller
                failed.discard(caller)
            elif action == "release":
                choices = [hold for hold, holder in holders.items() if holder == caller]
                if not choices and caller not in failed:
                    choices = list(holders)
                outcome = await call(caller, action)
                if len(choices) == 1:
                    assert outcome is None and not choices[0].valid, step
                    del holders[choices[0]]
                else:
                    assert isinstance(outcome, RuntimeError), step
            elif holders:
                hold = chance.choice(list(holders))
                await (hold.release() if kind == "tasks" else asyncio.to_thread(hold.release))
                del holders[hold]
            assert all(hold.valid for hold in holders), step


@pytest.mark.parametrize("failure", ["propagates", "caught", "try", "wait_for"])
@in_loop
async def test_async_release_after_a_failed_acquire_is_refused(cluster: Cluster, failure: str) -> None:
    async def contend() -> None:
        try:
            with suppress(TimeoutError) if failure != "propagates" else ExitStack():
                if failure == "wait_for":
                    await asyncio.wait_for(lock.acquire(timeout=60), 0.01)
                else:
                    await lock.acquire(blocking=failure != "try")
        finally:
            await lock.release()

    async with aio.Client(cluster.addresses) as client:
        lock = client.lock("failed-" + failure, timeout=0)
        hold = await lock.acquire()
        with pytest.raises(RuntimeError, match="failed to acquire"):
            await asyncio.create_task(contend())
        assert hold and hold.valid


@in_loop
async def test_async_release_spares_a_later_holder(cluster: Cluster) -> None:
    async def rival() -> None:
        await lock.acquire()
        await barrier.wait()
        await barrier.wait()
        await lock.release()

    async with aio.Client(cluster.addresses) as client:
        lock, barrier = client.lock("later"), asyncio.Barrier(2)
        async with client.lock("later"):
            assert await lock.acquire(blocking=False) is None
        holder = asyncio.create_task(rival())
        await barrier.wait()
        with pytest.raises(RuntimeError, match="failed to acquire"):
            await lock.release()
        await barrier.wait()
        await holder


def test_failed_acquire_keeps_no_variable_alive(client: Client) -> None:
    def contend() -> weakref.ref[Any]:
        variable = threading.Event()
        assert lock.acquire(blocking=False) is None
        return weakref.ref(variable)

    lock = client.lock("variables")
    with client.lock("variables"):
        variable = contend()
    gc.collect()
    assert variable() is None


def test_threads_that_share_stored_methods_end_their_own_permits(client: Client) -> None:
    semaphore = client.semaphore("stored", 3)
    acquire, release, all_hold = semaphore.acquire, semaphore.release, threading.Barrier(3)

    def work(_: int) -> bool:
        hold = acquire()
        all_hold.wait(30)
        release()
        return hold is not None and not hold.valid

    with ThreadPoolExecutor(3) as pool:
        assert all(pool.map(work, range(3)))
    assert not semaphore.contenders()


def test_condition_waits_in_a_thread_that_did_not_create_it(client: Client) -> None:
    lock: Any = client.lock("condition")
    condition = threading.Condition(lock)

    def wait() -> None:
        condition.acquire()
        assert not condition.wait(0)
        condition.release()

    in_thread(wait)
    assert not lock.contenders()
