"""Extra requests to a distant server must not congest the link or the server."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest
from conftest import in_loop

from coxswain import _concurrency, _link, aio
from coxswain._exchange import Exchange, Lane
from coxswain._transport import Request


class Server:
    """Stands in for the connections of a client, so that a test decides how each attempt ends."""

    def __init__(self, client: aio.Client) -> None:
        self.client = client
        self.open: list[Exchange] = []
        self.calls: list[asyncio.Task[object]] = []

    async def burst(self, size: int, method: str = "PUT") -> None:
        for _ in range(200):
            request = Request(method, "/v1/nodes/burst", body=bytes(size))
            self.calls.append(asyncio.create_task(self.client._transport.write(request)))
        await self.settle()

    async def respond(self, exchanges: list[Exchange], status: int) -> None:
        for exchange in exchanges:
            exchange.begin(status)
            exchange.feed(b'{"code": "Throttled"}')
            exchange.finish()
        await self.settle()

    async def settle(self) -> None:
        for _ in range(10):  # iterations of the event loop
            await asyncio.sleep(0)
        self.open[:] = [exchange for exchange in self.open if not exchange.ended]


@asynccontextmanager
async def distant(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Server]:
    async def no_pause(*_: object) -> None:
        pass

    def send(_: object, exchange: Exchange) -> None:
        exchange.sent = True
        server.open.append(exchange)

    monkeypatch.setattr(_link.Link, "_dispatch", send)
    monkeypatch.setattr(_concurrency, "NEARBY", 0)
    async with aio.Client("127.0.0.1:1", relocate=False) as client:
        monkeypatch.setattr(client._transport, "_pause", no_pause)
        monkeypatch.setattr(client._transport, "_probe_if_due", lambda: None)
        server = Server(client)
        for _ in range(16):
            client._transport._concurrency.note_response(client._transport._current_link().url, 0.04)
        try:
            yield server
        finally:
            for call in server.calls:
                call.cancel()
            await asyncio.gather(*server.calls, return_exceptions=True)


@pytest.mark.parametrize(("size", "in_flight"), [(100, 128), (100_000, 16)])
@in_loop
async def test_extra_slots_are_for_small_requests(
    monkeypatch: pytest.MonkeyPatch, size: int, in_flight: int
) -> None:
    async with distant(monkeypatch) as server:
        await server.burst(size)
        assert len(server.open) == in_flight


@in_loop
async def test_throttled_requests_retry_in_regular_slots(monkeypatch: pytest.MonkeyPatch) -> None:
    async with distant(monkeypatch) as server:
        await server.burst(100)
        await server.respond(server.open, 429)
        assert len(server.open) == 16
        while server.open:
            await server.respond(server.open, 200)
        assert all(call.result() for call in server.calls)


@in_loop
async def test_large_reads_retry_in_regular_slots(monkeypatch: pytest.MonkeyPatch) -> None:
    async with distant(monkeypatch) as server:
        await server.burst(0, "GET")
        for exchange in server.open:
            exchange.begin(200)
            exchange.feed(bytes(100_000))
        await server.settle()
        assert [exchange.lane for exchange in server.open] == [Lane.SHORT] * 16


@in_loop
async def test_queueing_delay_suspends_extra_slots(monkeypatch: pytest.MonkeyPatch) -> None:
    async with distant(monkeypatch) as server:
        transport = server.client._transport
        transport._concurrency.note_response(transport._current_link().url, 1)
        await server.burst(100)
        assert len(server.open) == 16


@in_loop
async def test_timeout_in_an_extra_slot_causes_no_failover(monkeypatch: pytest.MonkeyPatch) -> None:
    async with distant(monkeypatch) as server:
        await server.burst(100)
        regular, extra = server.open[:16], server.open[16:]
        for exchange in extra:
            exchange.limit = 0
        server.client._transport._current_link()._tick()
        await server.settle()
        assert server.open == regular and all(exchange.lane is Lane.SHORT for exchange in regular)
