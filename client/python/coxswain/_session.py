"""The session, and the validity of what it holds."""

import asyncio
import json
import os
import socket
import sys
from collections.abc import Callable
from contextlib import suppress

from ._errors import Closed, Error, HoldLost, SessionExpired
from ._transport import Instant, Request, Transport, log
from ._values import Json

VALID_SHARE = 7 / 8  # of the TTL; the rest allows for clock drift
WATCH_DELAY = 0.25  # before new holds are watched, so that short ones cost no request
HOLDS_MAX = 10_000  # in one request
NAME_BYTES_MAX = 128
POLL = 20.0  # the longest wait of one request


class Grant:
    """Something that a session holds. Once it has ended, it never becomes valid again."""

    def __init__(self, session: "Session", token: str) -> None:
        self.session, self.token = session, token
        self.reason: str | None = None  # why it has ended
        self.was_lost = False  # rather than released
        self.lost = asyncio.Event()
        self.on_lost: Callable[[], None] | None = None
        self.ending = False  # its holder is deleting the node, which is no loss
        self._loop = asyncio.get_running_loop()

    def valid(self) -> bool:
        """Read the clock rather than trust a timer, which a blocked loop delays. Thread-safe."""
        if self.reason is None and self.session.remaining() <= 0:
            self.lose("the session was not renewed in time")
        return self.reason is None

    def lose(self, reason: str) -> None:
        if self.reason is None:
            self.reason, self.was_lost = reason, True
            self._loop.call_soon_threadsafe(self._notify)

    def error(self) -> HoldLost:
        return HoldLost(f"{self.token} is no longer held: {self.reason}")

    def end(self) -> None:
        self.reason = self.reason or "it was released"
        self.on_lost = None
        self.lost.set()
        self.session.grants.discard(self)

    def _notify(self) -> None:
        if self.on_lost:
            self.on_lost()
        self.end()


class Session:
    def __init__(self, transport: Transport, secret: str, ttl: float, renewed: Instant) -> None:
        self.transport, self.ttl = transport, ttl
        self.header = {"Coxswain-Session": secret}
        self.grants: set[Grant] = set()
        self.ended = asyncio.Event()
        self._renewed = renewed  # when the last confirmed renewal was sent
        self._granted = asyncio.Event()
        self._tasks = [transport.spawn(loop()) for loop in (self._keep_renewing, self._expire, self._watch)]

    def remaining(self) -> float:
        return self.ttl * VALID_SHARE - self._renewed.elapsed()

    async def grant(self, token: str) -> Grant:
        """Track a hold that the server has granted. The response may be older than the TTL."""
        while self.remaining() <= 0 and not self.ended.is_set():
            await self._renew()
        if self.ended.is_set():
            raise SessionExpired("the session has ended")
        grant = Grant(self, token)
        self.grants.add(grant)
        self._granted.set()
        return grant

    def end(self, reason: str) -> None:
        """Stop renewing, so that the server deletes whatever the session still owns."""
        self.ended.set()
        for grant in self.grants:
            grant.lose(reason)
        for task in self._tasks:
            task.cancel()

    async def call(self, request: Request) -> Json:
        """Send a request in this session and return the body of the response."""
        request.headers |= self.header
        try:
            return (await self.transport.call(request)).body
        except SessionExpired:
            self.end("the session has expired")
            raise

    async def _renew(self, wait: float = 0) -> None:
        grants = list(self.grants)[:HOLDS_MAX]
        body = json.dumps({"holds": [g.token for g in grants]}).encode() if grants else None
        request = Request("PUT", "/v1/session", {}, body, self.header, wait, persistent=True)
        request.attempt_timeout = min(max(self.ttl / 5, 0.5), 5)  # three attempts fit
        try:
            response = await self.transport.call(request)
        except SessionExpired:
            self.end("the session has expired")
            raise
        if self.remaining() <= 0:
            self._lapse()
        self._renewed = min(self._renewed, response.sent, key=Instant.elapsed)
        lost = set(response.body.get("lost", ()))
        for grant in grants:
            if grant.token in lost and not grant.ending:
                grant.lose("its node was deleted")

    def _lapse(self) -> None:
        for grant in self.grants:
            grant.valid()

    async def _keep_renewing(self) -> None:
        while True:
            await asyncio.sleep(self.ttl / 3 - self._renewed.elapsed())
            try:
                await self._renew()
            except Error as e:
                log.warning("cannot renew the session: %s", e)
                await asyncio.sleep(self.ttl / 10)

    async def _expire(self) -> None:
        while True:
            if (remaining := self.remaining()) <= 0:
                self._lapse()
            await asyncio.sleep(min(remaining, 1) if remaining > 0 else 0.1)  # timers ignore suspension

    async def _watch(self) -> None:
        """Keep one request open that returns when a hold is lost, and restart it for new holds."""
        while True:
            await self._granted.wait()
            await asyncio.sleep(WATCH_DELAY)
            self._granted.clear()
            if self.grants:
                poll = self.transport.spawn(self._poll())
                try:
                    await self._granted.wait()
                finally:
                    poll.cancel()

    async def _poll(self) -> None:
        with suppress(Error):  # renewals also check the holds, and log their errors
            await self._renew(POLL)
        self._granted.set()


class Sessions:
    """Opens a session when one is needed, and another after it has ended."""

    def __init__(self, transport: Transport) -> None:
        self.transport = transport
        self._current: Session | None = None
        self._opening = asyncio.Lock()
        self._closing = False

    async def get(self, persistent: bool) -> Session:
        async with self._opening:
            if self._closing:
                raise Closed("the client is closed")
            if self._current is None or self._current.ended.is_set():
                settings = self.transport.settings
                name = settings.name or f"{os.path.basename(sys.argv[0])} on {socket.gethostname()}"
                query = {"ttl": f"{round(settings.ttl * 1000)}ms", "renew": "requests"}
                query["name"] = name.encode(errors="replace")[:NAME_BYTES_MAX].decode(errors="ignore")
                opened = await self.transport.call(
                    Request("POST", "/v1/sessions", query, persistent=persistent)
                )
                self._current = Session(
                    self.transport, opened.body["session"], opened.body["ttl_ms"] / 1000, opened.sent
                )
            return self._current

    async def close(self) -> None:
        """End the session, which frees its locks at once if a server is reachable."""
        self._closing = True
        if (session := self._current) is None or session.ended.is_set():
            return
        session.end("the client was closed")
        with suppress(Error, TimeoutError):
            async with asyncio.timeout(min(session.ttl, 5)):
                await session.call(Request("DELETE", "/v1/session"))
