"""A member's loop. The recipes' tests cover the assignment."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from typing import Any

import pytest
from conftest import Cluster, in_loop

import coxswain
from coxswain import _partitions, aio, op


@asynccontextmanager
async def member(
    cluster: Cluster,
    name: str,
    member: str,
    partitions: Sequence[str],
    work: Callable[[aio.Partition], Awaitable[object]],
    stop_timeout: float = 600,
) -> AsyncIterator[aio.Client]:
    stop = asyncio.Event()
    async with aio.Client(cluster.addresses) as client, asyncio.TaskGroup() as tasks:
        owning = client.own_partitions(name, member, partitions, work, stop=stop, stop_timeout=stop_timeout)
        tasks.create_task(owning)
        yield client
        stop.set()


@in_loop
async def test_successor_starts_after_the_work_has_ended(cluster: Cluster) -> None:
    def work(owner: str) -> Callable[[aio.Partition], Awaitable[None]]:
        async def own(partition: aio.Partition) -> None:
            assert owners.setdefault(partition.name, owner) == owner
            started.put_nowait(owner)
            await partition.revoked.wait()
            await partition.commit(op.incr("/handed-over"))
            del owners[partition.name]

        return own

    names, owners, started = [f"p/{i}" for i in range(40)], dict[str, str](), asyncio.Queue[str]()
    async with member(cluster, "even", "a", names, work("a")):
        assert [await started.get() for _ in range(40)] == ["a"] * 40
        async with member(cluster, "even", "b", names, work("b")):
            assert [await started.get() for _ in range(20)] == ["b"] * 20
        assert [await started.get() for _ in range(20)] == ["a"] * 20
    async with aio.Client(cluster.addresses) as client:
        assert (await client.get("/handed-over")).text == "80" and not owners


@in_loop
async def test_overdue_work_is_cancelled_and_keeps_its_hold_until_it_ends(cluster: Cluster) -> None:
    async def work(partition: aio.Partition) -> None:
        started.set()
        try:
            await asyncio.Event().wait()
        finally:
            await partition.commit(op.create("/cleaned-up"))

    started = asyncio.Event()
    async with member(cluster, "overdue", "a", ["p"], work, stop_timeout=0.01):
        await started.wait()
    async with aio.Client(cluster.addresses) as client:
        assert await client.exists("/cleaned-up")


@pytest.mark.parametrize("fault", ["error", "cancellation", "lock", "membership", "session"])
@in_loop
async def test_work_runs_again(cluster: Cluster, monkeypatch: pytest.MonkeyPatch, fault: str) -> None:
    async def work(partition: aio.Partition) -> None:
        held.put_nowait(partition)
        if errors:
            raise errors.pop()

    monkeypatch.setattr(_partitions, "RETRY_PAUSE", 0.01)
    raised: dict[str, list[BaseException]] = {
        "error": [LookupError()],
        "cancellation": [asyncio.CancelledError()],
    }
    errors = raised.get(fault)
    held = asyncio.Queue[aio.Partition]()
    async with member(cluster, fault, "a", ["p"], work) as client:
        first = await held.get()
        if fault == "session":
            cluster.kill_session((await client.get(first.node)).stat.owner)
        elif fault in ("lock", "membership"):
            await client.delete(first.node if fault == "lock" else f"/partitions/{fault}/members/a")
        second = await held.get()
        assert second.fence > first.fence and second.valid and not first.valid
    assert held.empty()


@in_loop
async def test_member_waits_for_its_name_until_it_is_stopped(cluster: Cluster) -> None:
    async def work(partition: aio.Partition) -> None:
        held.put_nowait(partition)

    held = asyncio.Queue[aio.Partition]()
    async with member(cluster, "twins", "a", ["p"], work):
        first = await held.get()
        async with member(cluster, "twins", "a", ["p"], work) as twin:
            await twin.get("/")
        assert first.valid and held.empty()


@pytest.mark.parametrize("how", ["cancel", "close"])
@in_loop
async def test_interrupted_member_leaves_nothing(cluster: Cluster, how: str) -> None:
    async def work(partition: aio.Partition) -> None:
        started.set()
        await partition.sleep()

    started = asyncio.Event()
    async with aio.Client(cluster.addresses) as client, aio.Client(cluster.addresses) as observer:
        await observer.create(f"/{how}-member")
        owning = asyncio.create_task(client.own_partitions(f"/{how}-member/work", "a", ["p"], work))
        await started.wait()
        if how == "cancel":
            owning.cancel()
        else:
            await client.close()
        with pytest.raises(asyncio.CancelledError if how == "cancel" else coxswain.Closed):
            await owning
        assert not any(node.stat.owner for node in await observer.tree(f"/{how}-member"))


@pytest.mark.parametrize(
    "bad", [{"member": ""}, {"partitions": "pq"}, {"partitions": [1]}, {"work": None}, {"stop_timeout": -1}]
)
@in_loop
async def test_bad_arguments_are_rejected(cluster: Cluster, bad: Any) -> None:
    arguments = {"member": "a", "partitions": ["p"], "work": aio.Partition.sleep} | bad
    async with aio.Client(cluster.addresses) as client:
        with pytest.raises((TypeError, ValueError, coxswain.BadRequest)):
            await client.own_partitions("bad", **arguments)


@in_loop
async def test_work_that_cancels_its_task_runs_again(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def work(partition: aio.Partition) -> None:
        held.put_nowait(partition)
        if task := asyncio.current_task():
            task.cancel()

    monkeypatch.setattr(_partitions, "POLL", 0.01)
    held = asyncio.Queue[aio.Partition]()
    async with member(cluster, "cancelling", "a", ["p"], work):
        assert (await held.get()).fence < (await held.get()).fence
