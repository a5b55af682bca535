"""A copy of a subtree in memory."""

import asyncio
import posixpath
from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import Self

from ._errors import Closed
from ._transport import Transport
from ._values import Event, Node
from ._watches import RELOAD_PAUSE, changes


class Cache:
    """A subtree that a watch keeps current. It lags behind the cluster, by any time in an outage.

    Transactions appear whole and in order. Reads never block, and are safe in any thread. If the
    server rejects the watch or a node is unreadable, they raise that error until the cache has loaded again.
    """

    def __init__(self, transport: Transport, skip_unreadable: bool = False) -> None:
        self.zxid = 0
        """The cache contains every change up to this transaction."""
        self._transport, self._skip_unreadable = transport, skip_unreadable
        self._nodes: dict[str, Node | None] = {}  # None while a deletion is being applied
        self._children: dict[str, set[str]] = {}
        self._error: Exception | None = None
        self._follower: asyncio.Task[None] | None = None

    def get(self, path: str) -> Node | None:
        """Return a node as of its last write, or None. Later changes to its children leave its stat alone."""
        self._check()
        return self._nodes.get(path)

    def children(self, path: str) -> list[str]:
        """List the names of a node's children in order."""
        self._check()
        return sorted(self._children.get(path, ()))

    def nodes(self) -> dict[str, Node]:
        """Return all nodes by path, as of one transaction."""
        self._check()
        return {path: node for path, node in self._nodes.copy().items() if node}

    async def close(self) -> None:
        self._error = Closed("the cache is closed")
        if self._follower and not self._transport.inherited:
            self._follower.cancel()
            await asyncio.wait([self._follower])

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _start(self, path: str) -> Self:
        events = changes(self._transport, path, recursive=True, skip_unreadable=self._skip_unreadable)
        self._apply([await anext(events)])
        self._follower = self._transport.spawn(self._keep_current(path, events))
        return self

    def _check(self) -> None:
        self._transport.check_owned()
        if self._transport.closed:
            raise Closed("the client is closed")
        if self._error:
            raise self._error.with_traceback(None)

    async def _keep_current(self, path: str, events: AsyncGenerator[Event]) -> None:
        try:
            while True:
                try:
                    await self._follow(events)
                except Exception as e:
                    self._error = e
                await asyncio.sleep(RELOAD_PAUSE)
                events = changes(self._transport, path, recursive=True, skip_unreadable=self._skip_unreadable)
        finally:
            self._error = Closed("the cache is closed")

    async def _follow(self, events: AsyncGenerator[Event]) -> None:
        transaction: list[Event] = []
        async with aclosing(events):
            async for event in events:
                transaction.append(event)
                if event.position >= event.zxid:  # only a transaction's last event advances it
                    self._apply(transaction)
                    self._error = None
                    transaction = []

    def _apply(self, transaction: list[Event]) -> None:
        """Change each container in a single call, which other threads cannot see half done."""
        changed: dict[str, Node | None] = {}
        for event in transaction:
            if event.type == "Snapshot":
                changed = dict.fromkeys(self._nodes)
            elif event.type == "Deleted":
                changed[event.path] = None
            changed.update({node.path: node for node in event.nodes})
        self._nodes.update(changed)
        by_parent: dict[str, set[str]] = {}  # the names that appear or disappear
        for path, node in changed.items():
            parent, name = posixpath.split(path)
            if name and (name in self._children.get(parent, ())) != (node is not None):
                by_parent.setdefault(parent, set()).add(name)
            if node is None:
                del self._nodes[path]
        for parent, names in by_parent.items():
            self._children.setdefault(parent, set()).symmetric_difference_update(names)
            if not self._children[parent]:
                del self._children[parent]
        self.zxid = transaction[-1].position
