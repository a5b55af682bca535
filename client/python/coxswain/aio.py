"""The asyncio client. coxswain.Client runs it in a background thread."""

import json
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, aclosing, asynccontextmanager
from typing import Any, Literal, Self, TypeVar, Unpack

from . import op
from ._contender import Contender
from ._errors import Error, NoNode
from ._holds import Hold, Item, holding, transact
from ._registration import Registration
from ._session import Sessions
from ._settings import Options, Settings
from ._transport import Request, Transport, log, node_resource, resource
from ._values import (
    Config,
    Data,
    Event,
    Instance,
    Json,
    Leader,
    Node,
    Outcome,
    Result,
    Stat,
    event_of,
    instances_of,
    leader_of,
    node_of,
    stat_of,
    to_bytes,
)

__all__ = ["Client", "Hold", "Item", "Registration"]

T = TypeVar("T")
Library = Literal["kazoo", "curator", "curator-rw", "curator-latch"]


class Client:
    """A connection to a cluster, for use in one event loop.

    servers lists the servers' HTTP addresses. It defaults to COXSWAIN_HTTP_SERVERS, then to
    COXSWAIN_SERVERS, then to this machine. Port 7181, or none, stands for the HTTP port 7184.
    """

    def __init__(self, servers: str | Sequence[str] | None = None, **options: Unpack[Options]) -> None:
        self._transport = Transport(Settings(servers, options))
        self._sessions = Sessions(self._transport)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """End the session, which releases everything that it holds. Waiting calls raise Closed."""
        try:
            await self._sessions.close()
        finally:
            await self._transport.close()

    # Nodes

    async def get(self, path: str, *, stale: bool = False) -> Node:
        """Read a node. A stale read needs no quorum; any other is linearizable."""
        return node_of(await self._read(node_resource("nodes", path), level="stale" if stale else None))

    async def exists(self, path: str) -> Stat | None:
        try:
            return (await self.get(path)).stat
        except NoNode:
            return None

    async def children(self, path: str) -> list[str]:
        """List the names of a node's children in order. Unlike tree, a long list is not a snapshot."""
        pages = await self._pages(node_resource("children", path), names=True)
        return [name for page in pages for name in page.get("names", ())]

    async def tree(self, path: str) -> list[Node]:
        """Read a consistent snapshot of a subtree's readable nodes."""
        return list((await self._tree(path)).nodes)

    async def put(self, path: str, data: Data, *, version: int | None = None, parents: bool = False) -> Stat:
        """Create a node or replace its data. With a version, the node must exist and have it."""
        query = {"version": version, "parents": parents}
        written = await self._transport.write(
            Request("PUT", node_resource("nodes", path), query, to_bytes(data))
        )
        return stat_of(written.body["stat"])

    async def create(
        self,
        path: str,
        data: Data = b"",
        *,
        parents: bool = False,
        sequential: bool = False,
        ephemeral: bool = False,
        ttl: float | None = None,
    ) -> str:
        """Create a node and return its path. See op.create."""
        one = op.create(path, data, parents=parents, sequential=sequential, ephemeral=ephemeral, ttl=ttl)
        return (await self._apply(one)).path

    async def delete(self, path: str, *, version: int | None = None, recursive: bool = False) -> None:
        await self._apply(op.delete(path, version=version, recursive=recursive))

    async def incr(self, path: str, by: int = 1) -> int:
        """Add to a counter, creating it if necessary, and return the sum."""
        return (await self._apply(op.incr(path, by))).sum or 0

    async def transaction(
        self, *then: op.Op, when: Sequence[op.Op] = (), otherwise: Sequence[op.Op] = ()
    ) -> Outcome:
        """Atomically apply then if all checks in when hold, and otherwise if they do not."""
        return await transact(
            self._sessions, "/v1/transactions", {"if": when, "then": then, "else": otherwise}
        )

    async def watch(
        self, path: str, *, recursive: bool = False, since: int | None = None
    ) -> AsyncGenerator[Event, None]:
        """Yield a Snapshot of a node or subtree, which need not exist, and then every change once.

        With since, it starts with the changes after that zxid instead. It resumes on any server. If the
        cluster no longer has the changes, another Snapshot follows.
        """
        url = node_resource("watch", path)
        position = None if since is None else hex(since)
        while True:
            if position is None:
                snapshot = await self._snapshot(path, recursive)
                yield snapshot
                position = hex(snapshot.zxid)
            while position:
                query = {"recursive": recursive, "data": True, "since": position}
                changes: list[Json] = []  # of one transaction; only its end has an ID to resume from
                async with aclosing(
                    self._transport.events(Request("GET", url, query, persistent=True))
                ) as events:
                    async for id, body in events:
                        if body and body["type"] == "Gap":
                            position = None
                            break
                        changes += [body] if body else []
                        if id:
                            for change in changes:
                                yield event_of(change)
                            position, changes = id, []

    # Locks and elections

    def lock(
        self,
        name: str,
        *,
        timeout: float | None = None,
        shared: bool = False,
        label: Data = b"",
        compatible: Library | None = None,
    ) -> AbstractAsyncContextManager[Hold]:
        """Hold a lock during an async with block, as a reader if shared is set.

        Locks are granted in request order and are not reentrant. WaitTimeout is raised after timeout
        seconds. If the hold is lost, the block is cancelled and HoldLost is raised. compatible names
        a ZooKeeper library whose clients use the same lock.
        """
        return holding(self._lock(name, timeout, shared, label, compatible), Hold)

    def semaphore(
        self, name: str, permits: int | None = None, *, take: int = 1, timeout: float | None = None
    ) -> AbstractAsyncContextManager[Hold]:
        """Like lock, for take of a semaphore's permits. The first user stores their number."""
        return holding(self._semaphore(name, permits, take, timeout), Hold)

    def campaign(
        self, name: str, value: Data = b"", *, timeout: float | None = None, compatible: Library | None = None
    ) -> AbstractAsyncContextManager[Hold]:
        """Like lock, for one term of an election. Observers see value."""
        return holding(self._campaign(name, value, timeout, compatible), Hold)

    async def lead(self, name: str, work: Callable[[Hold], Awaitable[T]], value: Data = b"") -> T:
        """Run work as the leader and return its result. After a loss, cancel it and campaign again."""
        while True:
            hold = None
            try:
                async with self.campaign(name, value) as hold:
                    return await work(hold)
            except Error as e:
                if not (hold and hold._explains(e)):
                    raise
                log.warning("campaigning again: %s", e)

    async def leader(self, name: str) -> Leader | None:
        return leader_of(await self._read(resource("elections", name)))

    async def watch_leader(self, name: str) -> AsyncGenerator[Leader | None, None]:
        """Yield the current leader, and each new one. None means that nobody leads."""
        async with aclosing(self._follow(resource("elections", name), leader_of)) as leaders:
            async for leader in leaders:
                yield leader

    # Queues

    async def enqueue(self, queue: str, data: Data, *, priority: int | None = None) -> str:
        """Add an item and return its path. See op.enqueue."""
        return (await self._apply(op.enqueue(queue, data, priority=priority))).path

    async def queue_length(self, queue: str) -> int:
        """Count a queue's items, including claimed ones."""
        return int((await self._read(resource("queues", queue, nested=False)))["length"])

    def take(self, queue: str, *, timeout: float | None = None) -> AbstractAsyncContextManager[Item]:
        """Like lock, for a queue's next item. It returns to the queue unless the block calls ack."""
        return holding(self._take(queue, timeout), Item)

    async def consume(self, queue: str, handle: Callable[[Item], Awaitable[object]]) -> None:
        """Handle items one at a time, forever, acknowledging each unless handle has.

        If an item is lost, handle is cancelled and the next one is taken. If handle raises, the item
        returns to the queue and the exception propagates.
        """
        while True:
            item = None
            try:
                async with self.take(queue) as item:
                    await handle(item)
                    if not item.acknowledged:
                        await item.ack()
            except Error as e:
                if not (item and item._explains(e)):
                    raise
                log.warning("skipping an item: %s", e)

    # Services and configuration

    @asynccontextmanager
    async def register(
        self,
        service: str,
        address: str,
        *,
        id: str | None = None,
        tags: Sequence[str] = (),
        metadata: Mapping[str, str] | None = None,
    ) -> AsyncIterator[Registration]:
        """Keep an instance at HOST:PORT registered during an async with block, across sessions.

        Without an id the address is the ID, and replaces an earlier process's instance.
        """
        registration = self._registration(service, address, id, tags, metadata)
        try:
            await registration._start()
            yield registration
        finally:
            await registration._stop()

    async def instances(
        self, service: str, *, passing: bool = True, tag: str | None = None
    ) -> list[Instance]:
        """List a service's healthy instances, or all of them if passing is false."""
        return instances_of(
            await self._read(resource("services", service, nested=False), passing=passing, tag=tag)
        )

    async def watch_instances(
        self, service: str, *, passing: bool = True, tag: str | None = None
    ) -> AsyncGenerator[list[Instance], None]:
        """Yield what instances returns, now and after it changes. Rapid changes may be merged."""
        url = resource("services", service, nested=False)
        async with aclosing(self._follow(url, instances_of, passing=passing, tag=tag)) as lists:
            async for instances in lists:
                yield instances

    async def get_config(self, name: str) -> Config:
        read = await self._transport.call(Request("GET", resource("config", name)))
        return Config(
            read.body, int(read.headers["Coxswain-Version"]), int(read.headers["ETag"].strip('"'), 16)
        )

    async def set_config(
        self, name: str, value: Any, *, if_zxid: int | None = None, comment: str = ""
    ) -> Config:
        """Store a JSON value as a new version. With if_zxid, raise Conflict unless that one is current."""
        body = json.dumps(value, allow_nan=False).encode()
        headers = {} if if_zxid is None else {"If-Match": f'"{if_zxid:#x}"'}
        request = Request("PUT", resource("config", name), {"comment": comment or None}, body, headers)
        written = (await self._transport.write(request)).body
        return Config(value, written["version"], int(written["zxid"], 16))

    async def watch_config(self, name: str) -> AsyncGenerator[Config, None]:
        """Yield the current value and each new one. While it is absent or invalid, log that and wait."""

        def parse(body: Json) -> Config | None:
            if "error" in body:
                log.warning("configuration %s: %s", name, body["error"])
                return None
            return Config(body["value"], body["version"], int(body["zxid"], 16))

        async with aclosing(self._follow(resource("config", name), parse)) as versions:
            async for version in versions:
                if version:
                    yield version

    # Shared with the blocking client, which has its own with blocks.

    def _lock(
        self, name: str, timeout: float | None, shared: bool, label: Data, compatible: Library | None
    ) -> Contender:
        query = {"shared": shared, "compatible": compatible}
        return Contender(self._sessions, resource("locks", name), timeout, query, to_bytes(label))

    def _semaphore(self, name: str, permits: int | None, take: int, timeout: float | None) -> Contender:
        return Contender(
            self._sessions, resource("semaphores", name), timeout, {"permits": permits, "take": take}
        )

    def _campaign(
        self, name: str, value: Data, timeout: float | None, compatible: Library | None
    ) -> Contender:
        query = {"compatible": compatible}
        return Contender(self._sessions, resource("elections", name), timeout, query, to_bytes(value))

    def _take(self, queue: str, timeout: float | None) -> Contender:
        return Contender(self._sessions, resource("queues", queue, nested=False), timeout, takes_item=True)

    def _registration(
        self,
        service: str,
        address: str,
        id: str | None,
        tags: Sequence[str],
        metadata: Mapping[str, str] | None,
    ) -> Registration:
        if isinstance(tags, str):
            raise TypeError("tags must be a sequence of strings, not a string")
        instance = resource("services", id or address, nested=False).rpartition("/")[2]
        record = {"address": address, "tags": list(tags), "metadata": dict(metadata or {})}
        path = f"{resource('services', service, nested=False)}/{instance}"
        return Registration(self._sessions, path, record, replace=id is None)

    async def _apply(self, one: op.Op) -> Result:
        return (await self.transaction(one)).results[0]

    async def _read(self, url: str, persistent: bool = False, **query: Any) -> Json:
        return (await self._transport.call(Request("GET", url, query, persistent=persistent))).body

    async def _pages(self, url: str, persistent: bool = False, **query: Any) -> list[Json]:
        pages = [await self._read(url, persistent, **query)]
        while "next" in pages[-1]:
            pages.append(await self._read(url, persistent, after=pages[-1]["next"], **query))
        return pages

    async def _tree(self, path: str, persistent: bool = False) -> Event:
        pages = await self._pages(node_resource("tree", path), persistent, data=True)
        nodes = tuple(node_of(node) for page in pages for node in page["nodes"])
        return Event("Snapshot", path, int(pages[0]["zxid"], 16), nodes)

    async def _snapshot(self, path: str, recursive: bool) -> Event:
        while True:
            try:
                read = await self._transport.call(
                    Request("GET", node_resource("nodes", path), persistent=True)
                )
            except NoNode as e:
                return Event("Snapshot", path, e.zxid)
            if not recursive:
                return Event("Snapshot", path, int(read.headers["Coxswain-Zxid"], 16), (node_of(read.body),))
            try:
                return await self._tree(path, persistent=True)
            except Error as e:
                if e.code not in ("NoNode", "Compacted"):
                    raise

    async def _follow(self, url: str, parse: Callable[[Json], T], **query: Any) -> AsyncGenerator[T, None]:
        """Yield each different state of a stream whose events are complete, as is the first after a retry."""
        last: list[T] = []
        while True:
            request = Request("GET", url, query | {"follow": True}, persistent=True)
            async with aclosing(self._transport.events(request)) as events:
                async for _, body in events:
                    if body and (state := [parse(body)]) != last:
                        last = state
                        yield state[0]
