"""Host name lookups that survive a silent name server."""

import asyncio
import ipaddress
import socket
from collections.abc import Iterable
from contextlib import suppress
from itertools import chain, zip_longest
from random import randrange
from typing import Any, NamedTuple

from ._runtime import start_thread, unpatched

REFRESH_WAIT = 0.1  # for a lookup, before the previous addresses are used


class Address(NamedTuple):
    ip: str
    scope: int = 0  # the interface of a link-local IPv6 address

    @property
    def family(self) -> socket.AddressFamily:
        return socket.AF_INET6 if ":" in self.ip else socket.AF_INET

    def info(self, port: int) -> Any:
        """Return the address as an entry of getaddrinfo."""
        target = (self.ip, port, 0, self.scope) if self.family == socket.AF_INET6 else (self.ip, port)
        return self.family, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", target


def _is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return "%" not in host  # a zone must be looked up


def _rotate(addresses: list[Address], offset: int) -> list[Address]:
    return [addresses[(offset + i) % len(addresses)] for i in range(len(addresses))]


def _alternate_families(addresses: list[Address], offset: int) -> list[Address]:
    """Interleave IPv6 and IPv4, starting with the first address's family (RFC 8305, section 4)."""
    preferred = [each for each in addresses if each.family == addresses[0].family]
    others = [each for each in addresses if each.family != addresses[0].family]
    pairs = zip_longest(_rotate(preferred, offset), _rotate(others, offset))
    return [each for each in chain.from_iterable(pairs) if each]


class Resolver:
    """Remembers each host's addresses, and runs at most one lookup per host at a time.

    Lookups have their own threads. In the event loop's pool they could wait behind the program's
    work, and delay its exit.
    """

    def __init__(self) -> None:
        self._offset = randrange(1 << 30)  # spreads clients over the addresses of a family
        self._known: dict[str, list[Address]] = {}  # in the system's order
        self._demoted: dict[str, list[Address]] = {}  # the latest failure is last
        self._lookups: dict[str, asyncio.Future[Exception | None]] = {}

    def prepare(self, hosts: Iterable[str]) -> None:
        """Look up unknown hosts in the background, so that a failover does not need the name server."""
        for host in set(hosts) - self._known.keys() - self._lookups.keys():
            if not _is_address(host):
                with suppress(RuntimeError):  # no thread is available
                    self._look_up(host)

    async def resolve(self, host: str) -> list[Address]:
        """Return the addresses in the order in which to try them."""
        if _is_address(host):
            return [Address(host)]
        lookup = self._lookups.get(host) or self._look_up(host)
        await asyncio.wait([lookup], timeout=REFRESH_WAIT if host in self._known else None)
        if host not in self._known:
            raise OSError(f"cannot resolve {host}: {lookup.result()}")
        known = self._known[host]
        demoted = self._demoted[host] = [each for each in self._demoted.get(host, ()) if each in known]
        return _alternate_families([each for each in known if each not in demoted], self._offset) + demoted

    def demote(self, host: str, address: Address) -> None:
        """List address last from now on."""
        self._demoted[host] = [each for each in self._demoted.get(host, ()) if each != address] + [address]

    def _look_up(self, host: str) -> asyncio.Future[Exception | None]:
        loop = asyncio.get_running_loop()
        lookup: asyncio.Future[Exception | None] = loop.create_future()

        def finish(addresses: list[Address], error: Exception | None) -> None:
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
            addresses = [Address(target[0], *target[3:]) for *_, target in found]
            with suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(finish, list(dict.fromkeys(addresses)), error)

        start_thread("coxswain resolver", run)
        self._lookups[host] = lookup
        return lookup
