"""One HTTP request and its response, independent of the protocol version."""

import asyncio
import errno
import math
import re
import ssl
from enum import Enum
from typing import Literal, Protocol

from ._outcomes import Cause
from ._runtime import Pacer, settle

BUFFER_BYTES = 64 << 10  # of a stream that its reader has not taken yet
EXTRA_READ_BYTES_MAX = 16 << 10  # of a response in an extra slot; those share one connection
HEADER_BYTES_MAX = 128 << 10  # Location repeats a path, escaped
IDLE_MAX = 15.0  # firewalls and NAT gateways forget idle connections without telling either end
CERTIFICATE_ALERT = re.compile(r"ALERT_(\w*CERTIFICATE|UNKNOWN_CA)")  # the server rejected the client's
LOCAL_ERRORS = {errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM}


class Lane(Enum):
    """Each lane has its own connections, so that requests in one never wait for those in another."""

    URGENT = "renewals and probes"
    SHORT = "reads and writes"
    EXTRA = "reads and writes in extra slots"
    LONG = "waits and event streams"

    __hash__ = object.__hash__  # Enum's is several times slower


# A request shares a bundle only with its own kind, so that no read waits for a write or a quorum.
Kind = Literal["read", "stale", "write"]


class Failure(Exception):
    """An attempt got no response."""

    def __init__(self, cause: Cause, message: str) -> None:
        super().__init__(message)
        self.cause = cause


ABORTED = Failure("aborted", "another request to this server failed")
TOO_LARGE = Failure("local", "the response is too large for an extra slot")


def failure_of(error: BaseException | None, otherwise: Cause) -> Failure:
    message = "the connection was closed" if error is None else str(error) or type(error).__name__
    if isinstance(error, ssl.SSLCertVerificationError) or CERTIFICATE_ALERT.search(message):
        return Failure("untrusted", message)
    if "ALERT_HANDSHAKE_FAILURE" in message:  # how TLS 1.2 reports a missing certificate
        return Failure("untrusted", message + " (does the server require a client certificate?)")
    if isinstance(error, OSError) and not isinstance(error, ssl.SSLError) and error.errno in LOCAL_ERRORS:
        return Failure("local", message)
    if isinstance(error, ConnectionRefusedError):
        message += " (is the server running, with --http-addr?)"
    return Failure(otherwise, message)


class Connection(Protocol):
    def resume(self, exchange: Exchange, size: int) -> None:
        """Note that the reader of a stream has taken size bytes."""

    def detach(self, exchange: Exchange) -> None:
        """Stop delivering to exchange, and cancel its request if it is incomplete."""


class Exchange:
    connection: Connection | None = None
    dedicated = False  # it counts against the connections of its lane
    sent = False  # the server may have received the request
    kind: Kind | None = None  # set if it may be bundled
    status = 0
    complete = False
    failure: Failure | None = None
    buffered = 0
    silence = 0.0  # seconds without progress, as counted by the link
    give_up = math.inf  # on the monotonic clock
    pacer: Pacer | None = None
    _waiter: asyncio.Future[None] | None = None

    def __init__(
        self,
        lane: Lane,
        method: str,
        target: str,
        fields: dict[str, str],
        body: bytes | None,
        limit: float,
        stream: bool = False,
    ) -> None:
        self.lane, self.method, self.target, self.fields, self.body = lane, method, target, fields, body
        self.limit = limit  # of silence
        self.stream = stream  # deliver a successful response as it arrives
        self.headers: dict[str, str] = {}  # with lowercase names
        self._chunks: list[bytes] = []

    @property
    def ended(self) -> bool:
        return self.complete or self.failure is not None

    @property
    def unwanted(self) -> bool:
        """Whether it must not be sent. A cancelled task fails it only in a later iteration of the loop."""
        return self.ended or (self._waiter is not None and self._waiter.cancelled())

    @property
    def media_type(self) -> str:
        return self.headers.get("content-type", "").partition(";")[0]

    @property
    def streaming(self) -> bool:
        return self.stream and self.status > 0

    def note_sent(self) -> None:
        self.sent = True

    def respond(self, status: int, headers: dict[str, str], body: bytes) -> None:
        """Complete it with a whole response."""
        if not self.ended:
            self.status, self.headers, self._chunks, self.complete = status, headers, [body], True
            self._wake()

    def begin(self, status: int) -> None:
        self.status = status
        self.silence = 0
        self.stream = self.stream and status < 300
        if self.stream:
            self._wake()

    def feed(self, data: bytes) -> None:
        self._chunks.append(data)
        self.silence = 0
        if self.stream:
            self.buffered += len(data)
            self._wake()
        elif (
            self.lane is Lane.EXTRA
            and self.method == "GET"
            and sum(map(len, self._chunks)) > EXTRA_READ_BYTES_MAX
        ):
            self.fail(TOO_LARGE)

    def finish(self) -> None:
        if not self.ended:
            self.complete = True
            self._wake()

    def fail(self, failure: Failure) -> None:
        if not self.ended:
            self.failure = failure
            self._wake()

    async def response(self) -> None:
        """Wait for the complete response, the start of a stream, or a failure."""
        while not self.ended and not self.streaming:
            await self._changed()

    async def read(self) -> bytes:
        """Return more of a stream, or nothing once it has ended."""
        while not self.buffered and not self.ended:
            await self._changed()
        size, self.buffered = self.buffered, 0
        if self.connection and not self.ended:
            self.connection.resume(self, size)
        data = self.content()
        self._chunks.clear()
        return data

    def content(self) -> bytes:
        return b"".join(self._chunks)

    def _changed(self) -> asyncio.Future[None]:
        self._waiter = asyncio.get_running_loop().create_future()
        return self._waiter

    def _wake(self) -> None:
        waiter, self._waiter = self._waiter, None
        if waiter and self.pacer:
            self.pacer.settle(waiter)
        else:
            settle(waiter)
