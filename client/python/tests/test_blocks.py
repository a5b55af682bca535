"""Blocks that share one Lock or registration object."""

from collections.abc import AsyncGenerator, Callable, Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, ExitStack

import pytest
from conftest import Cluster, in_loop

from coxswain import Client, Hold, Lock, Registration, aio

Block = Generator[Hold | None, None, None]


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


@pytest.mark.parametrize("block", [statement, stacked, wrapped, acquired])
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
    async def block() -> AsyncGenerator[aio.Hold, None]:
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


def test_ambiguous_exit_releases_nothing(client: Client) -> None:
    def enter() -> Hold:
        return permits.__enter__()

    permits = client.semaphore("ambiguous", 2)
    only = enter()
    permits.__exit__(None, None, None)
    holds = [enter(), enter()]
    with pytest.raises(RuntimeError, match="which with block"):
        permits.__exit__(None, None, None)
    assert not only.valid and all(hold.valid for hold in holds)


def test_second_release_leaves_the_next_holder_alone(client: Client) -> None:
    lock = client.lock("twice")
    lock.acquire()
    lock.release()
    with ThreadPoolExecutor(1) as pool:
        hold = pool.submit(lock.acquire).result()
    with pytest.raises(RuntimeError, match="already released"):
        lock.release()
    assert hold and hold.valid


def test_block_ends_its_own_registration(client: Client) -> None:
    def block() -> Generator[Registration, None, None]:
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
