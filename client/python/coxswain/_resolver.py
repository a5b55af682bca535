"""Host name lookups that survive a silent name server."""

import asyncio
import ipaddress
import socket
from contextlib import suppress
from urllib.parse import urlsplit

from ._runtime import start_thread, unpatched

REFRESH_WAIT = 0.1  # for a lookup, before the previous addresses are used


def _is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


class Resolver:
    """Remembers each host's addresses, and runs at most one lookup per host at a time.

    Lookups have their own threads. In the event loop's pool they could wait behind the program's
    work, and delay its exit.
    """

    def __init__(self) -> None:
        self._known: dict[str, list[str]] = {}
        self._lookups: dict[str, asyncio.Future[Exception | None]] = {}

    def prepare(self, urls: list[str]) -> None:
        """Look up unknown hosts in the background, so that a failover does not need the name server."""
        for host in (
            {urlsplit(url).hostname or "" for url in urls} - self._known.keys() - self._lookups.keys()
        ):
            if not _is_address(host):
                with suppress(RuntimeError):  # no thread is available
                    self._look_up(host)

    async def resolve(self, host: str) -> list[str]:
        if _is_address(host):
            return [host]
        lookup = self._lookups.get(host) or self._look_up(host)
        await asyncio.wait([lookup], timeout=REFRESH_WAIT if host in self._known else None)
        if host not in self._known:
            raise OSError(f"cannot resolve {host}: {lookup.result()}")
        return self._known[host]

    def _look_up(self, host: str) -> "asyncio.Future[Exception | None]":
        loop = asyncio.get_running_loop()
        lookup: asyncio.Future[Exception | None] = loop.create_future()

        def finish(addresses: list[str], error: Exception | None) -> None:
            if addresses:
                self._known[host] = addresses
            del self._lookups[host]
            lookup.set_result(error)

        def run() -> None:
            found, error = [], None
            try:
                found = unpatched("socket", "getaddrinfo")(host, None, type=socket.SOCK_STREAM)
            except (OSError, UnicodeError) as e:
                error = e
            with suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(finish, sorted({entry[4][0] for entry in found}), error)

        start_thread("coxswain resolver", run)
        self._lookups[host] = lookup
        return lookup
