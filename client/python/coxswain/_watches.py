"""Watches: event streams that resume on any server, and the iterator that delivers them."""

import asyncio
import posixpath
from collections import Counter
from collections.abc import AsyncGenerator, Callable, Iterator
from contextlib import aclosing, contextmanager, suppress
from copy import deepcopy
from types import TracebackType
from typing import Any, Self

from ._errors import Closed, Error, NoAuth, NoNode, WaitTimeout
from ._state import log
from ._transport import Request, Transport, node_resource
from ._values import Event, Json, event_of, node_of

RELOAD_PAUSE = 5.0  # after a rejection, which lasts until a secret or permission changes
RESERVED_ROOT = "/coxswain"  # the service's own subtree, which ordinary users may not read


class Watch[T](AsyncGenerator[T]):
    """An endless iterator. Cancelling a wait for its next value loses nothing, and an error repeats."""

    def __init__(self, transport: Transport, source: AsyncGenerator[T]) -> None:
        self._transport, self._source = transport, source
        self._next: asyncio.Task[T] | None = None  # outlives a cancelled wait
        self._waiting = False
        self._closed = False

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def __anext__(self) -> T:
        return await self.next_within(None)

    async def next_within(self, seconds: float | None) -> T:
        """Return the next value, or raise WaitTimeout after seconds."""
        with self._taking():
            return await self._peek(seconds)

    async def aclose(self) -> None:
        self._closed = True
        if self._transport.inherited:
            return
        if self._next:
            self._next.cancel()
            await asyncio.wait([self._next])
        await self._source.aclose()

    async def asend(self, value: None, /) -> T:
        return await self.next_within(None)

    async def athrow(self, error: Any, value: object = None, traceback: TracebackType | None = None, /) -> T:
        await self.aclose()
        raise error

    def __del__(self) -> None:
        if self._next and not self._transport.inherited:
            with suppress(RuntimeError):  # the loop is closed
                self._next.get_loop().call_soon_threadsafe(self._next.cancel)

    @contextmanager
    def _taking(self) -> Iterator[None]:
        """Move on to the next value only if the block has delivered this one."""
        self._transport.check_owned()
        if self._waiting:
            raise RuntimeError("another task or thread is already waiting for this watch")
        self._waiting = True
        try:
            yield
            self._next = None
        finally:
            self._waiting = False

    async def _peek(self, seconds: float | None) -> T:
        if self._closed:
            raise StopAsyncIteration
        if self._next is None:
            self._next = self._transport.spawn(_pull(self._source))
            self._next.add_done_callback(_silence)
        task = self._next
        await asyncio.wait([task], timeout=seconds)
        if not task.done():
            raise WaitTimeout(f"nothing changed within {seconds} s")
        if task.cancelled():
            raise StopAsyncIteration if self._closed else Closed("the client is closed")
        return task.result()


async def _pull[T](source: AsyncGenerator[T]) -> T:
    return await anext(source)


def _silence(task: asyncio.Task[Any]) -> None:
    """Keep asyncio from logging the error of a watch that nobody reads any more."""
    if not task.cancelled():
        task.exception()


async def pages(transport: Transport, url: str, persistent: bool = False, **query: Any) -> list[Json]:
    found: list[Json] = []
    while not found or "next" in found[-1]:
        after = {"after": found[-1]["next"]} if found else {}
        found.append((await transport.call(Request("GET", url, query | after, persistent=persistent))).body)
    return found


async def tree(transport: Transport, path: str, persistent: bool = False) -> Event:
    found = await pages(transport, node_resource("tree", path), persistent, data=True)
    nodes = tuple(node_of(node) for page in found for node in page["nodes"])
    return _snapshot_event(path, int(found[0]["zxid"], 16), *nodes)


def _snapshot_event(path: str, zxid: int, *nodes: Any) -> Event:
    return Event("Snapshot", path, zxid, nodes, position=zxid)


async def readable_tree(transport: Transport, path: str) -> Event:
    """Like tree, but raise NoAuth if a node is unreadable."""
    snapshot = await tree(transport, path)
    if not snapshot.nodes or snapshot.nodes[0].path != path:  # a listing omits an unreadable root too
        await transport.call(Request("GET", node_resource("nodes", path)))
    await _check_readable(transport, snapshot, persistent=False)
    return snapshot


async def _check_readable(transport: Transport, snapshot: Event, persistent: bool) -> None:
    """Raise NoAuth if a node has more children than the listing, which omits unreadable ones, shows."""
    listed = Counter(posixpath.dirname(node.path) for node in snapshot.nodes if node.path != "/")
    for node in snapshot.nodes:
        missing = node.stat.num_children - listed[node.path]
        if node.path == "/" and missing == 1 and await _omits_reserved(transport, snapshot, persistent):
            continue
        if missing > 0:
            error = NoAuth(f"{node.path} has unreadable children; skip_unreadable=True omits them")
            error.code, error.path = "NoAuth", node.path
            raise error


async def _omits_reserved(transport: Transport, snapshot: Event, persistent: bool) -> bool:
    if any(node.path == RESERVED_ROOT for node in snapshot.nodes):
        return False
    found = await pages(transport, node_resource("children", "/"), persistent, names=True)
    return any(posixpath.basename(RESERVED_ROOT) in page.get("names", ()) for page in found)


async def _snapshot(transport: Transport, path: str, recursive: bool) -> Event:
    while True:
        try:
            read = await transport.call(Request("GET", node_resource("nodes", path), persistent=True))
        except NoNode as e:
            return _snapshot_event(path, e.zxid)
        if not recursive:
            return _snapshot_event(path, int(read.headers["coxswain-zxid"], 16), node_of(read.body))
        try:
            return await tree(transport, path, persistent=True)
        except Error as e:
            if e.code not in ("NoNode", "Compacted"):
                raise


async def changes(
    transport: Transport,
    path: str,
    recursive: bool = False,
    since: int | None = None,
    skip_unreadable: bool = False,
) -> AsyncGenerator[Event]:
    """Yield the events of Client.watch."""
    if isinstance(since, (str, bytes)):
        raise TypeError("since must be an event's position, which is an int; convert saved text with int()")
    url, position = node_resource("watch", path), since
    while True:
        if position is None:
            snapshot = await _snapshot(transport, path, recursive)
            if recursive and not skip_unreadable:
                await _check_readable(transport, snapshot, persistent=True)
            yield snapshot
            position = snapshot.zxid
        query = {"recursive": recursive, "data": True, "since": hex(position)}
        if skip_unreadable:
            query["skip_unreadable"] = True
        pending: list[Json] = []  # of one transaction; only its end has an ID to resume from
        async with aclosing(transport.events(Request("GET", url, query, persistent=True))) as events:
            async for id, body in events:
                if body and body["type"] == "Gap":
                    position = None
                    break
                if body:
                    pending.append(body)
                if id:
                    end = int(id, 16)
                    for change in pending:
                        yield event_of(change, end if change is pending[-1] else position)
                    position, pending = end, []


async def follow[T](
    transport: Transport, url: str, parse: Callable[[Json], T], query: dict[str, Any], recovers: bool = True
) -> AsyncGenerator[T]:
    """Yield each different state of a stream whose events are complete, as is the first after a retry.

    If recovers is set, only a rejection before the first state is raised.
    """
    last: list[T] = []
    rejected = False
    while True:
        request = Request("GET", url, query | {"follow": True}, persistent=True)
        try:
            async with aclosing(transport.events(request)) as events:
                async for _, body in events:
                    if not body:
                        continue
                    rejected, state = False, parse(body)
                    if [state] != last:
                        last = [deepcopy(state)]  # the caller may modify state
                        yield state
        except Error as e:
            if not (recovers and last) or isinstance(e, Closed):
                raise
            if not rejected:
                log.warning("cannot follow %s, and will keep trying: %s", url, e)
            rejected = True
            await asyncio.sleep(RELOAD_PAUSE)
