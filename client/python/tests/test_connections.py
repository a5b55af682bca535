"""The number of connections, and the HTTP parsers."""

import asyncio
import os
import random
import resource
import socket
import struct
import time
from contextlib import AsyncExitStack, suppress
from typing import Any
from unittest.mock import Mock

import pytest
from conftest import Cluster, in_loop
from relay import relay

from coxswain import Client, OutcomeUnknown, Unavailable, aio, testing
from coxswain._exchange import Exchange, Lane
from coxswain._http1 import Http1
from coxswain._http2 import Http2


def descriptors() -> int:
    return len(os.listdir("/dev/fd"))


async def crowd(client: aio.Client, name: str, size: int) -> None:
    """Serve size waiters and watches, and a label and an event that exceed HTTP/2's windows."""

    async def wait(label: bytes) -> None:
        async with client.lock(name, label=label):
            pass

    root, large = "/" + name, b"x" * 300_000
    watches = [client.watch(root) for _ in range(size)]
    await asyncio.gather(*map(anext, watches))
    events = asyncio.gather(*map(anext, watches))
    async with client.lock(name):
        line = client.watch("/locks/" + name, recursive=True)
        await anext(line)
        waiters = asyncio.gather(*(wait(large if i == size - 1 else b"") for i in range(size)))
        for _ in range(size):
            await anext(line)
        await client.put(root, large)
        assert {event.nodes[0].data for event in await events} == {large}
    await waiters


@in_loop
async def test_waits_and_watches_share_a_connection(cluster: Cluster) -> None:
    before = descriptors()
    async with aio.Client(cluster.addresses) as client:
        work, peak = asyncio.create_task(crowd(client, "shared", 60)), 0
        while not (await asyncio.wait([work], timeout=0.01))[0]:
            peak = max(peak, descriptors())
        await work
    assert peak - before <= 28 and descriptors() <= before


@in_loop
async def test_address_without_http2_gets_more_connections(cluster: Cluster) -> None:
    async def gate(data: bytes) -> bool:
        return not data.startswith(b"PRI * HTTP/2.0")

    async with relay(cluster.addresses[0], gate) as address, aio.Client(address) as client:
        await crowd(client, "unshared", 20)


@in_loop
async def test_registrations_take_no_stream(cluster: Cluster) -> None:
    async def gate(data: bytes) -> bool:
        seen.append(data)
        return True

    seen: list[bytes] = []
    async with relay(cluster.addresses[0], gate) as address, aio.Client(address) as client:  # noqa: SIM117
        async with AsyncExitStack() as stack, aio.Client(cluster.addresses) as observer:
            for i in range(12):
                await stack.enter_async_context(client.register("many", "a:80", id=f"ä %@{i}"))
            while not any(b'"holds"' in data and b"11@" in data for data in seen):
                await observer.get("/")
            await observer.delete("/services/many", recursive=True)
            async for instances in observer.watch_instances("many"):
                if len(instances) == 12:
                    break
    assert not any(b"/v1/watch" in data or b"wait=" in data for data in seen)


@in_loop
async def test_failed_request_spares_an_idle_http2_connection(cluster: Cluster) -> None:
    async def gate(data: bytes) -> bool:
        seen.append(data)
        if data.startswith(b"GET /v1/nodes/") and not broken.is_set():
            broken.set()
            await asyncio.sleep(2.5)  # longer than a dead connection is tolerated
            return False
        return True

    seen: list[bytes] = []
    broken = asyncio.Event()
    async with relay(cluster.addresses[0], gate) as address, aio.Client(address) as client:
        watches = [client.watch_leader("idle") for _ in range(9)]
        await asyncio.gather(*map(anext, watches))
        await client.get("/")
        async with client.campaign("idle"):
            await asyncio.gather(*map(anext, watches))
    assert sum(data.startswith(b"PRI * HTTP/2.0") for data in seen) == 1


@in_loop
async def test_lack_of_descriptors_is_no_failure_of_the_server(cluster: Cluster) -> None:
    states: list[str] = []
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    async with aio.Client(cluster.addresses, ttl=2) as client, client.lock("descriptors") as hold:
        client.add_listener(states.append)
        resource.setrlimit(resource.RLIMIT_NOFILE, (0, limits[1]))
        try:
            read = asyncio.create_task(client.get("/"))
            await hold.sleep(2)
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, limits)
        await read
    assert states == ["closed"]


@in_loop
async def test_blocked_loop_is_no_failure_of_the_server(cluster: Cluster) -> None:
    async def gate(_: bytes) -> bool:
        if states:
            time.sleep(1.6)  # noqa: ASYNC251 - in both directions, which exceeds the attempt's timeout
        return True

    states: list[str] = []
    async with relay(cluster.addresses[0], gate) as address, aio.Client(address) as client:
        client.add_listener(states.append)
        await client.get("/")
        await client.get("/")
        assert states == ["connected"]


@in_loop
async def test_known_address_outlives_the_name_server(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with aio.Client(cluster.addresses[0].replace("127.0.0.1", "localhost"), timeout=10) as client:
        await client.get("/")
        monkeypatch.setattr(socket, "getaddrinfo", Mock(side_effect=socket.gaierror))
        async with client.lock("names", timeout=10):  # on new connections
            pass


def test_write_to_a_stopped_server_is_known_to_have_failed() -> None:
    with testing.server() as address:
        client = Client(address, timeout=1)
        for _ in range(2):  # the second leaves an idle connection of this thread
            with suppress(Unavailable):
                client.incr("/a")
    with client, pytest.raises(Unavailable) as error:
        client.incr("/a")
    assert not isinstance(error.value, OutcomeUnknown)


def connect(connection: Http1 | Http2) -> Exchange:
    transport: Any = Mock(asyncio.Transport, **{"get_write_buffer_size.return_value": 0})
    connection.connection_made(transport)
    exchange = Exchange(Lane.SHORT, "GET", "/", {}, None, 1)
    connection.send(exchange)
    return exchange


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload


RESPONSES = [
    b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello",
    b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2;a=b\r\nhe\r\n3\r\nllo\r\n0\r\nA: b\r\n\r\n",
    frame(4, 0, 0, b"") + frame(1, 4, 1, b"\x88") + frame(0, 8, 1, b"\x01he\0") + frame(0, 1, 1, b"llo"),
]


@pytest.mark.parametrize("response", RESPONSES, ids=["length", "chunks", "http2"])
def test_parsers_accept_any_split_and_survive_any_damage(response: bytes) -> None:
    def parse(data: bytes) -> Exchange:
        connection = Http1("a") if response.startswith(b"HTTP") else Http2("http", "a", lambda: None)
        exchange = connect(connection)
        while data:
            size = chance.randint(1, 20)
            connection.data_received(data[:size])
            data = data[size:]
        connection.connection_lost(None)
        return exchange

    chance = random.Random(1)
    for at in range(len(response)):
        whole = parse(response)
        assert (whole.complete, whole.status, whole.content()) == (True, 200, b"hello")
        assert parse(response[:at]).failure
        assert parse(response[:at] + chance.randbytes(1) + response[at + 1 :]).ended
