"""The session, and the validity of what it holds."""

import asyncio
import json
import os
import socket
import sys
import time
from collections.abc import Callable, Coroutine, Sequence
from contextlib import suppress
from urllib.parse import quote, unquote

from ._direct import enter_loop
from ._enqueuer import Enqueuer
from ._errors import Closed, Error, HoldLost, SessionExpired, Unavailable
from ._exchange import Lane
from ._pacing import Pacing
from ._runtime import now
from ._state import log
from ._transport import Request, Transport
from ._values import Json

VALID_SHARE = 7 / 8  # of the TTL; the rest allows for clock drift
WATCH_DELAY = 0.25  # before new holds are watched, so that short ones cost no request
CHECK_INTERVAL = 1.0  # for the nodes that await_deletion is given
HOLDS_PER_POLL = 500  # few enough for the server to check within a fraction of a second
NAME_BYTES_MAX = 128
POLL = 20.0  # the longest wait of one request


class Grant:
    """Something that a session holds. Once it has ended, it never becomes valid again."""

    def __init__(self, session: Session, token: str) -> None:
        self.session, self.token = session, token
        path, _, fence = token.rpartition("@")
        self.node, self.fence = unquote(path), int(fence, 16)
        self.since = time.monotonic()
        self.resource: str | None = None  # the URL path through which it was acquired
        self.reported = False  # a warning has named it as the cause of a long wait
        self.reason: str | None = None  # why it has ended
        self.was_lost = False  # rather than released
        self.lost = asyncio.Event()
        self.ending = False  # its holder is deleting the node, which is no loss
        self.is_job = False  # of a worker, whose last write must outlast throttling
        self.outer: tuple[Grant, ...] = ()  # the holds in whose blocks it was acquired
        self.blocks = 0  # with blocks under it that have not ended
        self.commits = 0  # that were applied, also through nested holds
        self.unsettled = 0  # writes that are in flight, or whose outcome is unknown
        self._on_lost: list[Callable[[], object]] = []

    def valid(self) -> bool:
        """Read the clock rather than trust a timer, which a blocked loop delays. Thread-safe."""
        if self.session.transport.inherited:
            return False
        if self.reason is None and self.session.remaining() <= 0:
            self.lose("the session was not renewed in time")
        return self.reason is None

    def on_lost(self, callback: Callable[[], object]) -> Callable[[], None]:
        """Call callback in the loop after a loss, unless the returned function is called first."""
        callbacks = self._on_lost
        callbacks.append(callback)
        return lambda: callbacks.remove(callback)

    def lose(self, reason: str) -> None:
        if self.reason is None:
            self.reason, self.was_lost = reason, True
            self.session.soon(self._notify)

    def refute(self, reason: str) -> None:
        """Record that the release found the hold gone."""
        if not self.was_lost:
            self.reason, self.was_lost = reason, True

    def error(self) -> HoldLost:
        applied = f"; its {self.commits} earlier commit(s) remain applied" if self.commits else ""
        error = HoldLost(f"{self.token} is no longer held: {self.reason}{applied}")
        error.commits = self.commits
        return error

    def end(self, reason: str = "it was released") -> None:
        self.reason = self.reason or reason
        self.outer = ()  # or jobs that each start the next would form an endless chain
        if not self.was_lost:
            self._on_lost = []  # likewise: the callbacks lead to a worker, and on to the job before
        self.lost.set()
        self.session.forget(self)

    def confirm_end(self) -> None:
        """End after a write that has deleted the node, and so has confirmed the hold up to its end."""
        self.was_lost = False
        self.end()

    def _notify(self) -> None:
        if self.was_lost:
            for callback in self._on_lost:
                callback()
        self.end()


class Session:
    def __init__(self, transport: Transport, secret: str, ttl: float, renewed: float) -> None:
        self.transport, self.ttl = transport, ttl
        self.loop = asyncio.get_running_loop()
        self.header = {"Coxswain-Session": secret}
        self.grants: set[Grant] = set()
        self.has_ephemerals = False  # the program has asked for an ephemeral node
        self.ended = asyncio.Event()
        self.renewed = renewed  # when the last confirmed renewal was sent
        self.pacing = Pacing()
        self._unwatched: set[Grant] = set()
        self._checked: set[Grant] = set()
        self._needs_poll = asyncio.Event()
        self._tasks: set[asyncio.Task[None]] = set()
        for loop in self._keep_renewing, self._expire, self._watch, self._keep_checking:
            self.spawn(loop())

    def spawn(self, work: Coroutine[None, None, None]) -> None:
        """Run work until it finishes or the session ends."""
        if self.ended.is_set():
            work.close()
            return
        self._tasks.add(task := self.transport.spawn(work))
        task.add_done_callback(self._tasks.discard)

    def remaining(self) -> float:
        return self.renewed + self.ttl * VALID_SHARE - now()

    @property
    def overdue(self) -> bool:
        """Whether the periodic renewal is due or unconfirmed, so that blocking the loop could lose holds."""
        return self._until_renewal() <= 0

    async def catch_up(self) -> None:
        """Return once a renewal has been confirmed or has failed."""
        with suppress(Error):  # the periodic renewal logs the same errors
            await self._renew(lane=Lane.URGENT)

    async def grant(self, token: str) -> Grant:
        """Track a hold that the server has granted. The response may be older than the TTL."""
        while self.remaining() <= 0 and not self.ended.is_set():
            await self._renew()
        if self.ended.is_set():
            raise SessionExpired("the session has ended")
        grant = Grant(self, token)
        self.track(grant)
        return grant

    def track(self, grant: Grant) -> None:
        if self.ended.is_set():
            grant.lose("the session has ended")
        elif grant.reason is None:
            self.grants.add(grant)
            self._watch_soon([grant])

    def soon(self, callback: Callable[[], None]) -> None:
        """Run callback in the loop, from any thread."""
        try:
            self.loop.call_soon_threadsafe(callback)
        except RuntimeError:
            if not self.loop.is_closed():  # a signal handler has raised it
                raise

    def forget(self, grant: Grant) -> None:
        self.grants.discard(grant)
        self._unwatched.discard(grant)

    async def await_deletion(self, path: str, czxid: int) -> None:
        """Return soon after a node is deleted, or raise SessionExpired.

        All such nodes share a periodic request, so they use no stream and no watch.
        """
        node = Grant(self, f"{quote(path)}@{czxid:#x}")
        self._checked.add(node)
        try:
            if not self.ended.is_set():
                await node.lost.wait()
        finally:
            self._checked.discard(node)
        if self.ended.is_set():
            raise SessionExpired("the session has ended")

    def end(self, reason: str) -> None:
        """Stop renewing, so that the server deletes whatever the session still owns."""
        if not self.ended.is_set():
            self.transport.states.enter("lost")
        self.ended.set()
        for grant in self.grants | self._checked:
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

    async def _renew(self, grants: Sequence[Grant] = (), lane: Lane = Lane.SHORT, wait: float = 0) -> None:
        """Renew the session, and then check grants, waiting up to wait seconds for a loss."""
        request = Request("PUT", "/v1/session", headers=self.header, persistent=True, lane=lane)
        if grants:
            request.body, request.wait = json.dumps({"holds": [g.token for g in grants]}).encode(), wait
        else:
            request.attempt_timeout = min(max(self.ttl / 5, 0.5), 5)  # three attempts fit
        try:
            response = await self.transport.call(request)
        except SessionExpired:
            self.end("the session has expired")
            raise
        if self.remaining() <= 0:
            self._lapse()
        self.renewed = max(self.renewed, response.sent)
        lost = set(response.body.get("lost", ()))
        for grant in grants:
            if grant.token in lost and not grant.ending:
                grant.lose("its node was deleted")

    def _lapse(self) -> None:
        for grant in self.grants:
            grant.valid()

    def _until_renewal(self) -> float:
        return self.renewed + self.ttl / 3 - now()

    async def _keep_renewing(self) -> None:
        while True:
            await asyncio.sleep(self._until_renewal())
            try:
                await self._renew(lane=Lane.URGENT)
            except Error as e:
                log.warning("cannot renew the session: %s", e)
                await asyncio.sleep(self.ttl / 10)

    async def _expire(self) -> None:
        lapsed = False
        while True:
            remaining = self.remaining()
            if remaining <= 0:
                self._lapse()
                if not lapsed:
                    self.transport.states.enter("lost")
            lapsed = remaining <= 0
            await asyncio.sleep(min(remaining, 1) if remaining > 0 else 0.1)  # timers ignore suspension

    async def _keep_checking(self) -> None:
        while True:
            await asyncio.sleep(CHECK_INTERVAL)
            for cleanup in self.transport.cleanups.copy():
                if cleanup.due:
                    self.transport.spawn(cleanup.run())
            nodes = list(self._checked)
            for i in range(0, len(nodes), HOLDS_PER_POLL):
                with suppress(Error):  # renewals log the same errors
                    await self._renew(nodes[i : i + HOLDS_PER_POLL])

    def _watch_soon(self, grants: Sequence[Grant]) -> None:
        self._unwatched.update(grants)
        self._needs_poll.set()

    async def _watch(self) -> None:
        """Keep each hold in one open request. Restarting requests for new holds could starve them."""
        while True:
            await self._needs_poll.wait()
            await asyncio.sleep(WATCH_DELAY)
            self._needs_poll.clear()
            grants, self._unwatched = list(self._unwatched & self.grants), set()
            for i in range(0, len(grants), HOLDS_PER_POLL):
                self.spawn(self._poll(grants[i : i + HOLDS_PER_POLL]))

    async def _poll(self, grants: Sequence[Grant]) -> None:
        with suppress(Error):  # renewals log the same errors
            await self._renew(grants, wait=POLL)
        self._watch_soon(grants)


def _default_name() -> str:
    process = f"/{os.getpid()}"
    name = f"{os.path.basename(sys.argv[0])} on {socket.gethostname()}"
    return _cut(name, NAME_BYTES_MAX - len(process)) + process


def _cut(text: str, size: int) -> str:
    return text.encode(errors="replace")[:size].decode(errors="ignore")


class Sessions:
    """Opens a session when one is needed, and another after it has ended."""

    def __init__(self, transport: Transport) -> None:
        self.transport = transport
        self.enqueuer = Enqueuer(transport)
        self.exiting = False  # instances must not be registered again
        self.registrations: set[object] = set()
        self._current: Session | None = None
        self._opening = asyncio.Lock()
        self._ending = asyncio.Lock()
        self._closing = False

    @property
    def in_use(self) -> bool:
        """Whether closing would take a hold, an instance or an ephemeral node from the program."""
        session = self.current
        owns = session and (session.grants or session.has_ephemerals)
        return bool(owns or self.registrations)

    @property
    def current(self) -> Session | None:
        session = self._current
        return session if session and not session.ended.is_set() else None

    async def get(self, persistent: bool) -> Session:
        self.transport.check_loop()
        if session := self.current:
            return session
        await enter_loop()
        settings = self.transport.settings
        try:
            async with asyncio.timeout(None if persistent else settings.timeout):
                await self._opening.acquire()
        except TimeoutError:
            raise Unavailable(f"cannot open a session; last error: {self.transport.last_failure}") from None
        try:
            if self._closing:
                raise Closed("the client is closed")
            if self._current is None or self._current.ended.is_set():
                query = {"ttl": f"{round(settings.ttl * 1000)}ms"}
                query["name"] = _cut(settings.name or _default_name(), NAME_BYTES_MAX)
                opened = await self.transport.call(
                    Request("POST", "/v1/sessions", query, persistent=persistent, lane=Lane.URGENT)
                )
                self._current = Session(
                    self.transport, opened.body["session"], opened.body["ttl_ms"] / 1000, opened.sent
                )
                if self._closing:
                    await self.end_current()
                    raise Closed("the client is closed")
            return self._current
        finally:
            self._opening.release()

    async def close(self) -> None:
        self._closing = True
        self.transport.states.enter("closed")
        if self.transport.outlived_loop:  # the session is no longer renewed, and expires
            return
        async with self._ending:  # a second caller would close the transport under the first one's request
            await self.end_current()

    async def end_current(self) -> None:
        """End the session, which frees its locks at once if a server is reachable."""
        session = self.current
        if session is None:
            return
        session.end("the client was closed")
        with suppress(Error, TimeoutError):
            async with asyncio.timeout(min(session.ttl, 5)):
                await session.call(Request("DELETE", "/v1/session", lane=Lane.URGENT))
