"""Opening connections to one URL, whose host may have several addresses.

The dialer starts at a random address of the system's preferred family, and races the others,
alternating IPv6 and IPv4. After a server or a TLS handshake fails, it tries the others first.
"""

import asyncio
import socket
import ssl
from collections.abc import Callable
from typing import Any, cast
from urllib.parse import unquote, urlsplit

from aiohappyeyeballs import start_connection

from ._exchange import LOCAL_ERRORS
from ._resolver import Address, Resolver

RACE_DELAY = 0.25  # before the next address is tried as well; RFC 8305 recommends it


def host_of(url: str) -> str:
    """Return the name or address to look up. An IPv6 zone is escaped in a URL."""
    host = urlsplit(url).hostname or ""
    return unquote(host) if "%25" in host else host


class Dialed(asyncio.BufferedProtocol):
    """The base of the protocols that a Dialer connects.

    They share its buffer, because asyncio would otherwise map and unmap 256 KiB for each read.
    """

    buffer: memoryview
    _transport: asyncio.Transport

    def get_buffer(self, sizehint: int) -> memoryview:
        return self.buffer

    def buffer_updated(self, nbytes: int) -> None:
        self.data_received(bytes(self.buffer[:nbytes]))

    def data_received(self, data: bytes) -> None:
        raise NotImplementedError

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def abort(self) -> None:
        """Close the socket, if it is connected, without waiting for the server."""
        if hasattr(self, "_transport"):
            self._transport.abort()


class Dialer:
    def __init__(self, url: str, resolver: Resolver) -> None:
        parts = urlsplit(url)
        self.scheme = parts.scheme
        self.port = parts.port or (443 if parts.scheme == "https" else 80)
        self.address: Address | None = None
        """The address that connected last. It is tried first, since moving a session costs a write."""
        self._host, self._resolver = host_of(url), resolver
        self._buffer = memoryview(bytearray(256 << 10))
        # A zone and the final dot of an absolute name concern only this machine. SNI forbids the dot.
        name = self._host.partition("%")[0].rstrip(".")
        self.name = name if name.isascii() else name.encode("idna").decode()
        self.authority = f"[{self.name}]" if ":" in self.name else self.name
        if parts.port:
            self.authority += f":{parts.port}"

    async def connect[P: Dialed](self, protocol: Callable[[], P], tls: ssl.SSLContext | None) -> P:
        """Race the host's addresses. If the winner's TLS handshake fails, race the others."""
        options: dict[str, Any] = {"ssl": tls, "server_hostname": self.name} if self.scheme == "https" else {}
        addresses = sorted(await self._resolver.resolve(self._host), key=lambda each: each != self.address)
        while True:
            address, sock = await self._race(addresses)
            self.address = address
            try:
                return await _attach(protocol(), self._buffer, sock, options)
            except OSError:
                addresses.remove(address)
                if not addresses:
                    raise

    def avoid_address(self) -> None:
        """Try the address in use last from now on, because its server has failed."""
        if self.address:
            self._resolver.demote(self._host, self.address)
        self.address = None

    async def _race(self, addresses: list[Address]) -> tuple[Address, socket.socket]:
        candidates = {address.info(self.port): address for address in addresses}
        opened: dict[socket.socket, Address] = {}
        shortages: list[OSError] = []

        def open_socket(info: Any) -> socket.socket:
            try:
                sock = socket.socket(*info[:3])
            except OSError as e:
                if e.errno in LOCAL_ERRORS:
                    shortages.append(e)
                raise
            opened[sock] = candidates[info]
            return sock

        try:
            sock = await start_connection(
                list(candidates), happy_eyeballs_delay=RACE_DELAY, interleave=0, socket_factory=open_socket
            )
        except OSError:
            if shortages:  # a combined error would blame the server
                raise shortages[0] from None
            raise
        except asyncio.CancelledError:
            if 1 < len(opened) < len(addresses):  # these were silent, and the rest have had no turn
                for address in opened.values():
                    self._resolver.demote(self._host, address)
            raise
        return opened[sock], sock


async def _attach[P: Dialed](
    protocol: P, buffer: memoryview, sock: socket.socket, options: dict[str, Any]
) -> P:
    protocol.buffer = buffer
    try:
        await asyncio.get_running_loop().create_connection(lambda: protocol, sock=sock, **options)
    except asyncio.CancelledError:
        protocol.abort()  # asyncio only begins a TLS shutdown, which could outlast the event loop
        raise
    return protocol
