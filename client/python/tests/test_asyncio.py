import asyncio
import functools
from contextlib import ExitStack

import pytest
from conftest import Cluster, in_loop

import coxswain
from coxswain import aio


@in_loop
async def test_deletion_cancels_the_holder(cluster: Cluster) -> None:
    async with aio.Client(cluster.addresses, ttl=600) as client:  # no renewal can report it
        with pytest.raises(coxswain.HoldLost, match="deleted"):
            async with client.lock("deleted") as hold:
                await client.delete("/locks/deleted", recursive=True)
                await asyncio.Event().wait()
        with pytest.raises(coxswain.HoldLost):
            await hold.commit()


@in_loop
async def test_blocked_loop_invalidates_the_hold(cluster: Cluster, client: coxswain.Client) -> None:
    async with aio.Client(cluster.addresses, ttl=2) as blocked:
        with pytest.raises(coxswain.HoldLost):
            async with blocked.lock("blocked") as hold:
                with client.lock("blocked") as successor:
                    overlapped = hold.valid
        assert not overlapped and successor.fence > hold.fence
        async with blocked.lock("blocked"):  # in a new session
            assert not hold.valid


@in_loop
async def test_cancellation_at_any_moment_leaves_nothing_behind(cluster: Cluster) -> None:
    async with aio.Client(cluster.addresses) as client:
        await client.enqueue("cancelled", "job")
        for acquire in client.lock, functools.partial(client.semaphore, permits=1), client.take:
            scope = functools.partial(acquire, "cancelled")
            for delay in range(25):
                with pytest.raises(TimeoutError):
                    async with asyncio.timeout(delay / 5000), scope():
                        await asyncio.Event().wait()
            async with scope(timeout=0):
                pass


@in_loop
async def test_waiter_and_watch_leave_a_frozen_server(cluster: Cluster) -> None:
    frozen, *others = cluster.addresses
    async with aio.Client([frozen, *others], preferred=frozen) as client, aio.Client(others) as holder:
        granted: list[str] = []

        async def wait(who: aio.Client, name: str) -> None:
            async with who.lock("frozen"):
                granted.append(name)

        async with asyncio.TaskGroup() as waiters:
            with ExitStack() as freeze:
                async with holder.lock("frozen"):
                    events = client.watch("/locks/frozen", recursive=True)
                    await anext(events)
                    for who, name in (client, "first"), (holder, "second"):
                        last = waiters.create_task(wait(who, name))
                        assert (await anext(events)).type == "Created"
                    freeze.enter_context(cluster.frozen(frozen))
                assert [(await anext(events)).type for _ in range(3)] == ["Deleted"] * 3
                await last
        assert granted == ["first", "second"]


@in_loop
async def test_close_ends_waits(cluster: Cluster) -> None:
    client = aio.Client(cluster.addresses)
    events = client.watch("/queues/closed", recursive=True)
    await anext(events)
    consumer = asyncio.create_task(client.consume("closed", lambda item: item.ack()))
    await anext(events)
    await client.close()
    with pytest.raises(coxswain.Closed):
        await consumer
    with pytest.raises(coxswain.Closed):
        async for _ in events:
            pass


@in_loop
async def test_loss_in_a_task_group_is_a_loss(cluster: Cluster) -> None:
    async with aio.Client(cluster.addresses) as client:
        with pytest.raises(coxswain.HoldLost):
            async with client.campaign("group") as hold, asyncio.TaskGroup() as tasks:
                tasks.create_task(hold.sleep())
                await client.delete(hold.node)
