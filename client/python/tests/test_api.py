"""Locks, watches and registrations, used in the ways that other libraries have taught."""

import asyncio
import gc
import inspect
import json
import time
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from queue import SimpleQueue

import pytest
from conftest import SHARED, Cluster, in_loop
from relay import relay

import coxswain
from coxswain import Client, aio, op
from coxswain._errors import from_problem


def test_locks_are_covariant(client: Client) -> None:
    """mypy checks the assignments. It infers variance from all members, including private ones."""
    items: coxswain.Lock[coxswain.Item] = client.take("covariant")
    inner: aio.Lock[aio.Item] = items._inner
    holds: coxswain.Lock[coxswain.Hold] = items
    inner_holds: aio.Lock[aio.Hold] = inner
    assert not holds.locked() and not inner_holds.locked()


def test_released_names_and_parameters_exist() -> None:
    for name, released in json.loads((SHARED / "released.json").read_text())["python"].items():
        *parents, last = name.split(".")
        owner: object = coxswain
        for parent in parents:
            owner = getattr(owner, parent)
        assert hasattr(owner, last) or last in getattr(owner, "__dataclass_fields__", ()), name
        if released is not None:
            assert list(inspect.signature(getattr(owner, last)).parameters)[: len(released)] == released, name


def test_hints_name_arguments(client: Client, cluster: Cluster) -> None:
    with pytest.raises(coxswain.NoNode, match=": parents=True creates it"):
        client.put("/absent/child", "")
    with client.register("hinted", "127.0.0.1:1", id="a"), Client(cluster.addresses) as other:
        taken = pytest.raises(coxswain.Error, match="or use another id")
        with taken, other.register("hinted", "127.0.0.1:2", id="a"):
            pass
    error = from_problem(403, {"code": "NoAuth", "detail": "/a; ?namespace=pay selects your namespace"})
    assert str(error) == '/a; Client(namespace="pay") selects your namespace'


def test_lock_is_reusable_and_shareable(client: Client) -> None:
    lock = client.lock("/app/reused")

    @lock
    def add(_: int) -> None:
        client.put("/app/sum", str(client.get("/app/sum").json() + 1))

    client.put("/app/sum", "0", parents=True)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(add, range(12)))
        hold = lock.acquire()
        assert hold and hold.node.startswith("/app/reused/") and lock.locked()
        assert lock.acquire(blocking=False) is None
        with pytest.raises(coxswain.WaitTimeout):
            lock.acquire(timeout=0.01)
        pool.submit(lock.release).result()
    assert client.get("/app/sum").json() == 12 and not lock.locked()
    with pytest.raises(RuntimeError, match="not acquired"):
        lock.release()


def test_release_leaves_the_holds_of_others_alone(client: Client) -> None:
    def fail_and_release() -> None:
        try:
            lock.acquire(timeout=0)
        finally:
            lock.release()

    lock = client.lock("others")
    with ThreadPoolExecutor(1) as pool:
        with lock as entered:
            for release in lock.release, entered.release, fail_and_release:
                assert isinstance(pool.submit(release).exception(), RuntimeError)
            entered.commit()
        hold = lock.acquire()
        assert hold and isinstance(pool.submit(fail_and_release).exception(), RuntimeError)
        hold.commit()
        pool.submit(hold.release).result()
    assert lock.contenders() == []


@in_loop
async def test_hold_belongs_to_the_task_that_called_acquire(cluster: Cluster) -> None:
    async def work() -> None:
        hold = await asyncio.create_task(permits.acquire())
        await both.wait()
        await asyncio.shield(permits.release())
        assert hold and not hold.valid

    async with aio.Client(cluster.addresses) as client:
        permits, both = client.semaphore("callers", 2), asyncio.Barrier(2)
        await asyncio.gather(work(), work())
        hold = await permits.acquire()
        assert hold
        with pytest.raises(RuntimeError, match="not acquired"):
            async with permits:
                await hold.release()
                await permits.release()
        assert not permits.locked()


def test_reentrant_lock(client: Client) -> None:
    lock = client.lock("reentrant", reentrant=True)
    with lock as outer, ThreadPoolExecutor(1) as pool:
        with lock as inner:
            assert inner.fence == outer.fence
        assert outer.valid and pool.submit(lock.acquire, False).result() is None
    assert not outer.valid


def test_dropped_context_manager_keeps_holding(client: Client) -> None:
    hold = client.lock("dropped").__enter__()
    client.register("dropped", "a:80").__enter__()
    gc.collect()
    hold.commit()
    assert client.instances("dropped")


@pytest.mark.parametrize("compatible", [None, "kazoo"])
def test_release_reports_a_loss(client: Client, compatible: aio.Library | None) -> None:
    lock = client.lock(f"broken-{compatible}", compatible=compatible)
    hold = lock.acquire()
    assert hold
    hold.commit(op.incr("/broken"))
    client.delete(hold.node)
    with pytest.raises(coxswain.HoldLost) as lost:
        lock.release()
    assert lost.value.commits == 1


@pytest.mark.parametrize("lost", ["outer", "inner"])
def test_loss_counts_the_commits_of_nested_holds(client: Client, lost: str) -> None:
    with pytest.raises(coxswain.HoldLost) as error, client.lock("outer") as outer:
        outer.commit(op.incr("/nested"))
        with client.lock("inner") as inner:
            inner.commit(op.incr("/nested"))
            client.delete(outer.node if lost == "outer" else inner.node)
    assert error.value.commits == 2


@in_loop
async def test_cancelled_block_counts_the_commits_of_nested_holds(cluster: Cluster) -> None:
    async with aio.Client(cluster.addresses) as client:
        with pytest.raises(coxswain.HoldLost) as error:
            async with client.lock("outer") as outer, client.lock("inner") as inner:
                await inner.commit(op.incr("/nested"), op.delete(outer.node))
                await inner.sleep()
    assert error.value.commits == 1


@in_loop
async def test_lead_does_not_repeat_finished_work(cluster: Cluster, client: Client) -> None:
    def once(hold: coxswain.Hold | aio.Hold) -> None:
        client.transaction(op.create(f"/finished-{type(hold).__module__}"), op.delete(hold.node))

    with pytest.raises(coxswain.HoldLost):
        client.lead("finished", once)
    async with aio.Client(cluster.addresses) as other:
        with pytest.raises(coxswain.HoldLost):
            await other.lead("finished", lambda hold: asyncio.to_thread(once, hold))


@pytest.mark.parametrize("compatible", [None, "kazoo"])
@pytest.mark.parametrize("recursive", [False, True])
def test_commit_may_delete_its_hold(client: Client, compatible: aio.Library | None, recursive: bool) -> None:
    lock = client.lock(f"/deleted-{compatible}", compatible=compatible, timeout=10)
    for _ in range(2):  # nothing blocks the next holder
        with lock as hold:
            hold.commit(op.delete(f"/deleted-{compatible}" if recursive else hold.node, recursive=recursive))
            assert not hold.valid


def test_release_reports_an_ended_session(cluster: Cluster, client: Client) -> None:
    with pytest.raises(coxswain.HoldLost), client.semaphore("ended", 1) as hold:
        cluster.kill_session(client.get(hold.node).stat.owner)


@pytest.mark.parametrize("how", ["commit", "put", "nested", "group"])
@in_loop
async def test_loss_during_a_write_is_an_unknown_outcome(cluster: Cluster, how: str) -> None:
    async def gate(data: bytes) -> bool:
        if b'"path":"/unknown"' in data:  # the response
            await observer.delete(hold.node)
            await asyncio.Event().wait()
        return True

    async def work() -> None:
        if how == "put":
            await client.put("/unknown", "")
        elif how == "nested":
            async with client.lock("unknown-inner") as inner:
                await inner.commit(op.incr("/unknown"))
        elif how == "group":
            async with asyncio.TaskGroup() as group:
                group.create_task(hold.commit(op.incr("/unknown")))
                group.create_task(hold.sleep())
        else:
            await hold.commit(op.incr("/unknown"))

    server = cluster.addresses[0]
    async with relay(server, gate) as address, aio.Client(address) as client, aio.Client(server) as observer:
        with pytest.raises(coxswain.OutcomeUnknown):
            async with client.lock("unknown") as hold:
                await work()
        await observer.delete("/unknown")


@in_loop
async def test_watch_survives_cancelled_waits(cluster: Cluster) -> None:
    async with aio.Client(cluster.addresses) as client:
        events, leaders = client.watch("/patient"), client.watch_leader("patient")
        for watch in events, leaders:
            await anext(watch)
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(anext(watch), 0.01)
            with pytest.raises(coxswain.WaitTimeout):
                await watch.next_within(0)
        await client.put("/patient", "")
        async with client.campaign("patient"):
            event, leader = await anext(events), await anext(leaders)
            assert event.type == "Created" and leader
    for _ in range(2):
        with pytest.raises(coxswain.Closed):
            await anext(events)


def test_position_never_skips_part_of_a_transaction(client: Client) -> None:
    events = client.watch("/resumed", recursive=True)
    next(events)
    paths = ["/resumed", "/resumed/a", "/resumed/b"]
    client.transaction(*map(op.create, paths))
    client.create("/resumed/later")
    for event, want in zip(events, ["/resumed", "/resumed", "/resumed/later"], strict=False):
        assert next(client.watch("/resumed", recursive=True, since=event.position)).path == want


def test_registration_returns_after_a_deletion_or_a_rival(cluster: Cluster, client: Client) -> None:
    def await_instance() -> None:
        while not client.instances("kept"):
            next(lists)

    lists = client.watch_instances("kept")
    with client.register("kept", "a:80") as first:
        client.delete("/services/kept/a:80")
        await_instance()
        with Client(cluster.addresses) as rival, rival.register("kept", "a:80"):
            first.report(True, "mine")
        await_instance()
        assert client.instances("kept")[0].note == "mine"


def test_states(cluster: Cluster) -> None:
    states: SimpleQueue[str] = SimpleQueue()
    with Client(cluster.addresses) as client:
        client.add_listener(states.put)
        with pytest.raises(coxswain.HoldLost), client.lock("states") as hold:
            cluster.kill_session(client.get(hold.node).stat.owner)
        client.get("/")
    seen = [states.get() for _ in range(states.qsize())]
    assert seen[:1] + seen[-3:] == ["connected", "lost", "connected", "closed"] and client.state == "closed"


@in_loop
async def test_outage_suspends(cluster: Cluster) -> None:
    async def gate(_: bytes) -> bool:
        return states != ["connected"] or not down

    states: list[str] = []
    down = False
    async with relay(cluster.addresses[0], gate) as address, aio.Client(address) as client:
        client.add_listener(states.append)
        await client.get("/")
        down = True
        await client.get("/")
        assert states == ["connected", "suspended", "connected"]


def test_wall_clock_does_not_affect_holds(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    with client.lock("clock") as hold:
        later = time.time() + 3600
        monkeypatch.setattr(time, "time", lambda: later)
        hold.check()


def test_long_path(client: Client) -> None:
    client.put("/" + "é" * 2000, "long")
    assert client.get("/" + "é" * 2000).text == "long"


def test_fixture_serves_clients_without_arguments(coxswain_client: Client) -> None:
    assert coxswain_client.incr("/a") == 1
    with Client() as other:
        assert other.incr("/a") == 2


def test_watch_rejects_a_future_position(client: Client) -> None:
    with pytest.raises(coxswain.Error) as caught:
        client.watch("/future", since=1 << 60).next_within(10)
    assert caught.value.code == "NotReached"


def test_watch_is_unaffected_by_changes_to_its_values(client: Client) -> None:
    watch = client.watch_instances("modified")
    with client.register("modified", "a:80"):
        next(watch).pop()
    assert watch.next_within(10) == []


@in_loop
async def test_concurrent_closes_free_the_locks(cluster: Cluster, client: Client) -> None:
    dropped: list[bytes] = []

    async def gate(data: bytes) -> bool:
        if data.startswith(b"DELETE") and not dropped:
            dropped.append(data)
            return False
        return True

    async with relay(cluster.addresses[0], gate) as address:
        holder = aio.Client(address, ttl=600)
        await holder.lock("closed-twice").acquire()
        await asyncio.gather(holder.close(), holder.close())
    assert client.lock("closed-twice").acquire(blocking=False)


@in_loop
async def test_async_decorator_awaits_the_result_of_any_callable(cluster: Cluster) -> None:
    async def count_holders() -> int:
        return len(await client.contenders("awaited")) + len(await client.instances("awaited"))

    class Handler:
        async def __call__(self) -> int:
            return await count_holders()

    functions: list[Callable[[], Awaitable[int]]] = [count_holders, lambda: count_holders(), Handler()]
    async with aio.Client(cluster.addresses) as client:
        for decorator in client.lock("awaited"), client.register("awaited", "a:80"):
            for function in functions:
                assert await decorator(function)() == 1


def test_decorator_rejects_work_that_would_run_after_the_release(client: Client) -> None:
    def generator() -> Iterator[None]:
        yield

    lock = client.lock("decorator")
    assert lock(lock.locked)()
    for decorator in lock, client.register("decorator", "a:80"):
        for function in asyncio.sleep, generator:
            with pytest.raises(TypeError, match="cannot decorate"):
                decorator(function)


def test_registration_is_updated_in_place(client: Client) -> None:
    with client.register("updated", "a:80", tags=["eu"], metadata={"weight": "1"}) as instance:
        instance.report(False, "cold")
        events = client.watch("/services/updated/a:80")
        path = next(events).path
        instance.update(tags=["us"])
        assert events.next_within(10).type == "DataChanged"
        with pytest.raises(coxswain.BadRequest):
            instance.update(metadata={"large": "x" * (1 << 20)})
        client.delete(path)
        assert [events.next_within(10).type for _ in range(2)] == ["Deleted", "Created"]
        (found,) = client.instances("updated", passing=False)
        assert (list(found.tags), found.metadata, found.note) == (["us"], {"weight": "1"}, "cold")
    with pytest.raises(coxswain.Closed):
        instance.update(tags=[])


def test_registration_survives_an_oversized_report(client: Client) -> None:
    with client.register("oversized", "a:80") as instance:
        with pytest.raises(coxswain.BadRequest):
            instance.report(False, "x" * (5 << 20))
        events = client.watch("/services/oversized/a:80")
        client.delete(next(events).path)
        assert [events.next_within(10).type for _ in range(2)] == ["Deleted", "Created"]


@in_loop
async def test_replays_of_waiters_leave_connections_for_other_calls(cluster: Cluster) -> None:
    dropped, finished = asyncio.Semaphore(0), asyncio.Event()

    async def gate(data: bytes) -> bool:
        if data.startswith(b"POST /v1/locks/"):
            if b"wait=" in data:
                dropped.release()
            else:
                await finished.wait()
            return False
        return not data.startswith(b"PRI * HTTP/2.0")

    async with relay(cluster.addresses[0], gate) as address, aio.Client(address, timeout=2.5) as client:
        waiters = asyncio.gather(*(client.lock("herd").acquire() for _ in range(40)), return_exceptions=True)
        for _ in range(40):
            await dropped.acquire()
        for i in range(100):
            if i == 50:
                waiters.cancel()  # a withdrawal begins with a replay too
            await client.get("/", stale=True)
        finished.set()
    with pytest.raises(asyncio.CancelledError):
        await waiters
