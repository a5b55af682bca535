"""Delayed items, contenders, caches, and the end of watches and dropped clients."""

import gc
import os
import threading
import time
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, aclosing
from itertools import count
from typing import Any
from unittest import mock

import pytest
from conftest import Cluster, in_loop
from relay import relay

import coxswain
from coxswain import Client, aio, op


def test_delayed_item_holds_up_no_other(client: Client) -> None:
    def handle(item: coxswain.Item) -> None:
        seen.append((item.text, item.attempt, item.id, time.monotonic() - began >= 0.2))
        if item.attempt == 2:
            raise KeyboardInterrupt
        item.retry(0.2 if item.text == "soon" else 3600)

    seen: list[tuple[str, int, str, bool]] = []
    client.enqueue("delayed", "never", delay=3600, priority=0)
    later, soon = client.enqueue("delayed", "later"), client.enqueue("delayed", "soon")
    began = time.monotonic()
    with pytest.raises(KeyboardInterrupt):
        client.consume("delayed", handle)
    assert [each[:3] for each in seen] == [("later", 1, later), ("soon", 1, soon), ("soon", 2, soon)]
    assert seen[-1][3] and client.queue_length("delayed") == 3
    with pytest.raises(coxswain.NoNode):
        client.cancel("delayed", later, if_data="")
    client.cancel("delayed", later, if_data="later")
    with client.take("delayed"), pytest.raises(coxswain.NodeExists):
        client.cancel("delayed", soon)
    assert client.queue_length("delayed") == 2
    for delay in -1, float("nan"), float("inf"):
        with pytest.raises(ValueError, match="delay"):
            op.enqueue("delayed", "", delay=delay)


@in_loop
async def test_delay_applies_once_if_its_response_is_lost(cluster: Cluster) -> None:
    async def gate(data: bytes) -> bool:
        if b"delay" in data and data.startswith(b"POST") and data not in requests:
            requests.append(data)
        elif data.startswith(b"HTTP/1.1") and len(dropped) < len(requests):
            dropped.append(data)
            return False
        return True

    requests: list[bytes] = []
    dropped: list[bytes] = []
    async with relay(cluster.addresses[0], gate) as address, aio.Client(address) as client:
        await client.enqueue("once", "", delay=0.001)
        async with client.take("once") as item:
            await item.retry(3600)
        assert len(dropped) == 2 and await client.queue_length("once") == 1


def test_contenders(client: Client) -> None:
    lock = client.lock("asked", label=b"\xff")
    assert lock.contenders() == []
    with ThreadPoolExecutor(1) as pool, client.watch("/locks/asked", recursive=True) as events:
        with lock as hold:
            next(events)
            waiter = pool.submit(client.lock("asked", shared=True, label="reader").acquire)
            next(events)
            first, second = client.contenders("asked")
        assert waiter.result()
    assert (first.node, first.fence, first.holds, first.data) == (hold.node, hold.fence, True, b"\xff")
    assert (second.holds, second.shared, second.text) == (False, True, "reader")
    assert first.name.endswith(f"/{os.getpid()}") and list(events) == []
    for other in client.semaphore("asked", 2), client.campaign("asked"):
        with other as hold:
            assert [claim.node for claim in other.contenders()] == [hold.node]


def test_cache_shows_whole_transactions(client: Client) -> None:
    def catch_up(zxid: int) -> None:
        while cache.zxid < zxid:
            assert len({node.data for path, node in cache.nodes().items() if path != "/cached"}) <= 1
            client.get("/")

    with client.cache("/cached") as cache:
        assert cache.nodes() == {}
        client.transaction(op.create("/cached/a/b", parents=True), op.create("/cached/c"))
        for i in range(20):
            client.transaction(*(op.set(f"/cached/{name}", str(i)) for name in ("a", "a/b", "c")))
        catch_up(client.get("/cached/c").stat.mzxid)
        assert cache.children("/cached") == ["a", "c"] and cache.get("/cached/c") == client.get("/cached/c")
        client.delete("/cached/a", recursive=True)
        catch_up(client.put("/cached", "").mzxid)
        assert sorted(cache.nodes()) == ["/cached", "/cached/c"] and cache.children("/cached/a") == []
        cache._inner._apply([coxswain.Event("Snapshot", "/cached", 1, (client.get("/cached"),), 1)])
        assert list(cache.nodes()) == ["/cached"] and cache.children("/cached") == []
    with pytest.raises(coxswain.Closed):
        cache.get("/cached")


@in_loop
async def test_cache_loads_again_after_a_rejection(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coxswain._cache.RELOAD_PAUSE", 0.01)
    async with aio.Client(cluster.addresses) as client:
        with mock.patch.object(client._transport, "events", side_effect=coxswain.AuthFailed("login failed")):
            cache = await client.cache("/reloaded")
            await client.get("/")
            with pytest.raises(coxswain.AuthFailed):
                cache.nodes()
        written = await client.put("/reloaded", "new")
        while cache.zxid < written.mzxid:
            await client.get("/")
        assert cache.nodes()["/reloaded"].text == "new"


def test_dropped_client_warns_and_frees_its_thread(cluster: Cluster) -> None:
    before = set(threading.enumerate())
    with pytest.warns(ResourceWarning, match="unclosed coxswain.Client"):
        events = Client(cluster.addresses).watch("/")
        gc.collect()
        next(events)  # it keeps its client alive
        (thread,) = set(threading.enumerate()) - before
        del events
        gc.collect()
    thread.join(30)
    assert not thread.is_alive()


@pytest.mark.parametrize("what", ["lock", "ephemeral", "instance"])
def test_dropped_client_keeps_what_it_holds(cluster: Cluster, what: str) -> None:
    dropped = Client(cluster.addresses)
    inner, runner = dropped._inner, dropped._runner
    if what == "lock":
        dropped.lock("dropped-client").acquire()
    elif what == "ephemeral":
        dropped.create("/dropped-client", ephemeral=True)
    else:
        dropped.register("dropped-client", "a:80").__enter__()
    with pytest.warns(ResourceWarning):
        del dropped
        gc.collect()
    runner.run(inner.get("/"))
    assert inner.state == "connected"
    runner.run(inner.close())
    runner.stop()


@pytest.mark.parametrize("kind", ["instances", "config"])
@in_loop
async def test_follower_catches_up_after_a_rejection(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, kind: str
) -> None:
    async def events(request: Any) -> AsyncIterator[Any]:
        if next(streams) in (0, 2, 3):
            raise coxswain.AuthFailed("login failed")
        async with aclosing(real(request)) as stream:
            async for event in stream:
                yield event
                if event[1]:
                    return

    async def change(n: int) -> None:
        if kind == "config":
            await client.set_config(name, n)
        else:
            await stack.enter_async_context(client.register(name, f"a:{n}"))

    monkeypatch.setattr("coxswain._watches.RELOAD_PAUSE", 0.01)
    name, streams = f"followed-{kind}", count()
    async with aio.Client(cluster.addresses) as client, AsyncExitStack() as stack:
        real, watch = client._transport.events, getattr(client, "watch_" + kind)
        monkeypatch.setattr(client._transport, "events", events)
        await change(1)
        with pytest.raises(coxswain.AuthFailed):
            await anext(watch(name))
        async with watch(name) as followed:
            first = await anext(followed)
            await change(2)
            assert await anext(followed) != first
    assert caplog.text.count("cannot follow") == 1


def test_put_operation_shows_watchers_only_its_value(client: Client) -> None:
    large = "x" * 1_000_000
    with client.watch("/put/node") as events:
        next(events)
        for text in "first", large:
            (result,) = client.transaction(op.put("/put/node", text, parents=True)).results
            assert result.stat == client.exists("/put/node")
            while (event := next(events)).position < event.zxid:
                assert event.nodes[0].text == text
            assert event.nodes[0].text == text
