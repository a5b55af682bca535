"""Moving to a nearer or preferred server."""

import asyncio
import math
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress
from pathlib import Path
from unittest import mock

import pytest
from conftest import Cluster, in_loop, start_cluster
from relay import Gate, listening, relay

import coxswain
from coxswain import _link, _nearest, _transport, aio
from coxswain._nearest import Rotation, Survey
from coxswain._settings import Options, Settings


@pytest.fixture(autouse=True)
def frequent_surveys(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in "PAUSE_MIN", "PAUSE_MAX", "ROUND_PAUSE", "AVOID_MIN":
        monkeypatch.setattr(_nearest, name, 0)
    monkeypatch.setattr(_link, "TICK_MAX", 0)  # a slow machine causes no failover


async def distant(_: bytes) -> bool:
    await asyncio.sleep(0.04)
    return True


def open_when(event: asyncio.Event) -> Gate:
    async def gate(_: bytes) -> bool:
        return event.is_set()

    return gate


def uses(client: aio.Client, address: str) -> bool:
    link = client._transport._link
    return link is not None and link.url.endswith(address)


@pytest.mark.parametrize(
    ("rtts", "options", "want"),
    [
        ([[80] * 3, [1] * 3, [4] * 3, [20] * 3], {}, {"b", "c"}),
        ([[80] * 3, [76] * 3, [80] * 3, [math.inf] * 3], {}, {None}),
        ([[30, 30, 3], [1] * 3, [1] * 3, [1] * 3], {}, {None}),  # its own server was only busy
        ([[80] * 3, [1, 1, math.inf], [1, 90, 1], [20] * 3], {}, {"d"}),
        ([[math.inf] * 3, [1] * 3, [1] * 3, [1] * 3], {}, {None}),
        ([[1] * 3, [1] * 3, [80] * 3, [math.inf] * 3], {"preferred": "c, d, unknown"}, {"c"}),
    ],
)
@in_loop
async def test_survey_choice(rtts: list[list[float]], options: Options, want: set[str | None]) -> None:
    settings = Settings("a,b,c,d", options)
    rounds: Counter[str] = Counter()

    async def measure(url: str, _: float) -> float:
        rounds[url] += 1
        return rtts[settings.urls.index(url)][rounds[url] - 1] / 1000

    chosen = set()
    for _ in range(40):
        rounds.clear()
        survey = Survey(settings.urls[0], settings)
        await survey.run(measure)
        chosen.add(survey.better and survey.better[len("http://")])
    assert chosen == want


@pytest.mark.parametrize(
    ("servers", "options"),
    [
        ("a,b", {}),
        ("a,b", {"preferred": "unknown"}),
        ("a,b", {"relocate": False, "preferred": "b"}),
        ("a", {"relocate": True}),
        ("a,b", {"preferred": "a"}),
        ("a,b", {"relocate": True, "ttl": 2}),
    ],
)
def test_no_survey_is_due(servers: str, options: Options) -> None:
    settings = Settings(servers, options)
    assert Survey(settings.urls[0], settings).due == math.inf


def test_preferred_servers_come_first() -> None:
    settings = Settings("a,b,c,d", {"preferred": ["b:7181", "c"]})
    assert {Rotation(settings).urls[0] for _ in range(40)} == set(settings.urls[1:3])


@in_loop
async def test_move_keeps_holds_waiters_events_and_calls(cluster: Cluster) -> None:
    up = asyncio.Event()
    async with (
        relay(cluster.addresses[0], distant) as far,
        relay(cluster.addresses[1], open_when(up)) as near,
        aio.Client([far, near], relocate=True, ttl=60) as client,
        aio.Client(cluster.addresses[2], ttl=60) as other,
        asyncio.TaskGroup() as tasks,
    ):

        async def wait() -> None:
            async with client.lock("awaited"):
                pass

        count = await client.incr("/moves")
        async with client.lock("moved") as hold, other.lock("awaited"), client.watch("/moves") as events:
            await anext(events)
            tasks.create_task(wait())
            states: list[str] = []
            client.add_listener(states.append)
            while len(waiters := await other.children("/locks/awaited")) < 2:
                pass
            up.set()
            while not uses(client, near):
                count += 1
                assert await client.incr("/moves") == count
                assert (await anext(events)).nodes[0].text == str(count)
            await hold.commit(coxswain.op.set("/moves", "last"))
            assert (await anext(events)).nodes[0].text == "last"
            assert states == []
            assert await other.children("/locks/awaited") == waiters


@in_loop
async def test_blocking_client_returns_to_preferred_server(cluster: Cluster) -> None:
    up = asyncio.Event()
    async with relay(cluster.addresses[0], open_when(up)) as preferred:
        client = coxswain.Client([preferred, *cluster.addresses[1:]], preferred=preferred)
        try:
            await asyncio.to_thread(client.incr, "/returns")
            assert not uses(client._inner, preferred)
            up.set()
            while not uses(client._inner, preferred):
                await asyncio.to_thread(client.incr, "/returns")
        finally:
            await asyncio.to_thread(client.close)


@in_loop
async def test_client_avoids_server_without_quorum(cluster: Cluster) -> None:
    checks = 0

    async def no_quorum(data: bytes) -> bool:
        nonlocal checks
        checks += b"linearizable" in data
        return b"sequence=" not in data and b"linearizable" not in data

    async with (
        relay(cluster.addresses[0], no_quorum) as cut_off,
        aio.Client([cut_off, cluster.addresses[1]], preferred=cut_off) as client,
    ):
        await client.incr("/stays")
        link = client._transport._link
        while checks < 10:
            await client.incr("/stays")
            assert client._transport._link is link


@in_loop
async def test_move_waits_for_take(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_transport, "PATIENCE", 0)
    waiting = asyncio.Event()
    checks = 0

    async def note_take(data: bytes) -> bool:
        if b"/take?" in data and b"wait=" in data:
            waiting.set()
        return True

    async def count_checks(data: bytes) -> bool:
        nonlocal checks
        checks += waiting.is_set() and b"linearizable" in data
        return waiting.is_set()

    async with (
        relay(cluster.addresses[0], note_take) as first,
        relay(cluster.addresses[1], count_checks) as better,
        aio.Client([first, better], preferred=better, ttl=60) as client,
        asyncio.TaskGroup() as tasks,
    ):

        async def take() -> None:
            async with client.take("unmoved") as item:
                await item.ack()

        tasks.create_task(take())
        while checks <= 2 * _nearest.ROUNDS:
            await client.incr("/takes")
            assert uses(client, first)
        await client.enqueue("unmoved", "")
        while not uses(client, better):
            await client.incr("/takes")


@pytest.fixture
def small_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with start_cluster(tmp_path_factory, "--max-watches 24") as started:
        yield started


@in_loop
async def test_move_is_undone_if_the_watches_do_not_fit(
    small_cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    up = asyncio.Event()
    async with (
        relay(small_cluster.addresses[0], open_when(up)) as better,
        aio.Client([better, small_cluster.addresses[1]], preferred=better, ttl=60) as mover,
        aio.Client(small_cluster.addresses[0]) as bystander,
        mover.lock("crowded") as hold,
        AsyncExitStack() as stack,
    ):
        monkeypatch.setattr(Rotation, "avoids", lambda *_: mover._transport._moved)  # one move only
        watches = []
        for i, client in enumerate([mover] * 20 + [bystander] * 20):
            watches.append(await stack.enter_async_context(client.watch(f"/w{i}")))
            await anext(watches[i])
            await client.create(f"/w{i}")
            await anext(watches[i])  # its stream is now open
        events = asyncio.gather(*(watch.next_within(None) for watch in watches))
        states: list[str] = []
        mover.add_listener(states.append)
        up.set()
        while not mover._transport._moved or uses(mover, better):
            await mover.incr("/calls")
        await hold.commit(*(coxswain.op.set(f"/w{i}", "new") for i in range(len(watches))))
        assert [event.nodes[0].text for event in await events] == ["new"] * len(watches)
        assert states == []


class Mock:
    """An HTTP port that records requests, and responds to each with the status that decide returns."""

    def __init__(self, decide: Callable[[bytes], int | None], code: bytes = b"Busy") -> None:
        self.decide, self.code = decide, code
        self.heads: list[bytes] = []

    def count(self, text: bytes) -> int:
        return sum(text in head for head in self.heads)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(ConnectionError, asyncio.IncompleteReadError):
            head = await reader.readuntil(b"\r\n\r\n")
            if status := self.decide(head):
                self.heads.append(head)
                body = b'{"code": "%s", "detail": ""}' % self.code
                fields = b"Connection: close\r\nContent-Length: %d\r\n" % len(body)
                writer.write(b"HTTP/1.1 %d \r\n%s\r\n%s" % (status, fields, body))

    @asynccontextmanager
    async def listen(self) -> AsyncIterator[str]:
        async with listening(self._serve) as address:
            yield address


async def call(client: aio.Client, path: str = "/v1/nodes/") -> None:
    await client._transport.call(_transport.Request("GET", path))


def test_avoidance_doubles_with_each_outage(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    clock = mock.Mock(return_value=0)
    monkeypatch.setattr(_nearest, "time", mock.Mock(monotonic=clock))
    rotation = Rotation(Settings("a,b", {}))
    url = rotation.urls[0]
    for minutes in 5, 10, 20, 40, 80, 80:
        for _ in range(3):
            rotation.note_failure(url)
        clock.return_value += minutes * 60 - 1
        assert rotation.avoids(url)
        clock.return_value += 1
        assert not rotation.avoids(url)
    clock.return_value += 24 * 3600
    rotation.note_failure(url)
    clock.return_value += 5 * 60
    assert not rotation.avoids(url)


@pytest.mark.parametrize("status", [401, 429, 503, None])
@in_loop
async def test_failed_move_is_not_repeated(status: int | None, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_nearest, "AVOID_MIN", 300)
    failing = Mock(lambda head: status if b"/v1/nodes/" in head else 200)
    previous, other = Mock(lambda _: 200), Mock(lambda _: 503)
    async with (
        failing.listen() as better,
        previous.listen() as first,
        other.listen() as second,
        aio.Client([better, first, second], preferred=better) as client,
    ):
        client._transport._rotation.move_to(f"http://{first}")
        while not client._transport._moved:
            await call(client)
        failing.heads.clear()
        for _ in range(20):
            await call(client)
        assert not failing.heads and not other.heads

        failing.decide, previous.decide = previous.decide, other.decide
        await call(client)
        assert uses(client, better)  # a failover still reaches it


@in_loop
async def test_throttled_write_does_not_undo_a_move() -> None:
    statuses = [200, 429, 429]
    async with (
        Mock(lambda head: statuses.pop() if b"sequence" in head else 200, b"Throttled").listen() as better,
        Mock(lambda _: 200).listen() as first,
        aio.Client([better, first], preferred=better) as client,
    ):
        client._transport._rotation.advance()
        while not uses(client, better):
            await call(client)
        await client._transport.write(_transport.Request("DELETE", "/v1/nodes/a"))
        assert statuses == []


@in_loop
async def test_failover_keeps_the_accepted_secret(tmp_path: Path) -> None:
    (tmp_path / "token").write_text("current")
    working = Mock(lambda head: 200 if b"Bearer current" in head else 401)
    async with (
        Mock(lambda _: None).listen() as first,
        working.listen() as second,
        aio.Client([first, second], preferred=first, token_file=tmp_path / "token") as client,
    ):
        (tmp_path / "token").write_text("future")
        await call(client)
        assert working.count(b"future") == 0


@in_loop
async def test_session_fails_over_from_full_previous_server() -> None:
    crowded = Mock(lambda head: 429 if b"/v1/nodes/" in head else 200)
    async with (
        crowded.listen() as better,
        Mock(lambda head: 429 if b"/v1/session" in head else 200).listen() as home,
        aio.Client([better, home], preferred=better) as client,
    ):
        client._transport._rotation.advance()
        while not crowded.count(b"/v1/nodes/"):
            await call(client)
        await call(client, "/v1/session")
        assert crowded.count(b"/v1/session") == 1
