"""An HTTP/2 connection for waits and event streams. The package h2 does the framing."""

import asyncio
import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from h2.exceptions import H2Error
from h2.settings import SettingCodes

from ._dialer import Dialed
from ._exchange import ABORTED, HEADER_BYTES_MAX, Exchange, Failure, failure_of

STREAM_WINDOW = 1 << 20  # the largest value, so that an event needs few round trips
CONNECTION_WINDOW = 1 << 30  # only the streams' windows limit the server
STREAM_ID_MAX = 1 << 30  # after which the connection is replaced, well before its IDs run out
SETTINGS_FRAME = b"\x04"  # the type of a server's first frame, which is its fourth byte

# Seconds of silence after which the connection is pinged, gets no new requests, and is closed.
PING_AFTER = 1.0
SUSPECT_AFTER = 2.0
DEAD_AFTER = 4.0

_may_log = ContextVar("may_log", default=True)
for _name in "hpack.hpack", "hpack.table":
    logging.getLogger(_name).addFilter(lambda _: _may_log.get())


@contextmanager
def _unlogged() -> Iterator[None]:
    """Keep this client's headers, which contain secrets, out of hpack's debug log."""
    token = _may_log.set(False)
    try:
        yield
    finally:
        _may_log.reset(token)


@dataclass
class _Stream:
    id: int
    exchange: Exchange
    unsent: bytes


class _Framing(H2Connection):
    def _receive_goaway_frame(self, frame: Any) -> tuple[list[Any], list[events.Event]]:
        """Only report the frame. h2 would reject all later ones, although accepted streams continue."""
        event = events.ConnectionTerminated()
        event.last_stream_id = frame.last_stream_id
        return [], [event]


class Http2(Dialed):
    def __init__(self, scheme: str, authority: str, changed: Callable[[], None]) -> None:
        """changed is called when the server has accepted HTTP/2, and when the connection has ended."""
        self.established = False
        self.closed = False
        self.silence = 0.0  # seconds without a frame, as counted by the link
        self._origin = {":scheme": scheme, ":authority": authority}
        self._changed = changed
        self._h2 = _Framing(H2Configuration(client_side=True, validate_outbound_headers=False))
        self._first_bytes = b""
        self._draining = False  # the server has sent GOAWAY
        self._streams: dict[int, _Stream] = {}
        self._by_exchange: dict[Exchange, _Stream] = {}
        self._uploads: dict[int, _Stream] = {}

    @property
    def usable(self) -> bool:
        return (
            self.established
            and not self.closed
            and not self._draining
            and self.silence < SUSPECT_AFTER
            and len(self._streams) < self._h2.remote_settings.max_concurrent_streams
            and self._h2.highest_outbound_stream_id < STREAM_ID_MAX
        )

    def count_silence(self, seconds: float) -> None:
        ping_due = self.silence < PING_AFTER <= self.silence + seconds
        self.silence += seconds
        if self.silence >= DEAD_AFTER:
            self.close(Failure("stale", "the connection does not respond to pings"))
        elif ping_due and self.established and not self.closed:
            self._h2.ping(bytes(8))
            self._flush()

    def send(self, exchange: Exchange) -> None:
        stream = _Stream(self._h2.get_next_available_stream_id(), exchange, exchange.body or b"")
        self._streams[stream.id] = self._by_exchange[exchange] = stream
        exchange.connection, exchange.sent = self, True
        fields = self._origin | {":method": exchange.method, ":path": exchange.target} | exchange.fields
        if stream.unsent:
            fields["content-length"] = str(len(stream.unsent))
            self._uploads[stream.id] = stream
        with _unlogged():
            self._h2.send_headers(stream.id, list(fields.items()), end_stream=not stream.unsent)
        self._flush()

    def resume(self, exchange: Exchange, size: int) -> None:
        stream = self._by_exchange.get(exchange)
        if stream and not self.closed:
            self._h2.acknowledge_received_data(size, stream.id)
            self._flush()

    def detach(self, exchange: Exchange) -> None:
        stream = self._by_exchange.get(exchange)
        if stream and not self.closed:
            self._forget(stream)
            self._flush()

    def close(self, failure: Failure) -> None:
        if self.closed:
            return
        self.closed = True
        self.abort()
        for stream in self._streams.values():
            stream.exchange.fail(failure)
        self._changed()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self._h2.initiate_connection()
        self._h2.update_settings(
            {
                SettingCodes.ENABLE_PUSH: 0,
                SettingCodes.INITIAL_WINDOW_SIZE: STREAM_WINDOW,
                SettingCodes.MAX_HEADER_LIST_SIZE: HEADER_BYTES_MAX,
            }
        )
        self._h2.increment_flow_control_window(CONNECTION_WINDOW)
        self._flush()

    def connection_lost(self, error: Exception | None) -> None:
        self.close(failure_of(error, "stale"))

    def data_received(self, data: bytes) -> None:
        self.silence = 0
        self._first_bytes += data[: 4 - len(self._first_bytes)]
        if self._first_bytes[3:] not in (b"", SETTINGS_FRAME):  # h2 would wait for the rest of the frame
            self.close(Failure("broken", "the response is not HTTP/2"))
        if self.closed:
            return
        try:
            with _unlogged():
                received = self._h2.receive_data(data)
            for event in received:
                self._receive(event)
            self._flush()
        except (H2Error, ValueError) as e:
            self.close(Failure("stale", f"invalid HTTP/2 response: {e}"))

    def _receive(self, event: events.Event) -> None:
        stream = self._streams.get(getattr(event, "stream_id", 0))
        if isinstance(event, events.RemoteSettingsChanged) and not self.established:
            self.established = True
            self._changed()
        elif isinstance(event, events.ConnectionTerminated):
            self._draining = True
            for ignored in [each for each in self._streams.values() if each.id > (event.last_stream_id or 0)]:
                ignored.exchange.fail(Failure("stale", "the server is closing the connection"))
                self._forget(ignored)
        elif isinstance(event, events.DataReceived):
            self._receive_data(event, stream)
        elif isinstance(event, events.ResponseReceived) and stream:
            headers = {name.decode("latin-1"): value.decode("latin-1") for name, value in event.headers}
            stream.exchange.headers = headers
            stream.exchange.begin(int(headers[":status"]))
        elif isinstance(event, events.StreamEnded) and stream:
            stream.exchange.finish()
            self._forget(stream)
        elif isinstance(event, events.StreamReset) and stream:
            stream.exchange.fail(Failure("stale", f"the stream was reset (code {event.error_code})"))
            self._forget(stream)

    def _receive_data(self, event: events.DataReceived, stream: _Stream | None) -> None:
        """Return the data's size to the server's window, unless resume will once it has been read."""
        consumed = event.flow_controlled_length
        if stream:
            stream.exchange.feed(event.data)
            if stream.exchange.stream:
                consumed -= len(event.data)
        self._h2.acknowledge_received_data(consumed, event.stream_id)

    def _forget(self, stream: _Stream) -> None:
        del self._streams[stream.id], self._by_exchange[stream.exchange]
        self._uploads.pop(stream.id, None)
        with suppress(H2Error):  # both sides have ended the stream
            self._h2.reset_stream(stream.id, ErrorCodes.CANCEL)
        if stream.exchange.buffered:  # the connection's window also counts unread data
            self._h2.acknowledge_received_data(stream.exchange.buffered, stream.id)

    def _flush(self) -> None:
        """Send the pending frames, and as much of each request body as the windows allow."""
        if self.closed or self._transport.is_closing():
            return
        for stream in list(self._uploads.values()):
            while stream.unsent and (window := self._h2.local_flow_control_window(stream.id)) > 0:
                size = min(window, self._h2.max_outbound_frame_size)
                data, stream.unsent = stream.unsent[:size], stream.unsent[size:]
                self._h2.send_data(stream.id, data, end_stream=not stream.unsent)
            if not stream.unsent:
                del self._uploads[stream.id]
        self._transport.write(self._h2.data_to_send())
        if self._draining and not self._streams:
            self.close(ABORTED)
