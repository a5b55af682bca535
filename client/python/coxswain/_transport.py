"""Requests with retries and failover, and event streams.

All requests go to one server at a time, because moving a session costs a write. When that server
fails, the client moves to the next and aborts every outstanding request and stream, which retry there.
If asked to, it moves to a better server in the same way. It also replaces its connections when its
certificate has been renewed, so that the server neither warns about the old one nor closes them.
"""

import asyncio
import contextvars
import json
import math
import os
import random
import secrets
import time
from collections.abc import AsyncGenerator, Callable, Coroutine, Mapping
from contextlib import nullcontext, suppress
from dataclasses import dataclass, field
from typing import Any, NamedTuple
from urllib.parse import quote

from ._cleanup import Cleanup
from ._concurrency import SMALL_BYTES_MAX, Concurrency, Slot
from ._credentials import Rejections, Reloader
from ._dialer import host_of
from ._direct import enter_loop, in_caller
from ._errors import AuthFailed, BadRequest, Closed, Error, OutcomeUnknown, Unavailable, from_problem
from ._exchange import Exchange, Failure, Kind, Lane
from ._link import Link
from ._nearest import PATIENCE, TRIAL_MIN, Rotation, Survey
from ._outcomes import after_failure, after_response
from ._resolver import Resolver
from ._runner import cancel_if_interrupted
from ._runtime import Pacer, in_thread, now
from ._settings import Settings
from ._state import States, log
from ._values import MEDIA_ATTACHED, Json, parse_attached

ACCEPT = f"{MEDIA_ATTACHED}, application/json;q=0.9"
ATTEMPT_TIMEOUT = 3.0  # doubles with each timeout, for large values on slow links
PROBE_INTERVAL = 2.0  # detects a silent server while only streams and waits are open
RESPONSIVE = 1.0  # a server that has responded this recently is slow rather than silent
STREAM_SILENCE = 20.0  # a server sends at least a comment every 15 s
START_RETRY_RATE = 200  # per second; many watches that are rejected pause for longer
WARNING_INTERVAL = 30.0  # while persistent requests keep failing
FIRST_CONTACT_QUIET = 2.0  # before a client that has never reached a server warns; one may be starting
REFUSALS_QUIET = 5.0  # for which refusals at a limit go unreported; a pause as long ends their streak
RELOAD_WAIT_MIN = 1.0  # so that a call near its timeout does not report replaced credentials as rejected
CERTIFICATE_CHECK = 1.0  # between reads of the certificate, while there are requests
CERTIFICATE_RETRY_MAX = 30.0  # that pause doubles while the server does not accept a renewed certificate


@dataclass
class Request:
    method: str
    path: str
    query: dict[str, Any] = field(default_factory=dict)
    body: bytes | None = None
    headers: dict[str, str] = field(default_factory=dict)
    wait: float = 0
    """Seconds that the server may block. Only the first attempt does, so that a replay is prompt."""
    replays_wait: bool = False
    """It repeats the request of a waiter that has given up."""
    persistent: bool = False
    """Retry without a time limit, once any server has been reached."""
    releases: bool = False
    """Outlast an expired certificate, because the session may survive it and would keep the node."""
    kind: Kind | None = None
    """Set if it may share an HTTP request with others of its kind, provided that it is small."""
    lane: Lane = Lane.SHORT
    attempt_timeout: float | None = None
    """A fixed timeout, for renewals."""
    timeout_min: float = 0
    """Extends the client's timeout."""
    has_fallback: bool = False
    """Fail on status 429 instead of retrying, unless that would end in OutcomeUnknown."""
    outlasts_throttling: bool = False
    """Count the timeout from the latest throttled attempt, and not while it waits for other requests."""
    was_sent: bool = False
    """Set by the transport: a server may have received an attempt."""
    was_uncertain: bool = False
    """Set by the transport: an attempt may have been applied, whatever later ones reported."""
    uncertain: bool = False
    """Set by the transport: an attempt may have been applied, and no rejection has ruled that out."""
    unjudged: _Attempt | None = None
    """Set by the transport: an attempt that has failed in the calling thread."""
    created: float = field(default_factory=time.monotonic)

    @property
    def may_have_applied(self) -> bool:
        return self.uncertain or self.was_uncertain

    @property
    def reports_outcome(self) -> bool:
        """Whether it is a write whose caller gets the error. Persistent ones settle themselves."""
        return "sequence" in self.query and not self.persistent

    @property
    def small(self) -> bool:
        return len(self.path) + len(self.body or b"") <= SMALL_BYTES_MAX

    @property
    def starts_watch(self) -> bool:
        return self.method == "GET" and self.persistent


@dataclass
class Response:
    headers: Mapping[str, str]
    body: Json
    sent: float
    """When the successful attempt began, on the clock of now."""


class _Attempt(NamedTuple):
    link: Link
    exchange: Exchange
    credentials: object
    sent: float


def resource(kind: str, name: str, *, nested: bool = True) -> str:
    """Return the URL path for a name. Slashes are escaped unless it is nested."""
    if any(part in ("", ".", "..") for part in name.split("/")):
        raise BadRequest(f"invalid name {name!r}: it is empty, or has an empty, . or .. component")
    return f"/v1/{kind}/{quote(name, safe='/' if nested else '')}"


def recipe_resource(kind: str, name: str, *, nested: bool = True) -> str:
    """Like resource, but a name that starts with a slash is a path."""
    name = name.removeprefix(f"/{kind}/")  # one lock has one URL
    if name.startswith("/"):
        return resource(kind, name[1:], nested=False).replace(f"/{kind}/", f"/{kind}/%2F", 1)
    return resource(kind, name, nested=nested)


def node_resource(kind: str, path: str) -> str:
    if not path.startswith("/"):
        raise BadRequest(f"invalid path {path!r}: it must start with /")
    return f"/v1/{kind}/" if path == "/" else resource(kind, path[1:])


class Transport:
    def __init__(self, settings: Settings, states: States) -> None:
        self.settings, self.states = settings, states
        self.closed = False
        self.last_failure = "no response"
        self.reported_level = False  # a warning has said that the cluster's feature level is too low
        self.pacer = Pacer()
        self.cleanups: set[Cleanup] = set()  # of the blocking client
        self._pid = os.getpid()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._resolver = Resolver()
        self._rotation = Rotation(settings)
        self._survey = Survey(self._rotation.urls[0], settings)  # of the server in use
        self._moved = False
        self._certificate_pause = CERTIFICATE_CHECK
        self._certificate_due = time.monotonic() + CERTIFICATE_CHECK if settings.renewable else math.inf
        self._reloader, self._rejections = Reloader(settings, self.spawn), Rejections(settings)
        self._link: Link | None = None
        self._concurrency = Concurrency()
        self._paused_starts = 0
        self._reached = False  # a server has responded
        self._probed = 0.0  # when a server last responded, or a probe began
        self._warned = -math.inf
        self._first_refusal = self._last_refusal = -math.inf
        self._keys: list[tuple[str, int]] = []  # idle idempotency keys and their last sequence numbers
        self._tasks: set[asyncio.Task[Any]] = set()
        self._prober: asyncio.Task[None] | None = None
        self._recovery: asyncio.Task[None] | None = None

    @property
    def inherited(self) -> bool:
        """Whether this process is a fork of the one that owns the connections and the session."""
        return os.getpid() != self._pid

    @property
    def abandoned(self) -> bool:
        """Whether this process has connected and not closed."""
        return self._reached and not self.closed and not self.inherited

    def check_owned(self) -> None:
        if self.inherited:
            raise Closed("holds, watches and registrations stay with the parent process after a fork")

    @property
    def outlived_loop(self) -> bool:
        return self._loop is not None and self._loop.is_closed()

    def check_loop(self) -> None:
        """Reject a second event loop, in which a request would be sent but never finish."""
        loop = asyncio._get_running_loop()
        if loop is None or self.closed:
            return
        self._loop = self._loop or loop
        if loop is not self._loop:
            raise RuntimeError(
                "this client belongs to another event loop; create one in each loop, or use coxswain.Client"
            )

    def spawn[T](self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Run work until it finishes or the client is closed."""
        task = asyncio.create_task(work, context=contextvars.Context())
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def close(self) -> None:
        self.closed = True
        self.states.enter("closed")
        if self.outlived_loop:
            return
        ending = self._link.close() if self._link else []
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*ending, *self._tasks, return_exceptions=True)
        await asyncio.sleep(0)  # lets the sockets close

    def number(self, request: Request) -> Callable[[], None]:
        """Give request an idempotency key, and return a function to call after its last attempt."""
        try:
            key, sequence = self._keys.pop()  # several threads may do this
        except IndexError:
            key, sequence = secrets.token_hex(16), 0
        request.headers["Idempotency-Key"], request.query["sequence"] = key, sequence + 1
        used = [(key, sequence + 1)]

        def done() -> None:
            with suppress(IndexError):  # a cleanup after a signal may call it again
                self._keys.append(used.pop())

        return done

    def slot(self, request: Request) -> Slot:
        return Slot(self._concurrency.requests, request.small, bool(request.kind))

    async def write(self, request: Request) -> Response:
        """Like call, but apply the request exactly once."""
        if in_caller():
            done = self.number(request)
            try:
                if response := self.attempt_here(request):
                    return response
                if request.unjudged:
                    return await self._resume(request, request.unjudged)
            finally:
                done()
            await enter_loop()
        # The slots also bound the keys that the cluster stores.
        async with self.slot(request) as slot:
            done = self.number(request)
            try:
                return (await self._open(request, stream=False, slot=slot))[0]
            finally:
                done()

    async def call(self, request: Request) -> Response:
        """Send a request that is safe to repeat until it succeeds or fails for good."""
        if in_caller() and (response := self.attempt_here(request)):
            return response
        if request.unjudged:
            return await self._resume(request, request.unjudged)
        await enter_loop()
        if request.method != "GET" or request.starts_watch or request.wait:
            return (await self._open(request, stream=False))[0]
        async with self.slot(request) as slot:
            return (await self._open(request, stream=False, slot=slot))[0]

    async def events(self, request: Request) -> AsyncGenerator[tuple[str | None, Json]]:
        """Yield the ID and data, either of which may be None, of each event until the stream breaks."""
        _, (link, exchange, _, _) = await self._open(request, stream=True)
        exchange.limit, exchange.give_up = STREAM_SILENCE, math.inf
        buffer = bytearray()
        try:
            while chunk := await exchange.read():
                buffer += chunk
                if b"\n" not in chunk:
                    continue
                *blocks, buffer = buffer.split(b"\n\n")
                for block in blocks:
                    fields = {bytes(k): v for k, _, v in (s.partition(b": ") for s in block.split(b"\n"))}
                    id, data = fields.get(b"id"), fields.get(b"data")
                    yield id.decode() if id else None, json.loads(data) if data else None
        finally:
            if not self.inherited:
                link.finish(exchange)
        if exchange.failure and exchange.failure.cause == "silent":
            link.reconnect()
        await asyncio.sleep(random.uniform(0.05, 0.2))  # the next request shows whether the server failed

    def attempt_here(self, request: Request) -> Response | None:
        """Make the first attempt in the calling thread, if the server is known to respond.

        Without a response, pass request to call, which judges that attempt before it retries.
        """
        link = self._link
        if (
            link is None
            or link.direct is None
            or link.dialer.address is None
            or self.states.current != "connected"
            or time.monotonic() >= min(self._survey.due, self._certificate_due)
        ):
            return None
        wait = request.wait
        first = self._new_attempt(link, request, stream=False, timeouts=0)
        exchange = first.exchange
        request.was_sent = request.uncertain = True  # in case a signal handler raises meanwhile
        if not link.direct.send(exchange):
            request.was_sent = request.uncertain = False
            request.wait = wait
            return None
        if exchange.complete and exchange.status < 300:
            with suppress(Failure):
                body = _body_of(exchange)
                self._note_response(link, request)
                return Response(exchange.headers, body, first.sent)
        request.unjudged = first
        return None

    async def _resume(self, request: Request, first: _Attempt) -> Response:
        """Continue in the loop after attempt_here has failed."""
        try:
            await enter_loop()
        except Closed as e:
            raise _final(request, e) from e
        request.unjudged, request.uncertain = None, False
        link = first.link
        link.quiet = max(link.quiet, min(first.exchange.silence, time.monotonic() - link.answered))
        return (await self._open(request, stream=False, first=first))[0]

    async def _open(
        self, request: Request, stream: bool, first: _Attempt | None = None, slot: Slot | None = None
    ) -> tuple[Response, _Attempt]:
        """Repeat request until it succeeds. The caller must finish the exchange of a stream."""
        if request.outlasts_throttling:
            request.created = time.monotonic()
        if first is None and time.monotonic() >= self._give_up(request) and not request.persistent:
            reason = f"gave up after {self._allowed(request):g} s behind other requests of this client"
            raise _final(request, Unavailable(reason))
        failures = timeouts = 0
        is_waiter = request.wait > 0
        slots = None
        if request.starts_watch:
            slots = self._concurrency.streams if stream else self._concurrency.snapshots
        while True:
            if request.replays_wait or (is_waiter and failures):  # a replay uses the short lane
                slots = self._concurrency.replays
            async with Slot(slots, request.small) if slots else nullcontext(slot) as used:
                fresh = None if failures and used is slot else used
                attempt, first = first or await self._attempt(request, stream, timeouts, fresh), None
            try:
                body = _body_of(attempt.exchange)
            except Failure as failure:
                await self._after_failure(attempt, request, failure, failures, timeouts)
                timeouts += failure.cause == "silent"
            else:
                if attempt.exchange.status < 300:
                    self._after_success(attempt.link, request)
                    return Response(attempt.exchange.headers, body, attempt.sent), attempt
                await self._after_rejection(attempt, request, body)
            if slot:
                await slot.make_regular()
            if not self.closed:
                await self._pause(request, failures)
            failures += 1

    def _allowed(self, request: Request) -> float:
        return max(self.settings.timeout, request.timeout_min)

    def _give_up(self, request: Request) -> float:
        return math.inf if request.persistent and self._reached else request.created + self._allowed(request)

    def _new_attempt(
        self, link: Link, request: Request, stream: bool, timeouts: int, slot: Slot | None = None
    ) -> _Attempt:
        query = [_parameter(k, v) for k, v in request.query.items() if v is not None and v is not False]
        if self.settings.namespace:
            query.append(_parameter("namespace", self.settings.namespace))
        if request.wait:
            query.append(f"wait={math.ceil(request.wait * 1000)}ms")
        fields = {"Accept": ACCEPT, **request.headers}
        if self.settings.authorization:
            fields["Authorization"] = self.settings.authorization
        lane = Lane.LONG if stream or request.wait else request.lane
        slots = self._concurrency.requests
        if slot and slot.kind == "extra" and (slots.distant or not slot.bundles) and lane is Lane.SHORT:
            lane = Lane.EXTRA
        limit = request.wait + (request.attempt_timeout or min(ATTEMPT_TIMEOUT * 2 ** min(timeouts, 4), 30))
        target = f"{request.path}?{'&'.join(query)}"
        exchange = Exchange(lane, request.method, target, fields, request.body, limit, stream)
        if lane is Lane.LONG:
            exchange.pacer = self.pacer
        elif lane is Lane.SHORT and slot and slot.bundles and self._reached:
            exchange.kind = request.kind
        exchange.give_up = max(self._give_up(request), time.monotonic()) + request.wait
        request.wait = 0
        return _Attempt(link, exchange, self.settings.credentials(), now())

    async def _attempt(
        self, request: Request, stream: bool, timeouts: int, slot: Slot | None = None
    ) -> _Attempt:
        """Send request once, and wait for its response or failure. slot is passed on its first use."""
        if cancel_if_interrupted():
            await asyncio.sleep(0)  # raises the cancellation
        if self.closed:
            raise _final(request, Closed("the client is closed"))
        self.check_loop()
        self._seek()
        if self._link and time.monotonic() >= self._certificate_due:
            self._certificate_due = math.inf
            self.spawn(self._renew_certificate(self._link))
        attempt = self._new_attempt(self._current_link(), request, stream, timeouts, slot)
        link, exchange, survey = attempt.link, attempt.exchange, self._survey
        link.start(exchange)
        try:
            await exchange.response()
        except asyncio.CancelledError:
            link.finish(exchange)
            request.uncertain |= exchange.sent
            raise
        finally:
            request.was_sent |= exchange.sent
        if not exchange.streaming:
            link.finish(exchange)
        if exchange.status:
            self._rejections.clear()
        if exchange.failure or exchange.status == 429 or exchange.status >= 500:
            self._concurrency.note_failure()
        elif exchange.streaming or exchange.lane in (Lane.SHORT, Lane.EXTRA):
            self._concurrency.note_response(link.url, now() - attempt.sent)
        if exchange.complete and exchange.status < 300:  # a proxy may be the source of an error
            survey.rtt = min(survey.rtt, now() - attempt.sent)
        return attempt

    def _note_response(self, link: Link, request: Request) -> bool:
        """Record that the server has responded, and report whether that needed a quorum."""
        self._reached = True
        self._probed = time.monotonic()
        if request.path == "/v1/whoami" or request.query.get("level"):
            return False
        link.quiet, link.answered = 0, self._probed
        return True

    def _after_success(self, link: Link, request: Request) -> None:
        if self._note_response(link, request):
            self.states.enter("connected")

    async def _after_failure(
        self, attempt: _Attempt, request: Request, failure: Failure, failures: int, timeouts: int
    ) -> None:
        link, exchange, credentials, _ = attempt
        cause = failure.cause
        if cause == "silent" and link.quiet < RESPONSIVE and timeouts == 0:
            cause = "slow"
        action, request.uncertain = after_failure(cause, exchange.sent, request.uncertain)
        request.was_uncertain |= request.uncertain
        if cause != "aborted" or self.last_failure == "no response":
            self.last_failure = f"{link.url}: {failure}"
        # The login stays until a server rejects it, because the file's new secret may not be valid yet.
        if cause in ("untrusted", "unreachable", "broken") and not self.closed:
            self._reloader.start(login=False)
        self._rejections.note(link.url, failure)
        if self._reached:
            is_due = self._rejections.are_final(self._give_up(request), self._allowed(request))
            is_final, reason = is_due and not request.releases, self._rejections.reason
        else:
            is_final = cause == "untrusted" and failures + 1 >= len(self.settings.urls)
            reason = self.last_failure
        if is_final and not await self._may_retry(request, credentials, login=False):
            raise _final(request, AuthFailed(reason))
        if action == "switch":
            self._fail_over(link, silent=cause == "silent")
        elif cause == "slow":
            link.reconnect()

    async def _after_rejection(self, attempt: _Attempt, request: Request, problem: Json) -> None:
        link, exchange, credentials, _ = attempt
        error = from_problem(exchange.status, problem)
        error.zxid = int(exchange.headers.get("coxswain-zxid", "0"), 16)
        outcome = problem.get("outcome")
        verdict = after_response(exchange.status, error.code, outcome, request.uncertain, self._reached)
        request.uncertain = verdict.uncertain
        request.was_uncertain |= request.uncertain
        throttled_write = error.code == "Throttled" and "sequence" in request.query
        if exchange.status in (401, 429) and not throttled_write and time.monotonic() < link.trial_end:
            self.last_failure = f"{link.url}: {error}"
            self._leave(link)
            return
        must_settle = request.uncertain and request.reports_outcome
        if exchange.status == 429 and request.has_fallback and not must_settle:
            raise _final(request, error)
        if verdict.action == "reload" and not await self._may_retry(request, credentials, login=True):
            raise _final(request, error)
        if verdict.action == "fail":
            if error.code and exchange.status in (404, 409, 412):  # the cluster has judged the request
                self._after_success(link, request)
            raise _final(request, error)
        self.last_failure = f"{link.url}: {error}"
        if exchange.status == 401 and verdict.action == "switch":  # a proxy may check the login too
            self._reloader.start(login=True)
        # A switch-over waits for claims, so their holders must not wait for the switch-over.
        if exchange.status == 429 and request.outlasts_throttling and problem.get("reason") != "read-only":
            request.created = time.monotonic()
        if exchange.status == 429 and (request.persistent or request.outlasts_throttling):
            self._note_refusal()
        # A server that the client has left keeps no capacity for its session, and may have filled up.
        displaced = self._moved and exchange.status == 429 and request.path == "/v1/session"
        if verdict.action == "switch" or displaced:
            self._fail_over(link, silent=False)

    def _note_refusal(self) -> None:
        """Track refusals across requests, because a refused wait is replayed as a poll that succeeds."""
        at = time.monotonic()
        if at - self._last_refusal > REFUSALS_QUIET:
            self._first_refusal = at
        self._last_refusal = at
        self._warn_after(self._first_refusal + min(REFUSALS_QUIET, self.settings.timeout))

    def _warn_after(self, due: float) -> None:
        if time.monotonic() >= max(due, self._warned + WARNING_INTERVAL):
            log.warning("still retrying: %s", self.last_failure)
            self._warned = time.monotonic()

    async def _pause(self, request: Request, failures: int) -> None:
        give_up, allowed = self._give_up(request), self._allowed(request)
        spread = self._paused_starts / START_RETRY_RATE if request.starts_watch else 0
        pause = min(0.01 * 2 ** min(failures, 12), max(0.5, spread))
        if time.monotonic() + pause >= give_up:
            raise _final(
                request, Unavailable(f"gave up after {allowed:g} s; last error: {self.last_failure}")
            )
        none_reached = not self._reached and failures + 1 >= len(self.settings.urls)
        self._warn_after(request.created + (FIRST_CONTACT_QUIET if none_reached else allowed))
        self._paused_starts += request.starts_watch
        try:
            await asyncio.sleep(random.uniform(pause / 2, pause))
        finally:
            self._paused_starts -= request.starts_watch
        if request.persistent and request.lane is not Lane.URGENT:
            await self.pacer.turn()

    def _current_link(self) -> Link:
        if self._link is None:
            self._resolver.prepare(map(host_of, self._rotation.urls))
            url = self._rotation.urls[0]
            self._link = Link(url, self.settings, self._resolver, self._probe_if_due)
            self._survey = Survey(url, self.settings)
        return self._link

    def _seek(self) -> None:
        """Start a survey of the servers if one is due, or move to the better server that it has found."""
        link, survey = self._link, self._survey
        overdue = time.monotonic() - survey.due
        if overdue < 0 or link is None or not self._reached or self.states.current == "suspended":
            return
        if survey.better is None:
            survey.due = math.inf
            if not survey.near:
                self.spawn(self._run_survey(survey))
        elif not (link.behind or link.taking) and (overdue >= PATIENCE or not link.calling):
            log.info("moving to a better server: %s", survey.better)
            self._move(link, survey.better)
        elif overdue >= PATIENCE:
            survey.postpone()

    def _move(self, link: Link, url: str) -> None:
        self._rotation.move_to(url)
        self._moved = True
        self._link = None
        link.close()
        self._current_link().trial_end = time.monotonic() + max(TRIAL_MIN, self.settings.ttl)

    async def _run_survey(self, survey: Survey) -> None:
        links = {url: Link(url, self.settings, self._resolver, lambda: None) for url in self.settings.urls}
        try:
            await survey.run(lambda url, limit: self._measure(links[url], limit))
        finally:
            if not self.inherited:
                for link in links.values():
                    link.close()

    async def _measure(self, link: Link, limit: float) -> float:
        """Implement Measure. It times requests, since the time to connect may be that of a proxy."""
        is_candidate = link.url != self._survey.url
        if is_candidate and self._rotation.avoids(link.url):
            return math.inf
        try:
            # The index needs no login, so the server keeps nothing. The first request also connects.
            rtt = min(await self._time(link, "/"), await self._time(link, "/"))
            if rtt >= limit:
                return math.inf
            if is_candidate:
                await self._time(link, "/v1/whoami", level="linearizable")
        except Failure:
            self._rotation.note_failure(link.url)
            return math.inf
        return rtt

    async def _renew_certificate(self, link: Link) -> None:
        """Replace link if the certificate has changed. Faulty files must not cost a working connection."""
        pause = CERTIFICATE_CHECK
        try:
            if await in_thread(self.settings.read_certificate) == link.certificate or link.behind:
                return
            renewed = await in_thread(self.settings.with_current_tls)
            if not await self._keeps_identity(link, renewed):
                pause = min(2 * self._certificate_pause, CERTIFICATE_RETRY_MAX)
            elif link is self._link and not link.behind:
                self.settings.adopt_tls(renewed)
                self._link = None
                link.close()
        except (OSError, ValueError) as e:  # the files may be half replaced
            log.debug("cannot reload the certificate: %s", e)
        finally:
            self._certificate_pause = pause
            self._certificate_due = time.monotonic() + pause

    async def _keeps_identity(self, link: Link, renewed: Settings) -> bool:
        """Report whether the server of link accepts renewed, as the same client."""
        if link is not self._link:
            return False
        trial = Link(link.url, renewed, self._resolver, lambda: None)
        try:
            before = None
            with suppress(Failure):  # after a CA rotation, link cannot open another connection
                before = await self._fetch(link, "/v1/whoami")
            after = await self._fetch(trial, "/v1/whoami")
            return before in (None, after)
        except Failure:
            return False
        finally:
            if not self.inherited:
                trial.close()

    async def _time(self, link: Link, path: str, **query: str) -> float:
        sent = now()
        await self._fetch(link, path, **query)
        return now() - sent

    async def _fetch(self, link: Link, path: str, **query: str) -> bytes:
        """Make one attempt whose failure causes no failover."""
        request = Request("GET", path, query, attempt_timeout=PROBE_INTERVAL)
        exchange = self._new_attempt(link, request, stream=False, timeouts=0).exchange
        link.start(exchange)
        await exchange.response()
        link.finish(exchange)
        if not exchange.complete or exchange.status != 200:
            raise Failure("unreachable", "the server is not ready")
        return exchange.content()

    def _probe_if_due(self) -> None:
        if time.monotonic() >= self._probed + PROBE_INTERVAL and self._reached and self._prober is None:
            self._probed = time.monotonic()
            self._prober = self.spawn(self._probe())

    async def _probe(self) -> None:
        request = Request("GET", "/v1/whoami", lane=Lane.URGENT, attempt_timeout=PROBE_INTERVAL)
        try:
            await self._open(request, stream=False)
        except Error as e:  # the waiting requests report their own errors
            log.debug("probe failed: %s", e)
        finally:
            self._prober = None

    async def _recover(self) -> None:
        """End the suspended state once a server has a quorum, even if the program makes no request."""
        try:
            while True:
                await asyncio.sleep(PROBE_INTERVAL)
                if self.states.current != "suspended":
                    return
                request = Request("GET", "/v1/nodes/")
                link, exchange, _, _ = await self._attempt(request, stream=False, timeouts=0)
                rejected = exchange.complete and exchange.status >= 300
                foreign = rejected and not _problem_of(exchange.status, exchange.content())["code"]
                # The root may be unreadable.
                if exchange.complete and exchange.status in (200, 403, 404) and not foreign:
                    self._after_success(link, request)
                elif exchange.status >= 500 or foreign:
                    self._fail_over(link, silent=False)
                elif exchange.failure and link.idle:  # otherwise the other requests judge the server
                    self._fail_over(link, silent=True)
        finally:
            self._recovery = None

    async def _may_retry(self, request: Request, rejected: object, login: bool) -> bool:
        """Report whether the files hold other credentials, or the next attempt will report a close."""
        timeout = min(self.settings.timeout, self._give_up(request) - time.monotonic())
        timeout = max(timeout, RELOAD_WAIT_MIN)
        return self.closed or await self._reloader.finds_other(rejected, login, timeout) or self.closed

    def _fail_over(self, link: Link, silent: bool) -> None:
        if link is not self._link:
            return
        self.states.enter("suspended")
        if self.states.current == "suspended" and self._recovery is None:
            self._recovery = self.spawn(self._recover())
        link.dialer.avoid_address()
        if not silent and len(self.settings.urls) == 1:  # behind a load balancer, other requests may be fine
            link.reconnect()
            return
        self._leave(link)

    def _leave(self, link: Link) -> None:
        if link is not self._link:
            return
        log.info("switching servers: %s", self.last_failure)
        self._rotation.note_failure(link.url, had_recovered=link.answered > -math.inf)
        self._rotation.advance()
        self._link = None
        link.close()


def _final(request: Request, error: Error) -> Error:
    """Return the error that ends request, given the one that says that nothing changed."""
    if not (request.uncertain and request.reports_outcome):
        return error
    unknown = OutcomeUnknown(f"the write may have been applied: {error}")
    unknown.__cause__ = error
    return unknown


def _parameter(name: str, value: object) -> str:
    if isinstance(value, int):
        return f"{name}={'true' if value is True else value}"
    return f"{name}={quote(str(value), safe='')}"


def _body_of(exchange: Exchange) -> Json:
    """Return the parsed body of a success or the problem document of an error, or raise Failure."""
    if exchange.streaming:
        return None
    if exchange.failure:
        raise Failure(exchange.failure.cause, str(exchange.failure))  # exchanges share failures
    body = exchange.content()
    if exchange.status >= 300:
        return _problem_of(exchange.status, body)
    try:
        if exchange.media_type == MEDIA_ATTACHED:
            return parse_attached(body)
        return None if exchange.status == 204 else json.loads(body.decode())
    except ValueError:
        raise Failure("broken", f"the response is not from coxswain's HTTP port: {body[:80]!r}") from None


def _problem_of(status: int, body: bytes) -> Mapping[str, Any]:
    """Parse a problem document. Another port sends something else, as does a proxy."""
    try:
        problem = json.loads(body)
    except ValueError:
        problem = None
    if isinstance(problem, dict) and all(isinstance(problem.get(key), str) for key in ("code", "detail")):
        return problem
    text = body[:200].decode(errors="replace").strip()
    return {"code": "", "detail": f"HTTP {status}, not from coxswain's HTTP port: {text!r}"}
