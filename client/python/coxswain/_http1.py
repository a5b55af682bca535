"""An HTTP/1.1 connection. General-purpose clients spend more CPU time on a write than the cluster."""

from typing import Literal

from ._dialer import Dialed
from ._exchange import BUFFER_BYTES, HEADER_BYTES_MAX, Exchange, Failure, failure_of


class Http1(Dialed):
    def __init__(self, authority: str) -> None:
        self.usable = True
        self.idle_since = 0.0  # set by its pool
        self._authority = authority
        self._exchange: Exchange | None = None
        self._requests = 0
        self._buffer = b""
        self._expect: Literal["head", "body", "size", "chunk", "chunk end", "trailer", "rest"] = "head"
        self._remaining = 0  # of the body or chunk

    def send(self, exchange: Exchange) -> None:
        self._exchange = exchange
        self._requests += 1
        exchange.connection = self
        exchange.note_sent()
        fields = "".join([f"{name}: {value}\r\n" for name, value in exchange.fields.items()])
        body = exchange.body or b""
        if exchange.method != "GET":
            fields += f"content-length: {len(body)}\r\n"
        head = f"{exchange.method} {exchange.target} HTTP/1.1\r\nhost: {self._authority}\r\n{fields}\r\n"
        self._transport.write(head.encode() + body)

    def resume(self, exchange: Exchange, size: int) -> None:
        self._transport.resume_reading()

    def detach(self, exchange: Exchange) -> None:
        if self._exchange is exchange or exchange.stream:  # a stream may have paused reading
            self.close()

    def close(self) -> None:
        self.usable = False
        self._exchange = None
        self.abort()

    def eof_received(self) -> None:
        self.usable = False

    def connection_lost(self, error: Exception | None) -> None:
        self.usable = False
        if self._exchange is None:
            return
        if self._expect == "rest" and error is None:
            self._exchange.finish()
        else:
            self._exchange.fail(failure_of(error, "stale" if self._requests > 1 else "broken"))

    def data_received(self, data: bytes) -> None:
        exchange = self._exchange
        self._buffer += data
        try:
            while self._buffer and self._exchange and self._parse(self._exchange):
                pass
        except ValueError:
            if exchange:
                exchange.fail(Failure("broken", f"invalid HTTP response {data[:40]!r}"))
            self.close()
        if self._exchange is None and self._buffer:  # nobody requested this
            self.close()
        elif self._exchange and self._exchange.buffered > BUFFER_BYTES:
            self._transport.pause_reading()

    def _parse(self, exchange: Exchange) -> bool:
        """Consume one element of the response, and report whether the buffer contained it."""
        if self._expect in ("body", "chunk", "rest"):
            self._parse_data(exchange)
            return True
        line, found, rest = self._buffer.partition(b"\r\n\r\n" if self._expect == "head" else b"\r\n")
        if not found:
            if len(line) > HEADER_BYTES_MAX or (self._expect == "head" and line[:5] != b"HTTP/"[: len(line)]):
                raise ValueError
            return False
        self._buffer = rest
        if self._expect == "head":
            self._parse_head(exchange, line.decode("latin-1"))
        elif self._expect == "size":
            self._remaining = _length(line.partition(b";")[0].decode(), 16)
            self._expect = "chunk" if self._remaining else "trailer"
        elif self._expect == "chunk end":
            if line:
                raise ValueError
            self._expect = "size"
        elif not line:
            self._finish(exchange)
        return True

    def _parse_head(self, exchange: Exchange, head: str) -> None:
        first, *lines = head.split("\r\n")
        status = int(first[9:12])
        if not first.startswith("HTTP/1."):
            raise ValueError
        if status < 200:
            return
        headers = exchange.headers
        for line in lines:
            name, _, value = line.partition(":")
            headers[name.lower()] = value.strip()
        if first[7] == "0" or "close" in headers.get("connection", "").lower():
            self.usable = False
        exchange.begin(status)
        if status in (204, 304):
            self._finish(exchange)
        elif "transfer-encoding" in headers:
            self._expect = "size"
        elif "content-length" in headers:
            self._expect, self._remaining = "body", _length(headers["content-length"], 10)
            if not self._remaining:
                self._finish(exchange)
        else:
            self._expect = "rest"

    def _parse_data(self, exchange: Exchange) -> None:
        size = len(self._buffer) if self._expect == "rest" else min(len(self._buffer), self._remaining)
        exchange.feed(self._buffer[:size])
        self._buffer = self._buffer[size:]
        self._remaining -= size
        if self._remaining == 0 and self._expect == "body":
            self._finish(exchange)
        elif self._remaining == 0 and self._expect == "chunk":
            self._expect = "chunk end"

    def _finish(self, exchange: Exchange) -> None:
        self._exchange, self._expect = None, "head"
        if self._transport.get_write_buffer_size():  # the server did not wait for the whole request
            self.usable = False
        exchange.finish()


def _length(text: str, base: int) -> int:
    length = int(text, base)
    if length < 0:
        raise ValueError
    return length
