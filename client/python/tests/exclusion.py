"""Mixes every way to acquire and release, and checks exclusion: exclusion.py SERVERS SEED [gevent]."""

import sys

if "gevent" in sys.argv:
    from gevent import monkey  # type: ignore[import-untyped]

    monkey.patch_all()  # the threads below become greenlets

import asyncio
import contextvars
import functools
import random
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, ExitStack, contextmanager
from typing import Any

import coxswain
from coxswain import aio

SERVERS, SEED = sys.argv[1], int(sys.argv[2])
JOBS, WORKERS = 24, 4
chance = random.Random(SEED)
pools = [ThreadPoolExecutor(WORKERS + 1) for _ in range(2)]  # a release never waits for a thread
inside: list[object] = []


@contextmanager
def counted(limit: int) -> Iterator[None]:
    inside.append(None)
    try:
        assert len(inside) <= limit, f"{len(inside)} holders"
        yield
    finally:
        inside.pop()


def lend(step: Callable[..., Any], *args: object) -> Any:
    """Run one step in a borrowed thread, with a context of its own, as a web framework does."""
    return chance.choice(pools).submit(contextvars.Context().run, step, *args).result()


@contextmanager
def statement(lock: Any) -> Iterator[None]:
    with lock:
        yield


@contextmanager
def stacked(lock: Any) -> Iterator[None]:
    with ExitStack() as stack:
        stack.enter_context(lock)
        yield


@contextmanager
def acquired(lock: Any) -> Iterator[None]:
    lock.acquire()
    yield
    lock.release()


@contextmanager
def tried(lock: Any) -> Iterator[None]:
    if not lock.acquire(blocking=False):
        lock.acquire()
    yield
    lock.release()


@contextmanager
def by_hand(lock: Any) -> Iterator[None]:
    lock.__enter__()
    yield
    lock.__exit__(None, None, None)


@contextmanager
def by_hold(lock: Any) -> Iterator[None]:
    hold = lock.acquire()
    yield
    hold.release()


def job(lock: Any, limit: int, reentrant: bool, way: Any, borrows: bool) -> None:
    manager = way(lock)
    if limit > 1 and way in (acquired, tried, by_hand):
        borrows = False  # in a new context, a release that names no hold would be ambiguous
    run: Any = lend if borrows else lambda step, *args: step(*args)
    run(manager.__enter__)
    with counted(limit), ExitStack() as nested:
        if reentrant and not borrows:
            nested.enter_context(lock)
        client.get("/")
    run(manager.__exit__, None, None, None)


async def task(lock: Any, limit: int, reentrant: bool, way: str) -> None:
    async with AsyncExitStack() as stack:
        if way == "block":
            await stack.enter_async_context(lock)
            if reentrant:
                await stack.enter_async_context(lock)
        elif way == "to_thread":
            await asyncio.to_thread(lock.acquire)
            stack.push_async_callback(asyncio.to_thread, lock.release)
        else:
            await asyncio.wait_for(lock.acquire(), 60)
            stack.push_async_callback(lambda: asyncio.shield(lock.release()))
        with counted(limit):
            await asyncio.sleep(0.002)


async def tasks(make: Callable[[Any], Any], blocking: Any, limit: int, reentrant: bool) -> None:
    async def work(ways: list[str]) -> None:
        for way in ways:
            await task(blocking if way == "to_thread" else lock, limit, reentrant, way)

    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(WORKERS + 1))
    async with aio.Client(SERVERS) as own:
        lock = make(own)
        await asyncio.gather(
            *(work(chance.choices(["block", "to_thread", "wait_for"], k=4)) for _ in range(WORKERS))
        )


KINDS: list[tuple[Callable[[Any], Any], int, bool]] = [
    (lambda c: c.lock(f"mixed-{SEED}", timeout=60), 1, False),
    (lambda c: c.lock(f"mixed-{SEED}", timeout=60, reentrant=True), 1, True),
    (lambda c: c.semaphore(f"mixed-{SEED}", 2, timeout=60), 2, False),
]

with coxswain.Client(SERVERS) as client, ThreadPoolExecutor(WORKERS) as workers:
    for make, limit, reentrant in KINDS:
        lock = make(client)
        ways = [statement, stacked, acquired, tried, by_hand, by_hold]
        run = functools.partial(job, lock, limit, reentrant)
        jobs = [workers.submit(run, chance.choice(ways), chance.random() < 0.5) for _ in range(JOBS)]
        if "gevent" not in sys.argv:
            asyncio.run(tasks(make, lock, limit, reentrant))
        for each in jobs:
            each.result()
        assert not lock.locked() and not lock.contenders(), lock.contenders()
