"""Small requests that start together share one HTTP request.

The server runs each as if it had come alone, so each keeps its own idempotency key, timeout and
retries. Only a first attempt is bundled.
"""

import asyncio
import math
import time
from typing import Protocol

from ._exchange import Exchange, Failure, Lane

MEMBERS_MAX = 32
BYTES_MAX = 4 << 10  # from this size, a body waits for the server's memory
LARGE_MAX = 1000  # remembered targets
REJECTED_FOR = 30.0  # after a server or proxy has rejected a bundle
MEDIA_BUNDLE = "application/vnd.coxswain.bundle"
SEND_ALONE = 421
INCOMPLETE = Failure("stale", "the response to a bundle was incomplete, or came from a proxy")


class Carrier(Protocol):
    """What a Bundler needs of its link."""

    @property
    def free(self) -> bool:
        """Whether a connection for short requests is available."""

    def send(self, exchange: Exchange) -> None:
        """Send exchange as a request of its own."""

    def finish(self, exchange: Exchange) -> None: ...


class Bundler:
    def __init__(self, link: Carrier) -> None:
        self.link, self.loop = link, asyncio.get_running_loop()
        self.rejected = -math.inf
        self._large: set[str] = set()  # targets whose values the server does not bundle
        self._active: set[Exchange] = set()
        self._queued: dict[Exchange, None] = {}
        self._scheduled = False

    def add(self, exchange: Exchange) -> None:
        """Send a lone exchange at once, and any other at the end of this turn of the event loop."""
        self._active.add(exchange)
        self._queued[exchange] = None
        if len(self._active) == 1:
            self._flush()
        else:
            self.flush_soon()

    def remove(self, exchange: Exchange) -> None:
        self._active.discard(exchange)
        self._queued.pop(exchange, None)

    def note_large(self, target: str) -> None:
        if len(self._large) >= LARGE_MAX:
            self._large.clear()
        self._large.add(target)

    def flush_soon(self) -> None:
        if self._queued and not self._scheduled:
            self._scheduled = True
            self.loop.call_soon(self._flush)

    def _flush(self) -> None:
        """Send the queued exchanges, as far as connections are available."""
        self._scheduled = False
        while self._queued and self.link.free:
            first = next(iter(self._queued))
            del self._queued[first]
            bundles = self._queued and self._fits(first) and time.monotonic() >= self.rejected + REJECTED_FOR
            members = self._gather(first) if bundles else {}
            self.link.send(Bundle(self, members) if len(members) > 1 else first)

    def _fits(self, exchange: Exchange) -> bool:
        return not exchange.unwanted and exchange.target not in self._large

    def _gather(self, first: Exchange) -> dict[Exchange, bytes]:
        """Return first and the queued exchanges that can share its bundle, with their encodings."""
        members, login = {first: _encode(first)}, first.fields.get("Authorization")
        size = len(members[first])
        for other in list(self._queued):
            matches = other.kind == first.kind and other.fields.get("Authorization") == login
            if not (matches and self._fits(other)):
                continue
            encoded = _encode(other)
            size += len(encoded)
            if size >= BYTES_MAX or len(members) == MEMBERS_MAX:
                break
            members[other] = encoded
            del self._queued[other]
        return members


def _encode(exchange: Exchange) -> bytes:
    head, body = f"{exchange.method} {exchange.target} HTTP/1.1\r\n", exchange.body or b""
    for name in "Idempotency-Key", "If-Match":
        if name in exchange.fields:
            head += f"{name}: {exchange.fields[name]}\r\n"
    head += f"Content-Length: {len(body)}\r\n\r\n" if body else "\r\n"
    return head.encode() + body


class Bundle(Exchange):
    """The shared request. It is the connection of its members, and delivers each response as it arrives."""

    def __init__(self, bundler: Bundler, members: dict[Exchange, bytes]) -> None:
        first = next(iter(members))
        target = "/v1/bundles?level=stale" if first.kind == "stale" else "/v1/bundles"
        fields = {name: value for name, value in first.fields.items() if name == "Authorization"}
        # The members time out first.
        super().__init__(Lane.SHORT, "POST", target, fields, b"".join(members.values()), 2 * first.limit)
        self.kind, self._bundler = first.kind, bundler
        self._pending = dict(enumerate(members))
        self._rest = b""  # an incomplete line
        for member in members:
            member.connection = self

    @property
    def unwanted(self) -> bool:
        return self.ended or any(member.unwanted for member in self._pending.values())

    def note_sent(self) -> None:
        for exchange in self, *self._pending.values():
            exchange.sent = True

    def resume(self, exchange: Exchange, size: int) -> None:
        """Do nothing, because no member is a stream."""

    def detach(self, exchange: Exchange) -> None:
        # Only closing the connection keeps the server from applying an abandoned write later.
        if exchange.failure and (self.kind == "write" or all(m.ended for m in self._pending.values())):
            self._bundler.link.finish(self)

    def feed(self, data: bytes) -> None:
        if self.media_type != MEDIA_BUNDLE:
            return super().feed(data)
        *lines, self._rest = (self._rest + data).split(b"\n")
        for line in lines:
            index, status, zxid, body = line.split(b" ", 3)
            member = self._pending.pop(int(index), None)
            if member and int(status) == SEND_ALONE:
                self._bundler.note_large(member.target)
                self._resend(member)
            elif member:
                member.respond(int(status), {"coxswain-zxid": zxid.decode()}, body)

    def _resend(self, member: Exchange) -> None:
        member.connection, member.sent = None, False
        if not member.ended:
            self._bundler.add(member)

    def _wake(self) -> None:
        """Settle the members that have no response, now that the bundle has ended."""
        self._bundler.loop.call_soon(self._bundler.link.finish, self)
        rejected = self.complete and 300 <= self.status < 500
        if rejected:
            self._bundler.rejected = time.monotonic()
        for member in self._pending.values():
            # A server that rejects a bundle has run nothing, but a proxy may have forwarded it.
            if rejected and self.media_type == "application/problem+json":
                self._resend(member)
            elif self.complete and self.status >= 500:
                member.respond(self.status, self.headers, self.content())
            else:
                member.fail(self.failure or INCOMPLETE)
