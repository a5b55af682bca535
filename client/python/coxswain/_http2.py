"""An HTTP/2 connection (RFC 9113) for waits and event streams.

These need no response header but the status, so the connection disables HPACK's dynamic table and
decodes only the first field.
"""

import asyncio
import struct
from collections.abc import Callable
from dataclasses import dataclass
from typing import cast

from ._exchange import BUFFER_BYTES, Exchange, Failure, failure_of

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9
END_STREAM, ACK, END_HEADERS, PADDED, PRIORITY = 0x1, 0x1, 0x4, 0x8, 0x20
HEADER_TABLE_SIZE, ENABLE_PUSH, MAX_CONCURRENT_STREAMS, INITIAL_WINDOW_SIZE = 1, 2, 3, 4
CANCEL = 8
FRAME_BYTES_MAX = 16384
DEFAULT_WINDOW = 65535
CONNECTION_WINDOW = 1 << 30  # only the streams' windows limit the server
STREAM_ID_MAX = (1 << 31) - 1
PING_AFTER = 1.0  # of silence, to tell an idle connection from a dead one

# From RFC 7541, appendices A and B.
STATIC_STATUSES = {8: 200, 9: 204, 10: 206, 11: 304, 12: 400, 13: 404, 14: 500}
HUFFMAN_DIGITS = {f"{d:05b}": str(d) for d in range(3)} | {f"{22 + d:06b}": str(d) for d in range(3, 10)}


@dataclass
class _Stream:
    id: int
    exchange: Exchange
    unsent: bytes
    window: int  # for sending
    consumed: int = 0  # received bytes that have not been returned to the server's window


class Http2(asyncio.Protocol):
    def __init__(self, scheme: str, authority: str, changed: Callable[[], None]) -> None:
        """changed is called when the server has accepted HTTP/2, and when the connection has ended."""
        self.established = False
        self.closed = False
        self.silence = 0.0  # seconds without a frame, as counted by the link
        self._origin = _field(":scheme", scheme) + _field(":authority", authority)
        self._changed = changed
        self._transport: asyncio.Transport
        self._buffer = b""
        self._streams: dict[int, _Stream] = {}
        self._by_exchange: dict[Exchange, _Stream] = {}
        self._uploads: dict[int, _Stream] = {}
        self._next_id = 1
        self._draining = False
        self._streams_max = STREAM_ID_MAX
        self._window = DEFAULT_WINDOW
        self._stream_window = DEFAULT_WINDOW
        self._consumed = 0

    @property
    def usable(self) -> bool:
        return self.established and not self._draining and len(self._streams) < self._streams_max

    def count_silence(self, seconds: float) -> None:
        if self.established and self.silence < PING_AFTER <= self.silence + seconds:
            self._write(PING, 0, 0, bytes(8))
        self.silence += seconds

    def send(self, exchange: Exchange) -> None:
        stream = _Stream(self._next_id, exchange, exchange.body or b"", self._stream_window)
        self._next_id += 2
        self._draining = self._next_id > STREAM_ID_MAX
        self._streams[stream.id] = self._by_exchange[exchange] = stream
        exchange.connection, exchange.sent = self, True
        fields = {":method": exchange.method, ":path": exchange.target} | exchange.fields
        if stream.unsent:
            fields["content-length"] = str(len(stream.unsent))
        block = self._origin + b"".join([_field(name.lower(), value) for name, value in fields.items()])
        kind, flags = HEADERS, 0 if stream.unsent else END_STREAM
        while len(block) > FRAME_BYTES_MAX:
            self._write(kind, flags, stream.id, block[:FRAME_BYTES_MAX])
            kind, flags, block = CONTINUATION, 0, block[FRAME_BYTES_MAX:]
        self._write(kind, flags | END_HEADERS, stream.id, block)
        if stream.unsent:
            self._uploads[stream.id] = stream
            self._upload()

    def resume(self, exchange: Exchange, size: int) -> None:
        stream = self._by_exchange.get(exchange)
        if stream:
            self._consume(stream, size)

    def detach(self, exchange: Exchange) -> None:
        stream = self._by_exchange.get(exchange)
        if stream:
            self._write(RST_STREAM, 0, stream.id, CANCEL.to_bytes(4))
            self._forget(stream)

    def close(self, failure: Failure) -> None:
        if self.closed:
            return
        self.closed = self._draining = True
        self._transport.abort()
        for stream in self._streams.values():
            stream.exchange.fail(failure)
        self._changed()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._transport.write(PREFACE)
        settings = HEADER_TABLE_SIZE, 0, ENABLE_PUSH, 0, INITIAL_WINDOW_SIZE, BUFFER_BYTES
        self._write(SETTINGS, 0, 0, struct.pack(">HIHIHI", *settings))
        self._write(WINDOW_UPDATE, 0, 0, CONNECTION_WINDOW.to_bytes(4))

    def connection_lost(self, error: Exception | None) -> None:
        self.close(failure_of(error, "stale"))

    def data_received(self, data: bytes) -> None:
        self.silence = 0
        buffer, at = self._buffer + data, 0
        try:
            while len(buffer) - at >= 9 and not self.closed:
                word, flags, id = struct.unpack_from(">IBI", buffer, at)
                size, kind = word >> 8, word & 0xFF
                if size > FRAME_BYTES_MAX or not (self.established or kind == SETTINGS):
                    raise ValueError
                if len(buffer) - at < 9 + size:
                    break
                self._receive(kind, flags, id & STREAM_ID_MAX, buffer[at + 9 : at + 9 + size])
                at += 9 + size
        except (ValueError, LookupError, struct.error):
            self.close(Failure("broken", "invalid HTTP/2 response"))
        self._buffer = buffer[at:]

    def _receive(self, kind: int, flags: int, id: int, payload: bytes) -> None:
        stream = self._streams.get(id)
        if kind == DATA:
            self._consumed += len(payload)
            if self._consumed > CONNECTION_WINDOW // 2:
                self._write(WINDOW_UPDATE, 0, 0, self._consumed.to_bytes(4))
                self._consumed = 0
        if kind in (DATA, HEADERS) and stream:
            self._receive_response(stream, kind, flags, payload)
        elif kind == RST_STREAM and stream:
            stream.exchange.fail(Failure("stale", f"the stream was reset (code {int.from_bytes(payload)})"))
            self._forget(stream)
        elif kind == WINDOW_UPDATE:
            if id == 0:
                self._window += int.from_bytes(payload)
            elif stream:
                stream.window += int.from_bytes(payload)
            self._upload()
        elif kind == SETTINGS and not flags & ACK:
            self._receive_settings(payload)
        elif kind == PING and not flags & ACK:
            self._write(PING, ACK, 0, payload)
        elif kind == GOAWAY:
            self._draining = True
            last = int.from_bytes(payload[:4])
            for ignored in [s for s in self._streams.values() if s.id > last]:
                ignored.exchange.fail(Failure("stale", "the server is closing the connection"))
                self._forget(ignored)

    def _receive_response(self, stream: _Stream, kind: int, flags: int, payload: bytes) -> None:
        exchange = stream.exchange
        content = payload[1 : len(payload) - payload[0]] if flags & PADDED else payload
        if kind == HEADERS and not exchange.status:
            status = status_of(content[5:] if flags & PRIORITY else content)
            if status >= 200:
                exchange.begin(status)
        elif kind == DATA:
            exchange.feed(content)
            self._consume(stream, len(payload) - (len(content) if exchange.stream else 0))
        if flags & END_STREAM:
            if not exchange.status:
                raise ValueError
            exchange.finish()
            if stream.unsent:
                self._write(RST_STREAM, 0, stream.id, CANCEL.to_bytes(4))
            self._forget(stream)

    def _receive_settings(self, payload: bytes) -> None:
        for name, value in struct.iter_unpack(">HI", payload):
            if name == MAX_CONCURRENT_STREAMS:
                self._streams_max = value
            elif name == INITIAL_WINDOW_SIZE:
                for stream in self._streams.values():
                    stream.window += value - self._stream_window
                self._stream_window = value
        self._write(SETTINGS, ACK, 0, b"")
        self._upload()
        if not self.established:
            self.established = True
            self._changed()

    def _consume(self, stream: _Stream, size: int) -> None:
        stream.consumed += size
        if stream.consumed >= BUFFER_BYTES // 2:
            self._write(WINDOW_UPDATE, 0, stream.id, stream.consumed.to_bytes(4))
            stream.consumed = 0

    def _upload(self) -> None:
        for stream in list(self._uploads.values()):
            while stream.unsent and self._window > 0 and stream.window > 0:
                size = min(len(stream.unsent), self._window, stream.window, FRAME_BYTES_MAX)
                data, stream.unsent = stream.unsent[:size], stream.unsent[size:]
                self._window -= size
                stream.window -= size
                self._write(DATA, 0 if stream.unsent else END_STREAM, stream.id, data)
            if not stream.unsent:
                del self._uploads[stream.id]

    def _forget(self, stream: _Stream) -> None:
        del self._streams[stream.id], self._by_exchange[stream.exchange]
        self._uploads.pop(stream.id, None)
        if self._draining and not self._streams:
            self.close(Failure("stale", "the server closed the connection"))

    def _write(self, kind: int, flags: int, id: int, payload: bytes) -> None:
        if not self._transport.is_closing():
            self._transport.write(struct.pack(">IBI", len(payload) << 8 | kind, flags, id) + payload)


def _field(name: str, value: str) -> bytes:
    """Encode a header field as a literal that is never indexed."""
    return b"\x10" + _string(name.encode()) + _string(value.encode())


def _string(text: bytes) -> bytes:
    if len(text) < 0x7F:
        return bytes([len(text)]) + text
    prefix, rest = [0x7F], len(text) - 0x7F
    while rest >= 0x80:
        prefix.append(rest & 0x7F | 0x80)
        rest >>= 7
    return bytes([*prefix, rest]) + text


def status_of(block: bytes) -> int:
    """Decode the first field of a response's header block, which is its status."""
    block = block.lstrip(b"\x20")  # sets the size of the dynamic table to zero
    if block[0] & 0x80:
        return STATIC_STATUSES[block[0] & 0x7F]
    at = 1 if block[0] & 0x0F else 2 + (block[1] & 0x7F)  # after an indexed or a literal name
    value = block[at + 1 : at + 1 + (block[at] & 0x7F)]
    if not block[at] & 0x80:
        return int(value)
    bits, digits = "".join(f"{byte:08b}" for byte in value), ""
    for _ in range(3):
        size = 5 if bits[:5] in HUFFMAN_DIGITS else 6
        digits += HUFFMAN_DIGITS[bits[:size]]
        bits = bits[size:]
    return int(digits)
