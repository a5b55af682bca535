"""Moving to a nearer or preferred server."""

import asyncio
import math
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress

import pytest
from conftest import Cluster, in_loop, start_cluster
from relay import Gate, relay

import coxswain
from coxswain import _link, _nearest, _transport, aio
from coxswain._nearest import Survey
from coxswain._settings import Options, Settings


@pytest.fixture(autouse=True)
def frequent_surveys(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in "PAUSE_MIN", "PAUSE_MAX", "ROUND_PAUSE":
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
        ("a,b", {"relocate": False}),
        ("a,b", {"relocate": False, "preferred": "b"}),
        ("a", {}),
        ("a,b", {"preferred": "a"}),
        ("a,b", {"ttl": 2}),
    ],
)
def test_no_survey_is_due(servers: str, options: Options) -> None:
    settings = Settings(servers, options)
    assert Survey(settings.urls[0], settings).due == math.inf


def test_preferred_servers_come_first() -> None:
    settings = Settings("a,b,c,d", {"preferred": ["b:7181", "c"]})
    assert {_nearest.rotation(settings)[0] for _ in range(40)} == set(settings.urls[1:3])


@in_loop
async def test_move_keeps_holds_waiters_events_and_calls(cluster: Cluster) -> None:
    up = asyncio.Event()
    async with (
        relay(cluster.addresses[0], distant) as far,
        relay(cluster.addresses[1], open_when(up)) as near,
        aio.Client([far, near], ttl=60) as client,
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
async def test_guest_leaves_when_its_watches_crowd_the_server(small_cluster: Cluster) -> None:
    up = asyncio.Event()
    async with (
        relay(small_cluster.addresses[0], open_when(up)) as better,
        aio.Client([better, small_cluster.addresses[1]], preferred=better, ttl=60) as guest,
        aio.Client(small_cluster.addresses[0]) as bystander,
        guest.lock("crowded") as hold,
        AsyncExitStack() as stack,
    ):
        up.set()
        while not uses(guest, better):
            await guest.incr("/calls")
        states: list[str] = []
        guest.add_listener(states.append)
        watches = []
        for i, client in enumerate([guest] * 20 + [bystander] * 20):
            watches.append(await stack.enter_async_context(client.watch(f"/w{i}")))
            await anext(watches[i])
        await hold.commit(*(coxswain.op.create(f"/w{i}", "new") for i in range(len(watches))))
        assert [(await anext(watch)).nodes[0].text for watch in watches] == ["new"] * len(watches)
        assert not uses(guest, better)
        assert states == []


class Mock:
    """An HTTP port that records requests, and responds to each with the status that decide returns."""

    def __init__(self, decide: Callable[[bytes], int | None], welcomes: bool = True) -> None:
        self.decide, self.welcomes = decide, welcomes
        self.heads: list[bytes] = []

    def count(self, text: bytes) -> int:
        return sum(text in head for head in self.heads)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(ConnectionError, asyncio.IncompleteReadError):
            head = await reader.readuntil(b"\r\n\r\n")
            if status := self.decide(head):
                self.heads.append(head)
                fields = b"Coxswain-Guest: welcome\r\n" if self.welcomes else b""
                fields += b"Connection: close\r\nContent-Length: 2\r\n"
                writer.write(b"HTTP/1.1 %d \r\n%s\r\n{}" % (status, fields))

    @asynccontextmanager
    async def listen(self) -> AsyncIterator[str]:
        async with await asyncio.start_server(self._serve, "127.0.0.1", 0) as server:
            yield f"127.0.0.1:{server.sockets[0].getsockname()[1]}"


def host(status: int, welcomes: bool = True) -> Mock:
    """Return a server that is down for all but guests, and gives their calls that status."""

    def decide(head: bytes) -> int | None:
        if b"coxswain-guest" not in head.lower():
            return None
        return 200 if head.startswith((b"GET /?", b"GET /v1/whoami")) else status

    return Mock(decide, welcomes)


async def call(client: aio.Client, path: str = "/v1/nodes/") -> None:
    await client._transport.call(_transport.Request("GET", path))


@in_loop
async def test_client_avoids_server_that_ignores_guests() -> None:
    old = host(200, welcomes=False)
    async with (
        old.listen() as better,
        Mock(lambda _: 200).listen() as home,
        aio.Client([better, home], preferred=better) as client,
    ):
        while len(old.heads) < 20:
            await call(client)
        assert old.count(b"/v1/") == 0


@pytest.mark.parametrize("status", [429, 503])
@in_loop
async def test_guest_returns_home(status: int) -> None:
    crowded, home, other = host(status), Mock(lambda _: 200), Mock(lambda _: 200)
    async with (
        crowded.listen() as better,
        home.listen() as first,
        other.listen() as second,
        aio.Client([better, first, second], preferred=better) as client,
    ):
        client._transport._urls[1:] = f"http://{second}", f"http://{first}"
        client._transport._turn = 2  # a failover from better would reach second
        while not crowded.count(b"/v1/nodes/"):
            await call(client)
        assert not other.heads
        assert b"coxswain-guest" not in home.heads[-1].lower()
        if status == 429:
            assert client._transport._survey.due > time.monotonic() + 60


@in_loop
async def test_session_fails_over_from_full_home() -> None:
    crowded = Mock(lambda head: 429 if b"/v1/nodes/" in head else 200)
    async with (
        crowded.listen() as better,
        Mock(lambda head: 429 if b"/v1/session" in head else 200).listen() as home,
        aio.Client([better, home], preferred=better) as client,
    ):
        client._transport._turn = 1
        while not crowded.count(b"/v1/nodes/"):
            await call(client)
        await call(client, "/v1/session")
        assert b"coxswain-guest" not in crowded.heads[-1].lower()
