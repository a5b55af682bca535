"""Concurrent calls share requests, and large values travel raw. A program cannot tell."""

import asyncio
import base64
import os
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import NamedTuple

import pytest
from conftest import Cluster, in_loop
from relay import Gate, listening, relay

from coxswain import BadRequest, Conflict, NoNode, OutcomeUnknown, _link, aio


@pytest.fixture(autouse=True)
def no_timeouts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_link, "TICK_MAX", 0)


@asynccontextmanager
async def warm(address: str) -> AsyncIterator[aio.Client]:
    async with aio.Client(address, relocate=False, timeout=60) as client:
        await client.exists("/")
        yield client


class Proxy(NamedTuple):
    address: str
    messages: list[bytes]  # in both directions, as they arrived


@asynccontextmanager
async def rewriting(cluster: Cluster, rewrite: Callable[[bytes], bytes]) -> AsyncIterator[Proxy]:
    async def forward(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
        while data := await source.read(1 << 20):
            messages.append(data)
            sink.write(rewrite(data))

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        from_server, to_server = await asyncio.open_connection(*cluster.addresses[0].split(":"))
        try:
            await asyncio.gather(forward(reader, to_server), forward(from_server, writer))
        finally:
            to_server.transport.abort()

    messages: list[bytes] = []
    async with listening(serve) as address:
        yield Proxy(address, messages)


def recording(bundles: list[bytes]) -> Gate:
    async def gate(data: bytes) -> bool:
        if data.startswith(b"POST /v1/bundles"):
            bundles.append(data)
        return True

    return gate


@in_loop
async def test_each_call_has_its_own_outcome(cluster: Cluster) -> None:
    bundles: list[bytes] = []
    async with relay(cluster.addresses[0], recording(bundles)) as address, warm(address) as client:
        stat = await client.put("/bundled", "é\n")
        assert not bundles
        _, node, stale, absent, written, conflict, job, duplicate = await asyncio.gather(
            client.get("/"),
            client.get("/bundled"),
            client.get("/bundled", stale=True),
            client.get("/bundled/absent"),
            client.put("/bundled/child", b"\xff\r\n"),
            client.put("/bundled", "", mzxid=stat.mzxid + 1_000_000),
            client.try_enqueue("bundled", "a", key="k & é"),
            client.try_enqueue("bundled", "b", key="k & é"),
            return_exceptions=True,
        )
    assert [getattr(each, "text", None) for each in (node, stale)] == ["é\n", "é\n"]
    assert (type(absent), type(conflict), getattr(written, "data_length", 0)) == (NoNode, Conflict, 3)
    assert isinstance(job, tuple)
    assert isinstance(duplicate, tuple)
    assert (job[0], {job[1], duplicate[1]}) == (duplicate[0], {True, False})
    assert [(b"GET /" in each, b"PUT /" in each) for each in bundles] == [(True, False), (False, True)]


@in_loop
async def test_rejected_bundle_is_sent_call_by_call(cluster: Cluster) -> None:
    async with (
        rewriting(cluster, lambda data: data.replace(b"/v1/bundles ", b"/v1/unknown ")) as proxy,
        warm(proxy.address) as client,
    ):
        for _ in range(3):
            await asyncio.gather(*(client.enqueue("unbundled", "job", delay=60) for _ in range(10)))
        rejected = sum(data.startswith(b"POST /v1/bundles") for data in proxy.messages)
        assert (await client.queue_length("unbundled"), rejected, client.state) == (30, 1, "connected")


@in_loop
async def test_bundle_that_a_proxy_rejects_may_have_been_applied(cluster: Cluster) -> None:
    rejected = False

    def rewrite(data: bytes) -> bytes:
        nonlocal rejected
        if rejected:
            return data.replace(b"PUT /v1/nodes/", b"PUT /v1/roots?")  # fails without settling anything
        rejected = b".bundle\r" in data
        return data.replace(b" 200 OK", b" 408 No").replace(b".bundle\r", b".proxy\r") if rejected else data

    async with rewriting(cluster, rewrite) as proxy, warm(proxy.address) as client:
        calls = (client.put(f"/forwarded-{i}", "") for i in range(3))
        _, *results = await asyncio.gather(*calls, return_exceptions=True)
    assert [type(result) for result in results] == [OutcomeUnknown, OutcomeUnknown]


@pytest.mark.parametrize("delay", [0, 60], ids=["transaction", "bundle"])
@pytest.mark.parametrize("stage", ["unsent", "sent", "applied"])
@in_loop
async def test_abandoned_job_is_not_sent_again(cluster: Cluster, delay: int, stage: str) -> None:
    stalled, cancelled, queue, copies = asyncio.Event(), asyncio.Event(), f"abandoned-{delay}-{stage}", 0

    async def gate(data: bytes) -> bool:
        nonlocal copies
        carries = b"abandon me" in data or base64.b64encode(b"abandon me") in data
        copies += carries
        if carries and stage == "sent":
            stalled.set()
            await asyncio.Event().wait()
        if b"/items/" in data:
            await cancelled.wait()
        return True

    async with relay(cluster.addresses[0], gate) as address, warm(address) as client:
        jobs = (*"abc", "abandon me")
        *others, last = [asyncio.create_task(client.enqueue(queue, job, delay=delay)) for job in jobs]
        await (stalled.wait() if stage == "sent" else asyncio.sleep(0))
        if stage == "applied":
            async with aio.Client(cluster.addresses) as observer:
                while await observer.queue_length(queue) < 4:
                    pass
        last.cancel()
        await asyncio.wait([last])
        cancelled.set()
        ids = await asyncio.gather(*others)
        assert [(await client.get(id)).text for id in ids] == [*"abc"]
        assert (await client.queue_length(queue), client.state) == (3 + (stage == "applied"), "connected")
        assert stage == "applied" or copies == (stage == "sent")


@in_loop
async def test_jobs_share_a_transaction_unless_one_is_rejected(cluster: Cluster) -> None:
    async with warm(cluster.addresses[0]) as client:
        ids = await asyncio.gather(*(client.enqueue("shared", str(i), priority=i) for i in range(33)))
        nodes = [await client.get(id) for id in ids]
        assert [(node.text, node.path.split("/")[-1][:3]) for node in nodes] == [
            (str(i), f"{i:03}") for i in range(33)
        ]
        assert len({node.stat.czxid for node in nodes}) == 3
        calls = (client.enqueue("shared", "", priority=priority) for priority in (1, 2, 1000, 3))
        results = await asyncio.gather(*calls, return_exceptions=True)
        assert [type(result) for result in results] == [str, str, BadRequest, str]
        assert await client.queue_length("shared") == 36


@in_loop
async def test_large_values_are_not_bundled_or_encoded(cluster: Cluster) -> None:
    values = [os.urandom(size) for size in (0, 4095, 4096, 16 << 10, (16 << 10) + 1, 500_000)]
    bundles: list[bytes] = []
    record, traffic = recording(bundles), 0

    async def gate(data: bytes) -> bool:
        nonlocal traffic
        traffic += len(data)
        return await record(data)

    async with relay(cluster.addresses[0], gate) as address, warm(address) as client:
        await asyncio.gather(*(client.put(f"/sized-{i}", value) for i, value in enumerate(values)))
        for _ in range(2):
            nodes = await asyncio.gather(*(client.get(f"/sized-{i}") for i in range(len(values))))
            assert [node.data for node in nodes] == values
        assert [each.count(b"GET /") for each in bundles] == [5, 3]
        for value in values:
            await client.enqueue("sized", value)
            async with client.take("sized") as item:
                assert item.data == value
                await item.ack()
    assert traffic < 5.3 * sum(map(len, values))


@in_loop
async def test_proxy_sees_no_key_or_slash_and_may_add_a_charset(cluster: Cluster) -> None:
    async with (
        rewriting(cluster, lambda data: data.replace(b".attached\r", b".attached; charset=utf-8\r")) as proxy,
        warm(proxy.address) as client,
    ):
        for queue, key in ("proxied", "alice"), ("proxied/nested", None), ("proxied/", None):
            id = await client.enqueue(queue, "x" * 10_000, key=key)
            assert (await client.get(id)).text == "x" * 10_000
    assert not [data for data in proxy.messages if data.startswith(b"POST /v1/queues")]
