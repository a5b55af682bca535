"""A TCP relay that lets a test act between any two messages of a client."""

import asyncio
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress

Gate = Callable[[bytes], Awaitable[bool]]
"""Gets each message in either direction, and returns whether to deliver it or to break the connection."""


@asynccontextmanager
async def listening(
    serve: Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]],
    ip: str = "127.0.0.1",
    port: int = 0,
    tls: ssl.SSLContext | None = None,
) -> AsyncIterator[str]:
    """Call serve for each connection, and yield the address. No connection outlives the block."""
    tasks: set[asyncio.Future[None]] = set()
    server = await asyncio.start_server(
        lambda reader, writer: tasks.add(asyncio.ensure_future(serve(reader, writer))), ip, port, ssl=tls
    )
    try:
        host = f"[{ip}]" if ":" in ip else ip
        yield f"{host}:{server.sockets[0].getsockname()[1]}"
    finally:
        # asyncio leaks a socket that it is still accepting when the server closes.
        server.get_loop().remove_reader(server.sockets[0])
        for _ in range(3):  # an accepted socket reaches its handler within this many iterations
            await asyncio.sleep(0)
        server.close()
        server.abort_clients()  # including those in a TLS handshake, which no handler has seen
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await server.wait_closed()


@asynccontextmanager
async def relay(
    target: str, gate: Gate, ip: str = "127.0.0.1", port: int = 0, tls: ssl.SSLContext | None = None
) -> AsyncIterator[str]:
    async def copy(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
        with suppress(ConnectionError):
            while (data := await source.read(1 << 20)) and await gate(data) and not sink.is_closing():
                sink.write(data)
        sink.close()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        from_server, to_server = await asyncio.open_connection(*target.split(":"))
        writers.append(to_server)
        await asyncio.gather(copy(reader, to_server), copy(from_server, writer))

    writers: list[asyncio.StreamWriter] = []
    try:
        async with listening(serve, ip, port, tls) as address:
            yield address
    finally:
        for writer in writers:
            writer.transport.abort()
        await asyncio.sleep(0)
