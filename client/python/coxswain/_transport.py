"""Requests with retries and failover, and event streams.

All requests go to one server at a time, because moving a session costs a write. A failure moves the
client to the next server and aborts every outstanding request and stream, which then retry there.
"""

import asyncio
import json
import logging
import math
import os
import random
import re
import secrets
import time
from collections.abc import AsyncGenerator, Callable, Coroutine, Iterator, Mapping
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field
from typing import Any, TypeVar
from urllib.parse import quote, urlencode

import aiohttp
from yarl import URL

from ._errors import AuthFailed, BadRequest, Closed, Error, OutcomeUnknown, Unavailable, from_problem
from ._settings import Settings
from ._values import Json

log = logging.getLogger("coxswain")
T = TypeVar("T")

ATTEMPT_TIMEOUT = 3.0  # doubles with each timeout, for large values on slow links
CONNECT_TIMEOUT = 2.0
PROBE_INTERVAL = 2.0  # detects a silent server while only streams and waits are open
STREAM_SILENCE = 20.0  # a server sends at least a comment every 15 s
CONCURRENT_REQUESTS = 64  # excluding persistent ones, which would keep their slots during an outage
WARNING_INTERVAL = 30.0  # while persistent requests keep failing
CERTIFICATE_ALERT = re.compile(r"ALERT_(\w*CERTIFICATE|UNKNOWN_CA)")  # the server rejected the client's


class Instant:
    """A point in time. The monotonic clock may stop during suspension, so it also reads the wall clock."""

    def __init__(self) -> None:
        self._monotonic, self._wall = time.monotonic(), time.time()

    def elapsed(self) -> float:
        return max(time.monotonic() - self._monotonic, time.time() - self._wall)


@dataclass
class Request:
    method: str
    path: str
    query: dict[str, Any] = field(default_factory=dict)
    body: bytes | None = None
    headers: dict[str, str] = field(default_factory=dict)
    wait: float = 0
    """Seconds that the server may block. Only the first attempt does, so that a replay is prompt."""
    persistent: bool = False
    """Retry without a time limit, once any server has been reached."""
    attempt_timeout: float | None = None
    """A fixed timeout, for renewals."""
    timeout_min: float = 0
    """Extends the client's timeout."""
    created: float = field(default_factory=time.monotonic)


@dataclass
class Response:
    status: int
    headers: Mapping[str, str]
    body: Json
    sent: Instant


def resource(kind: str, name: str, *, nested: bool = True) -> str:
    """Return the URL path for a name. Slashes are escaped unless it is nested."""
    if not name or any(part in ("", ".", "..") for part in name.split("/")):
        raise BadRequest(f"invalid name {name!r}: it is empty, or has an empty, . or .. component")
    return f"/v1/{kind}/{quote(name, safe='/' if nested else '')}"


def node_resource(kind: str, path: str) -> str:
    if not path.startswith("/"):
        raise BadRequest(f"invalid path {path!r}: it must start with /")
    return f"/v1/{kind}/" if path == "/" else resource(kind, path[1:])


class Transport:
    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.closed = False
        self.last_failure = "no response"
        self._warned = -math.inf
        self._pid = os.getpid()
        self._http: aiohttp.ClientSession | None = None
        self._turn = random.randrange(len(settings.urls))  # grows with each failover
        self._aborts: set[Callable[[], None]] = set()
        self._slots = asyncio.Semaphore(CONCURRENT_REQUESTS)
        self._answered: float | None = None  # when a server last responded
        self._keys: list[tuple[str, int]] = []  # idle idempotency keys and their last sequence numbers
        self._tasks: set[asyncio.Task[Any]] = set()
        self._prober: asyncio.Task[None] | None = None

    def check_usable(self) -> None:
        if self.closed:
            raise Closed("the client is closed")
        if os.getpid() != self._pid:
            raise Closed("a client cannot be used after a fork; create it in the child process")

    def spawn(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Run work until it finishes or the client is closed."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def close(self) -> None:
        self.closed = True
        self._abort_all()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        if self._http:
            await self._http.close()

    def number(self, request: Request) -> Callable[[], None]:
        """Give request an idempotency key, and return a function to call after its last attempt."""
        key, sequence = self._keys.pop() if self._keys else (secrets.token_hex(16), 0)
        request.headers["Idempotency-Key"], request.query["sequence"] = key, sequence + 1
        return lambda: self._keys.append((key, sequence + 1))

    async def write(self, request: Request) -> Response:
        """Like call, but apply the request exactly once."""
        async with self._slots:  # also bounds the keys that the cluster stores
            done = self.number(request)
            try:
                return await self.call(request)
            finally:
                done()

    async def call(self, request: Request) -> Response:
        """Send a request that is safe to repeat until it succeeds or fails for good."""
        async with self._slots if request.method == "GET" and not request.persistent else nullcontext():
            response, sent, body = await self._open(request, stream=False)
        return Response(response.status, response.headers, json.loads(body) if body else None, sent)

    async def events(self, request: Request) -> AsyncGenerator[tuple[str | None, Json], None]:
        """Yield the ID and data, either of which may be None, of each event until the stream breaks."""
        response, _, _ = await self._open(request, stream=True)
        turn, buffer = self._turn, bytearray()
        try:
            with self._abortable(response.close):
                while True:
                    async with asyncio.timeout(STREAM_SILENCE):
                        chunk = await response.content.readany()
                    if not chunk:
                        break
                    buffer += chunk
                    if b"\n" not in chunk:
                        continue
                    *blocks, buffer = buffer.split(b"\n\n")
                    for block in blocks:
                        fields = {bytes(k): v for k, _, v in (s.partition(b": ") for s in block.split(b"\n"))}
                        id, data = fields.get(b"id"), fields.get(b"data")
                        yield id.decode() if id else None, json.loads(data) if data else None
        except (aiohttp.ClientError, OSError):
            pass
        finally:
            response.close()
        self._fail_over(turn, "an event stream ended", silent=False)
        await asyncio.sleep(random.uniform(0.05, 0.2))

    async def _open(self, request: Request, stream: bool) -> tuple[aiohttp.ClientResponse, Instant, bytes]:
        allowed = max(self.settings.timeout, request.timeout_min)
        give_up = request.created + allowed
        if time.monotonic() >= give_up and not request.persistent:
            raise Unavailable(f"gave up after {allowed:g} s behind other requests of this client")
        timeout, pause = request.attempt_timeout or ATTEMPT_TIMEOUT, 0.01
        failures, uncertain = 0, False  # uncertain: an earlier attempt may have been applied
        while True:
            if self.closed and uncertain and _is_keyed(request):
                raise OutcomeUnknown("the write may have been applied: the client was closed")
            self.check_usable()
            endless = request.persistent and self._answered is not None
            turn, credentials, sent = self._turn, self.settings.credentials(), Instant()
            wait, request.wait = request.wait, 0
            limit = wait + min(timeout, math.inf if endless else max(give_up - time.monotonic(), 0.1))
            try:
                response, body = await self._attempt(request, wait, limit, stream)
            except (aiohttp.ClientError, OSError) as e:
                silent = isinstance(e, TimeoutError)
                reason = f"{self._url(turn)}: {'no response' if silent else e}"
                renewed = not silent and self._reload(credentials)
                if isinstance(e, aiohttp.ClientConnectorCertificateError) or CERTIFICATE_ALERT.search(reason):
                    tried_all = failures + 1 >= len(self.settings.urls)
                    if self._answered is None and tried_all and not renewed and not uncertain:
                        raise AuthFailed(reason) from e
                elif not isinstance(e, aiohttp.ClientConnectorError | aiohttp.ConnectionTimeoutError):
                    uncertain = True
                if silent and turn == self._turn and not request.attempt_timeout:
                    timeout = min(2 * timeout, 30)
                self._fail_over(turn, reason, silent)
            else:
                if response.status < 300:
                    self._answered = time.monotonic()
                    return response, sent, body
                problem = _problem_of(response.status, body)
                error = from_problem(response.status, problem)
                reason = f"{self._url(turn)}: {error}"
                uncertain |= problem.get("outcome") == "unknown"
                if response.status in (502, 503, 504):
                    self._fail_over(turn, reason, silent=False)
                elif response.status == 429 or error.code == "SessionMoved":
                    pass
                elif response.status != 401 or not self._reload(credentials):
                    if uncertain and _is_keyed(request) and not _is_conclusive(response.status, error.code):
                        raise OutcomeUnknown(f"the write may have been applied: {error}") from error
                    raise _with_zxid(error, response)
            self.last_failure = reason
            if endless and time.monotonic() >= max(give_up, self._warned + WARNING_INTERVAL):
                log.warning("still retrying: %s", reason)
                self._warned = time.monotonic()
            if not endless and time.monotonic() + pause >= give_up:
                if uncertain and _is_keyed(request):
                    raise OutcomeUnknown(f"the write may have been applied; last error: {reason}")
                raise Unavailable(f"gave up after {allowed:g} s; last error: {reason}")
            await asyncio.sleep(random.uniform(pause / 2, pause))
            failures, pause = failures + 1, min(2 * pause, 0.5)

    async def _attempt(
        self, request: Request, wait: float, limit: float, stream: bool
    ) -> tuple[aiohttp.ClientResponse, bytes]:
        if self._http is None:
            self._http = aiohttp.ClientSession(
                connector=aiohttp.TCPConnector(limit=0),
                timeout=aiohttp.ClientTimeout(connect=CONNECT_TIMEOUT),
                cookie_jar=aiohttp.DummyCookieJar(),
                headers={"Accept": "application/json"},
                skip_auto_headers=("Accept-Encoding", "Content-Type", "User-Agent"),
            )
        query = request.query | {
            "namespace": self.settings.namespace,
            "wait": f"{math.ceil(wait * 1000)}ms" if wait else None,
        }
        fields = {k: "true" if v is True else v for k, v in query.items() if v is not None and v is not False}
        url = URL(f"{self._url(self._turn)}{request.path}?{urlencode(fields)}", encoded=True)
        headers = request.headers
        if self.settings.authorization:
            headers = headers | {"Authorization": self.settings.authorization}
        if (wait or stream) and (self._prober is None or self._prober.done()):
            self._prober = self.spawn(self._probe())
        async with asyncio.timeout(limit) as scope:
            with self._abortable(lambda: None if scope.expired() else scope.reschedule(0)):
                tls = self.settings.tls or True
                response = await self._http.request(
                    request.method, url, data=request.body, headers=headers, allow_redirects=False, ssl=tls
                )
                return response, b"" if stream and response.status < 300 else await response.read()

    async def _probe(self) -> None:
        while True:
            await asyncio.sleep(PROBE_INTERVAL)
            if not self._aborts:
                return
            if time.monotonic() - (self._answered or 0) >= PROBE_INTERVAL:
                try:
                    await self._open(
                        Request("GET", "/v1/whoami", attempt_timeout=PROBE_INTERVAL), stream=False
                    )
                except Error as e:  # the waiting requests report their own errors
                    log.debug("probe failed: %s", e)

    def _url(self, turn: int) -> str:
        return self.settings.urls[turn % len(self.settings.urls)]

    def _reload(self, used: object) -> bool:
        """Reread the credentials' files, and report whether they differ from those that were used."""
        try:
            self.settings.reload()
        except (OSError, ValueError) as e:
            log.warning("cannot reload the credentials: %s", e)
        return self.settings.credentials() != used

    def _fail_over(self, turn: int, reason: str, silent: bool) -> None:
        if turn == self._turn and (silent or len(self.settings.urls) > 1):
            log.info("switching servers: %s", reason)
            self._turn += 1
            self._abort_all()

    def _abort_all(self) -> None:
        for abort in list(self._aborts):
            abort()

    @contextmanager
    def _abortable(self, abort: Callable[[], None]) -> Iterator[None]:
        self._aborts.add(abort)
        try:
            yield
        except RuntimeError as e:  # aiohttp's error if close() overtakes the abort
            if not self.closed:
                raise
            raise aiohttp.ClientConnectionError("the client was closed") from e
        finally:
            self._aborts.discard(abort)


def _is_keyed(request: Request) -> bool:
    """Report whether request is a write whose caller gets the error. Persistent ones settle themselves."""
    return "sequence" in request.query and not request.persistent


def _is_conclusive(status: int, code: str) -> bool:
    """Report whether an error is the recorded outcome of a write, or one that every attempt gets."""
    return code in ("BadArguments", "QuotaExceeded") or (bool(code) and status in (404, 409, 412, 413))


def _with_zxid(error: Error, response: aiohttp.ClientResponse) -> Error:
    error.zxid = int(response.headers.get("Coxswain-Zxid", "0"), 16)
    return error


def _problem_of(status: int, body: bytes) -> Mapping[str, Any]:
    """Parse a problem document. Another port sends something else, as does a proxy, whose 5xx is unknown."""
    try:
        problem = json.loads(body)
    except ValueError:
        problem = None
    if isinstance(problem, dict) and "code" in problem:
        return problem
    detail = f"HTTP {status}, not from coxswain's HTTP port: {body[:200].decode(errors='replace').strip()!r}"
    return {"code": "", "detail": detail, "outcome": "unknown" if status >= 500 else None}
