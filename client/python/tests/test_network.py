"""What an HTTP library does unasked: names, address races, TLS names, idle and dead connections."""

import asyncio
import socket
import ssl
import subprocess
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager, suppress
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from conftest import Cluster, in_loop
from relay import listening, relay

from coxswain import AuthFailed, _concurrency, _link, _resolver, aio
from coxswain._concurrency import NEARBY
from coxswain._dialer import Dialer
from coxswain._http1 import Http1
from coxswain._resolver import Address, Resolver

few_and_many = pytest.mark.parametrize("watches", [2, 12])  # only the first eight use HTTP/1.1


def has_ipv6() -> bool:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        return False
    return True


needs_ipv6 = pytest.mark.skipif(not has_ipv6(), reason="the loopback interface has no IPv6 address")


@pytest.fixture(autouse=True)
def no_timeouts(monkeypatch: pytest.MonkeyPatch) -> None:
    """Stop the clock that counts silence, so that a slow machine causes no retry or failover."""
    monkeypatch.setattr(_link, "TICK_MAX", 0)
    monkeypatch.setattr(_concurrency, "QUEUEING_MAX", 60)


@pytest.fixture(autouse=True)
def start_at_the_first_address(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_resolver, "randrange", lambda _: 0)


def resolve_to(monkeypatch: pytest.MonkeyPatch, *ips: str) -> None:
    entries = [Address(ip).info(0) for ip in ips]
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: entries)


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])


@contextmanager
def silent(ip: str, port: int) -> Iterator[None]:
    """Ignore connections as a filter does, with a listener whose queue is full."""
    family = Address(ip).family
    with socket.create_server((ip, port), family=family, backlog=0), socket.socket(family) as filler:
        filler.connect((ip, port))
        yield


async def deliver(_: bytes) -> bool:
    return True


@asynccontextmanager
async def watching(client: aio.Client, path: str, count: int) -> AsyncIterator[None]:
    """Keep count streams open during the block. Afterwards a lock and every watch must work."""
    await client.put(path, "first")
    async with AsyncExitStack() as stack:
        watches = [await stack.enter_async_context(client.watch(path)) for _ in range(count)]
        await asyncio.gather(*map(anext, watches))
        for watch in watches:  # in turn, so that the first eight keep their connections
            await client.put(path, "open")
            await anext(watch)
        yield
        async with client.lock(path + "-lock"):
            await client.put(path, "last")
        for watch in watches:
            while (await anext(watch)).nodes[0].text != "last":
                pass


@in_loop
async def test_addresses_keep_the_system_order(monkeypatch: pytest.MonkeyPatch) -> None:
    async def order() -> list[str]:
        return [address.ip for address in await resolver.resolve("localhost")]

    resolver = Resolver()
    resolve_to(monkeypatch, "127.0.0.9", "127.0.0.1", "127.0.0.9", "::1")
    assert await order() == ["127.0.0.9", "::1", "127.0.0.1"]
    resolver.demote("localhost", Address("127.0.0.9"))
    assert await order() == ["127.0.0.1", "::1", "127.0.0.9"]


@in_loop
async def test_clients_spread_over_the_preferred_family(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    resolve_to(monkeypatch, "127.0.0.1", "127.0.0.2", "127.0.0.3", "::1")
    orders = [await Resolver().resolve("localhost") for _ in range(100)]
    assert {order[0].ip for order in orders} == {"127.0.0.1", "127.0.0.2", "127.0.0.3"}
    assert {order[1].ip for order in orders} == {"::1"}


@in_loop
async def test_link_local_address_keeps_its_zone(monkeypatch: pytest.MonkeyPatch) -> None:
    def lookup(host: str, *_: Any, **__: Any) -> list[Any]:
        assert host == "fe80::1%lo"
        return [Address("fe80::1", 7).info(0)]

    monkeypatch.setattr(socket, "getaddrinfo", lookup)
    dialer = Dialer("http://[fe80::1%25lo]:7184", Resolver())
    assert dialer.authority == "[fe80::1]:7184"
    assert (await dialer._resolver.resolve(dialer._host))[0].info(7184)[4] == ("fe80::1", 7184, 0, 7)


@few_and_many
@pytest.mark.parametrize(
    ("dead", "alive"),
    [
        ("127.0.0.2", "127.0.0.1"),
        pytest.param("::1", "127.0.0.1", marks=needs_ipv6),
        pytest.param("127.0.0.2", "::1", marks=needs_ipv6),
    ],
)
@in_loop
async def test_silent_address_is_no_failure(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, watches: int, dead: str, alive: str
) -> None:
    states: list[str] = []
    async with relay(cluster.addresses[0], deliver, alive) as address:
        with silent(dead, port_of(address)):
            resolve_to(monkeypatch, dead, alive)
            async with aio.Client(f"localhost:{port_of(address)}") as client:
                client.add_listener(states.append)
                first = client._transport._current_link()
                async with watching(client, "/silent", watches):
                    assert states == ["connected"] and client._transport._link is first


@needs_ipv6
@few_and_many
@in_loop
async def test_ipv6_literal(cluster: Cluster, watches: int) -> None:
    async with relay(cluster.addresses[0], deliver, "::1") as address, aio.Client(address) as client:  # noqa: SIM117
        async with watching(client, "/ipv6", watches):
            pass


@in_loop
async def test_failing_server_yields_to_another_address_of_its_name(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def refuse(_: bytes) -> bool:
        return False

    async with relay(cluster.addresses[0], refuse) as bad:
        port = port_of(bad)
        async with relay(cluster.addresses[0], deliver, "127.0.0.2", port):
            resolve_to(monkeypatch, "127.0.0.1", "127.0.0.2")
            async with aio.Client(f"localhost:{port}") as client:
                await client.get("/")


def localhost_tls(pem: Path) -> ssl.SSLContext:
    """Return a server's context with a new self-signed certificate, which is written to pem."""
    flags = "-x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost"
    command = ["openssl", "req", *flags.split(), "-addext", "subjectAltName=DNS:localhost"]
    subprocess.run([*command, "-keyout", pem, "-out", pem], check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(pem)
    return tls


@in_loop
async def test_cancelled_tls_connect_closes_its_socket(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    async def ignore(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.transport.pause_reading()  # type: ignore[attr-defined]
        await asyncio.Event().wait()

    async def race(addresses: list[Address]) -> tuple[Address, socket.socket]:
        return addresses[0], sock

    async with listening(ignore, tls=localhost_tls(tmp_path / "pem")) as address:
        dialer = Dialer(f"https://{address}", Resolver())
        monkeypatch.setattr(dialer, "name", "localhost")
        monkeypatch.setattr(dialer, "_race", race)
        tls = ssl.create_default_context(cafile=tmp_path / "pem")
        for steps in count(1):
            with socket.create_connection(("127.0.0.1", port_of(address))) as sock:
                connecting = asyncio.create_task(dialer.connect(lambda: Http1("localhost"), tls))
                for _ in range(steps):
                    await asyncio.sleep(0)
                if not connecting.cancel():
                    connecting.result().close()
                await asyncio.wait([connecting])
                await asyncio.sleep(0)  # as in Transport.close
                assert sock.fileno() == -1, f"open after {steps} steps"
            if not connecting.cancelled():
                break


@few_and_many
@in_loop
async def test_absolute_name_over_tls(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, watches: int
) -> None:
    pem, names = tmp_path / "server.pem", set()
    tls = localhost_tls(pem)
    tls.set_alpn_protocols(["h2", "http/1.1"])
    tls.sni_callback = lambda _socket, name, _context: names.add(name)
    async with relay(cluster.addresses[0], deliver, tls=tls) as address:
        port = port_of(address)
        async with relay(cluster.addresses[0], deliver, "127.0.0.2", port):  # fails the handshake
            resolve_to(monkeypatch, "127.0.0.2", "127.0.0.1")
            async with aio.Client(f"localhost.:{port}", ca=pem) as client, watching(client, "/dot", watches):
                assert names == {"localhost"}


@in_loop
async def test_dead_http2_connection_is_replaced(cluster: Cluster) -> None:
    async def gate(data: bytes) -> bool:
        if data.startswith(b"PRI * HTTP/2.0"):
            shared.append(asyncio.current_task())
        if dead.is_set() and asyncio.current_task() is shared[0]:
            await asyncio.Event().wait()
        return True

    shared: list[object] = []
    dead = asyncio.Event()
    async with relay(cluster.addresses[0], gate) as address, aio.Client(address) as client:  # noqa: SIM117
        async with watching(client, "/dead", 12):
            assert client._transport._link
            connection = client._transport._link._shared[0]
            dead.set()
            connection.count_silence(2)
            assert not connection.usable
            connection.count_silence(2)
            assert connection.closed
    assert len(shared) == 2


@in_loop
async def test_suspension_ends_without_a_request(cluster: Cluster) -> None:
    down = False

    async def gate(data: bytes) -> bool:
        return not (down and data.startswith(b"GET /v1/nodes/"))

    def note(state: str) -> None:
        nonlocal down
        down = False
        states.put_nowait(state)
        read.cancel()

    states: asyncio.Queue[str] = asyncio.Queue()
    async with relay(cluster.addresses[0], gate) as address, aio.Client(address) as client:  # noqa: SIM117
        async with watching(client, "/suspended", 12):
            down, read = True, asyncio.create_task(client.get("/"))
            client.add_listener(note)
            assert [await states.get(), await states.get()] == ["suspended", "connected"]


@pytest.mark.parametrize("http2", [True, False])
@in_loop
async def test_burst_to_a_distant_server_exceeds_the_lane(cluster: Cluster, http2: bool) -> None:
    stalled, overflowed = 0, asyncio.Event()

    async def gate(data: bytes) -> bool:
        nonlocal stalled
        if data.startswith(b"PUT /v1/config/burst-stalled"):
            stalled += 1
            if stalled > 64:
                overflowed.set()
            await overflowed.wait()
        elif data.startswith(b"HTTP/1.1"):
            await asyncio.sleep(2 * NEARBY)
        elif data.startswith(b"PRI * HTTP/2.0"):
            await watch.aclose()  # frees another lane's connection while writes wait for this one
            return http2
        return True

    async with relay(cluster.addresses[0], gate) as address, aio.Client(address) as client:
        watch = client.watch_leader("burst")
        await anext(watch)
        await asyncio.gather(*(client.get("/") for _ in range(16)))
        writes = [asyncio.create_task(client.set_config(f"burst-stalled-{i}", 1)) for i in range(100)]
        await asyncio.gather(*writes[16:])  # while the lane's own connections are stalled
        overflowed.set()
        await asyncio.gather(*writes)
        assert stalled == (16 if http2 else 100)


@in_loop
async def test_idle_connections_are_closed(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    def note_loss(connection: Http1, error: Exception | None) -> None:
        connection_lost(connection, error)
        closed.set()

    closed, connection_lost = asyncio.Event(), Http1.connection_lost
    monkeypatch.setattr(Http1, "connection_lost", note_loss)
    monkeypatch.setattr(_link, "IDLE_MAX", 0)
    async with aio.Client(cluster.addresses) as client:
        await client.get("/")
        await closed.wait()
        assert client._transport._link and not any(client._transport._link._idle.values())
        await client.get("/")


@pytest.mark.parametrize("fault", [None, "wrong purpose", "certificate required"])
@in_loop
async def test_certificates_from_openssl(cluster: Cluster, tmp_path: Path, fault: str | None) -> None:
    def issue(name: str, flags: str) -> None:
        flags += f" -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name}"
        command = ["openssl", "req", *flags.split(), "-keyout", name, "-out", name]
        subprocess.run(command, cwd=tmp_path, check=True, capture_output=True)

    usage = "clientAuth" if fault == "wrong purpose" else "serverAuth"
    issue("ca", "")  # it has no key usage
    issue("server", f"-CA ca -addext subjectAltName=IP:127.0.0.1 -addext extendedKeyUsage={usage}")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "server")
    tls.maximum_version = ssl.TLSVersion.TLSv1_2
    if fault == "certificate required":
        tls.verify_mode = ssl.CERT_REQUIRED

    def shake_hands(listener: socket.socket) -> None:  # asyncio would close without sending the alert
        with suppress(OSError), listener.accept()[0] as connection:
            tls.wrap_socket(connection, server_side=True).close()

    if fault:
        with socket.create_server(("127.0.0.1", 0)) as listener:
            threading.Thread(target=shake_hands, args=(listener,)).start()
            async with aio.Client(f"127.0.0.1:{listener.getsockname()[1]}", ca=tmp_path / "ca") as client:
                with pytest.raises(AuthFailed):
                    await client.get("/")
    else:
        async with (
            relay(cluster.addresses[0], deliver, tls=tls) as address,
            aio.Client(address, ca=tmp_path / "ca") as client,
        ):
            await client.get("/")
