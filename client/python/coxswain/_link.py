"""The connections to one URL.

Reads, writes and renewals use HTTP/1.1, which is fastest. So do the first few waits and event
streams; the rest share an HTTP/2 connection. If the address lacks HTTP/2, they each take a connection
for as long as the process has descriptors to spare. The extra lane also shares that connection, or
else takes a limited number of its own.

A connection is closed after 15 s without use, before a firewall can drop it silently. An HTTP/2
connection that ignores pings is replaced; _http2 has the times. If a proxy retires one, its accepted
requests finish, and new ones use another.
"""

import asyncio
import math
import socket
import ssl
import sys
import time
from collections import deque
from collections.abc import Callable, Coroutine
from typing import Any

from ._bundle import Bundler
from ._dialer import Dialer
from ._direct import Direct
from ._exchange import ABORTED, IDLE_MAX, Exchange, Failure, Lane, failure_of
from ._http1 import Http1
from ._http2 import DEAD_AFTER, SUSPECT_AFTER, Http2
from ._resolver import Resolver
from ._settings import Settings

if sys.platform != "win32":
    import resource

CONNECTIONS = {Lane.URGENT: 2, Lane.SHORT: 16, Lane.EXTRA: 0, Lane.LONG: 8}
WAIT_CONNECTIONS = 16  # of the long lane; a contended lock is a fifth slower over HTTP/2
EXTRA_CONNECTIONS = 112  # if the extra lane cannot use HTTP/2
CONNECT_TIMEOUT = 2.0
HTTP2_RETRY = 30.0  # after an address has rejected HTTP/2

# When the process runs out of descriptors, waits and streams give up SHED_COUNT connections, at most
# once per SHED_INTERVAL, and do not take them back for SHED_DURATION.
SHED_COUNT = 32
SHED_INTERVAL = 0.5
SHED_DURATION = 30.0
CROWDED = Failure("local", "too many watches and waits without HTTP/2; bypass the proxy or raise ulimit -n")

# Silence is counted in ticks, and a late tick counts for at most TICK_MAX. The time for which this
# process did not run therefore does not count against the server.
TICK = 0.1
TICK_MAX = 0.3


def _descriptor_limit() -> float:
    if sys.platform == "win32":
        return math.inf
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    return math.inf if limit < 0 else limit


def _spare_descriptors() -> float:
    """Return how many descriptors waits and streams may take without starving the other lanes."""
    limit = _descriptor_limit()
    return min(limit * 7 / 8, limit - 56)


class Link:
    def __init__(self, url: str, settings: Settings, resolver: Resolver, probe: Callable[[], None]) -> None:
        """probe is called on every tick with requests open."""
        self.url = url
        self.certificate = settings.certificate  # of its oldest connections
        self.dialer = Dialer(url, resolver)
        self.trial_end = -math.inf  # until then, a rejection undoes the move to this server
        self.quiet = math.inf  # seconds since the last response that needed a quorum
        self.answered = -math.inf  # when that was
        self.direct: Direct | None = None  # once an address has accepted a connection
        self._settings, self._probe = settings, probe
        self._loop = asyncio.get_running_loop()
        self._bundler = Bundler(self)
        self._closed = False
        self._exchanges: set[Exchange] = set()
        self._busy = dict.fromkeys(Lane, 0)
        self._idle: dict[Lane, deque[Http1]] = {lane: deque() for lane in Lane}  # oldest first
        self._queued: dict[Lane, deque[Exchange]] = {lane: deque() for lane in Lane}
        self._awaiting_http2: list[Exchange] = []
        self._connecting: dict[Exchange | None, asyncio.Task[None]] = {}  # None is for HTTP/2
        self._shared: list[Http2] = []
        self._http2_rejected = -math.inf
        self._shed_at = -math.inf
        self._shed_to = 0  # connections that waits and streams kept
        self._timer: asyncio.TimerHandle | None = None
        self._idle_timer: asyncio.TimerHandle | None = None
        self._ticked = 0.0

    @property
    def idle(self) -> bool:
        return not self._exchanges

    @property
    def calling(self) -> bool:
        """Whether a request other than a wait or a stream is in flight."""
        return any(exchange.lane is not Lane.LONG for exchange in self._exchanges)

    @property
    def behind(self) -> bool:
        """Whether a stream has unread events. Another server might no longer have those that follow."""
        return any(exchange.buffered for exchange in self._exchanges)

    @property
    def taking(self) -> bool:
        """Whether a request waits for a queue item. Unlike a lock's waiter, it has no stored place."""
        return any(e.lane is Lane.LONG and e.target.startswith("/v1/queues/") for e in self._exchanges)

    @property
    def free(self) -> bool:
        """Whether a connection for short requests is available."""
        return self._busy[Lane.SHORT] < CONNECTIONS[Lane.SHORT]

    def start(self, exchange: Exchange) -> None:
        """Send exchange once a connection is available. The caller must call finish."""
        self._exchanges.add(exchange)
        if self._timer is None:
            if self._idle_timer:
                self._idle_timer.cancel()
            self._ticked = time.monotonic()
            self._timer = self._loop.call_later(TICK, self._tick)
        if exchange.kind:
            self._bundler.add(exchange)
        else:
            self._dispatch(exchange)

    def send(self, exchange: Exchange) -> None:
        """Send a bundle, or an exchange that has started but shares none."""
        self._exchanges.add(exchange)
        self._dispatch(exchange)

    def finish(self, exchange: Exchange) -> None:
        if exchange not in self._exchanges:
            return
        self._exchanges.remove(exchange)
        self._bundler.remove(exchange)
        exchange.fail(ABORTED)
        connection, lane = exchange.connection, exchange.lane
        if connection:
            connection.detach(exchange)
        elif exchange in self._connecting:
            self._connecting[exchange].cancel()
        if isinstance(connection, Http1):
            if connection.usable and not self._closed and len(self._idle[lane]) < self._size(lane):
                connection.idle_since = time.monotonic()
                self._idle[lane].append(connection)
            else:
                connection.close()
        if exchange.dedicated:
            self._busy[lane] -= 1
            while self._queued[lane] and self._busy[lane] < self._size(lane):
                self._dispatch(self._queued[lane].popleft())
            self._bundler.flush_soon()

    def reconnect(self) -> None:
        """Replace the connections that are not in use. A load balancer may then choose another server."""
        if self.direct:
            self.direct.close_idle()
        for idle in self._idle.values():
            while idle:
                idle.pop().close()
        for shared in self._shared[:]:
            if shared.silence >= SUSPECT_AFTER:
                shared.close(ABORTED)

    def close(self) -> list[asyncio.Task[None]]:
        """Abort every exchange, and return the tasks that are still ending."""
        self._closed = True
        if self.direct:
            self.direct.close()
        for timer in self._timer, self._idle_timer:
            if timer:
                timer.cancel()
        for exchange in self._exchanges:
            exchange.fail(ABORTED)
            if isinstance(exchange.connection, Http1):
                exchange.connection.close()
        for shared in self._shared[:]:
            shared.close(ABORTED)
        self.reconnect()
        for task in self._connecting.values():
            task.cancel()
        return list(self._connecting.values())

    def _dispatch(self, exchange: Exchange) -> None:
        lane = exchange.lane
        if exchange.unwanted:
            return
        if self._busy[lane] < CONNECTIONS[lane] or self._has_connection_for_wait(exchange):
            self._dedicate(exchange)
        elif self._may_share(exchange):
            self._multiplex(exchange)
        elif self._busy[lane] < self._size(lane):
            self._dedicate(exchange)
        elif lane is not Lane.LONG:
            self._queued[lane].append(exchange)
        elif self._busy[lane] < self._long_max():
            self._dedicate(exchange)
        else:
            exchange.fail(CROWDED)

    def _has_connection_for_wait(self, exchange: Exchange) -> bool:
        waits = exchange.lane is Lane.LONG and not exchange.stream
        return waits and self._busy[Lane.LONG] < min(WAIT_CONNECTIONS, self._long_max())

    def _may_share(self, exchange: Exchange) -> bool:
        if time.monotonic() < self._http2_rejected + HTTP2_RETRY:
            return False
        return exchange.lane in (Lane.EXTRA, Lane.LONG)

    def _size(self, lane: Lane) -> float:
        if lane is Lane.EXTRA:
            return min(EXTRA_CONNECTIONS, _descriptor_limit() / 8)
        return CONNECTIONS[lane]

    def _long_max(self) -> float:
        return self._shed_to if time.monotonic() < self._shed_at + SHED_DURATION else _spare_descriptors()

    def _shed(self) -> None:
        """Free descriptors for the other lanes and the application."""
        long = [e for e in self._exchanges if e.lane is Lane.LONG and e.dedicated and not e.ended]
        if len(long) <= CONNECTIONS[Lane.LONG] or time.monotonic() < self._shed_at + SHED_INTERVAL:
            return
        connected = [exchange for exchange in long if exchange.sent]
        self._shed_at = time.monotonic()
        self._shed_to = max(len(connected) - SHED_COUNT, CONNECTIONS[Lane.LONG])
        for exchange in set(long) - set(connected[: self._shed_to]):
            exchange.fail(CROWDED)
            if exchange.connection:
                exchange.connection.detach(exchange)

    def _dedicate(self, exchange: Exchange) -> None:
        self._busy[exchange.lane] += 1
        exchange.dedicated = True
        idle = self._idle[exchange.lane]
        while idle:
            connection = idle.pop()
            if connection.usable:
                connection.send(exchange)
                return
            connection.close()
        self._spawn(exchange, self._connect_http1(exchange))

    def _multiplex(self, exchange: Exchange) -> None:
        for shared in self._shared:
            if shared.usable:
                shared.send(exchange)
                return
        self._awaiting_http2.append(exchange)
        if None not in self._connecting:
            self._spawn(None, self._connect_http2())

    def _spawn(self, key: Exchange | None, work: Coroutine[Any, Any, None]) -> None:
        def done(_: object) -> None:
            del self._connecting[key]
            if key is None:
                queued, self._awaiting_http2 = self._awaiting_http2, []
                for exchange in queued:
                    self._dispatch(exchange)

        self._connecting[key] = self._loop.create_task(work)
        self._connecting[key].add_done_callback(done)

    async def _connect_http1(self, exchange: Exchange) -> None:
        try:
            connection = await self.dialer.connect(lambda: Http1(self.dialer.authority), self._settings.tls)
        except (OSError, RuntimeError) as e:  # RuntimeError: no thread for a lookup
            failure = failure_of(e, "unreachable")
            exchange.fail(failure)
            if failure.cause == "local":
                self._shed()
            return
        self.direct = self.direct or Direct(self.dialer.authority, self._connect_blocking)
        if exchange.unwanted or not connection.usable:
            exchange.fail(ABORTED if exchange.unwanted else Failure("broken", "the connection was closed"))
            connection.close()
        else:
            exchange.silence = 0
            connection.send(exchange)

    async def _connect_http2(self) -> None:
        dialer, changed = self.dialer, asyncio.Event()
        try:
            async with asyncio.timeout(DEAD_AFTER):
                shared = await dialer.connect(
                    lambda: Http2(dialer.scheme, dialer.authority, changed.set), self._settings.http2_tls
                )
        except ssl.SSLError, ConnectionResetError:  # a proxy's response to an unknown protocol
            self._http2_rejected = time.monotonic()
            return
        except (OSError, RuntimeError) as e:
            for exchange in self._awaiting_http2:
                exchange.fail(failure_of(e, "unreachable"))
            return
        self._shared = [other for other in self._shared if not other.closed] + [shared]
        await changed.wait()
        if not shared.usable and shared.silence < SUSPECT_AFTER:
            self._http2_rejected = time.monotonic()
            shared.close(ABORTED)

    def _connect_blocking(self) -> socket.socket:
        dialer, address = self.dialer, self.dialer.address
        if address is None:
            raise ConnectionError("no address has been chosen")
        timeout = min(CONNECT_TIMEOUT, self._settings.timeout)
        host = f"{address.ip}%{address.scope}" if address.scope else address.ip
        sock = socket.create_connection((host, dialer.port), timeout)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        tls = self._settings.tls if dialer.scheme == "https" else None
        return tls.wrap_socket(sock, server_hostname=dialer.name) if tls else sock

    def _close_unused(self) -> None:
        """Close every connection of a link that has had no request for IDLE_MAX."""
        for shared in self._shared:
            shared.close(ABORTED)
        self.reconnect()

    def _tick(self) -> None:
        now = time.monotonic()
        passed = min(now - self._ticked, TICK_MAX)
        self._ticked = now
        self.quiet += passed
        for shared in self._shared:
            shared.count_silence(passed)
        for idle in self._idle.values():
            while idle and now >= idle[0].idle_since + IDLE_MAX:
                idle.popleft().close()
        for exchange in self._exchanges:
            if exchange.buffered:  # its reader is behind
                continue
            queued = not (exchange.dedicated or exchange.sent or exchange.lane is Lane.LONG)
            if not queued:
                exchange.silence += passed
            limit = exchange.limit if exchange.sent else CONNECT_TIMEOUT
            if exchange.silence >= limit or now >= exchange.give_up:
                own_fault = queued or exchange.lane is Lane.EXTRA  # the client may have overloaded the link
                exchange.fail(Failure("aborted" if own_fault else "silent", "no response"))
        if self._exchanges:
            self._timer = self._loop.call_later(TICK, self._tick)
            self._probe()
        else:
            self._timer = None
            self._idle_timer = self._loop.call_later(IDLE_MAX, self._close_unused)
