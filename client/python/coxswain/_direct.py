"""Requests that a blocking client sends from the calling thread.

Handing a call to the event loop's thread and back costs more CPU time than the request itself. So a
simple call starts in the calling thread, and makes its first attempt there if the server is known to
respond. Unless that succeeds, the call moves into the loop, which judges the attempt and retries.
"""

import asyncio
import select
import socket
import time
import traceback
from collections.abc import Callable
from contextlib import suppress

from ._exchange import ABORTED, IDLE_MAX, LOCAL_ERRORS, Exchange, Failure, failure_of
from ._http1 import Http1

CONNECTIONS = 16
POLL = 0.1  # how long a failover or close takes to interrupt a thread
READ_BYTES = 120 << 10  # from 128 KiB, the C library would map memory for each read
BODY_BYTES_MAX = 8 << 10  # fits a socket's buffer, so that sending does not block


def in_caller() -> bool:
    """Report whether Runner.run_here is running the current coroutine in the calling thread."""
    return asyncio._get_running_loop() is None


async def enter_loop() -> None:
    """Continue in the event loop. Call it before using anything that belongs to the loop."""
    if in_caller():
        await asyncio.sleep(0)


def _from_socket(error: OSError) -> bool:
    """Report whether error was raised by a socket, and not by a signal handler that interrupted it."""
    if error.errno in LOCAL_ERRORS:  # also from the modules that a connection imports
        return True
    frame, _ = list(traceback.walk_tb(error.__traceback__))[-1]
    return frame.f_globals.get("__name__") in (__name__, f"{__package__}._link", "socket", "ssl")


class _Socket(asyncio.Transport):
    """A blocking socket with the methods that Http1 uses."""

    def __init__(self, sock: socket.socket, authority: str) -> None:
        sock.settimeout(POLL)
        self.sock, self.http = sock, Http1(authority)
        self.http.connection_made(self)
        self._poller = select.poll()
        self._poller.register(sock, select.POLLIN)

    def closed_by_peer(self) -> bool:
        return bool(self._poller.poll(0))

    def write(self, data: bytes | bytearray | memoryview) -> None:
        self.sock.sendall(data)

    def get_write_buffer_size(self) -> int:
        return 0

    def abort(self) -> None:
        self.sock.close()


class Direct:
    """Blocking connections to one server. It takes no lock, because signal handlers may use it."""

    def __init__(self, authority: str, connect: Callable[[], socket.socket]) -> None:
        self._authority, self._connect = authority, connect
        self._closed = False
        self._idle: list[_Socket] = []
        self._permits = [None] * (CONNECTIONS if hasattr(select, "poll") else 0)

    def send(self, exchange: Exchange) -> bool:
        """Complete or fail exchange, or return False without having sent it."""
        if len(exchange.body or b"") > BODY_BYTES_MAX:
            return False
        try:
            self._permits.pop()
        except IndexError:
            return False
        connection = None
        try:
            connection = self._take()
            self._run(connection, exchange)
        except OSError as e:
            if not _from_socket(e):
                raise
            exchange.fail(failure_of(e, "stale"))
        finally:
            if connection and exchange.complete and connection.http.usable:
                connection.http.idle_since = time.monotonic()
                self._idle.append(connection)
            elif connection:
                connection.abort()
            self._permits.append(None)
            if self._closed:
                self.close_idle()
        return exchange.sent

    def close(self) -> None:
        self._closed = True
        self.close_idle()

    def close_idle(self) -> None:
        with suppress(IndexError):
            while True:
                self._idle.pop().abort()

    def _take(self) -> _Socket:
        while True:
            try:
                connection = self._idle.pop()
            except IndexError:
                return _Socket(self._connect(), self._authority)
            if time.monotonic() < connection.http.idle_since + IDLE_MAX and not connection.closed_by_peer():
                return connection
            connection.abort()

    def _run(self, connection: _Socket, exchange: Exchange) -> None:
        connection.http.send(exchange)
        while not exchange.ended:
            try:
                data = connection.sock.recv(READ_BYTES)
            except TimeoutError as e:
                if not _from_socket(e):
                    raise
                exchange.silence += POLL
                if self._closed:
                    exchange.fail(ABORTED)
                elif exchange.silence >= exchange.limit or time.monotonic() >= exchange.give_up:
                    exchange.fail(Failure("silent", "no response"))
                continue
            if data:
                connection.http.data_received(data)
            else:
                connection.http.connection_lost(None)
