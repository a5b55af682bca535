"""Deletes subtrees that are too large for one transaction."""

import posixpath
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass

from . import op
from ._errors import Error, NoNode
from ._transport import Request, Transport, node_resource

PAGE_SIZE = 500  # children per transaction


@dataclass
class Deletion:
    transport: Transport
    transaction: Callable[..., Awaitable[object]]

    async def run(self, path: str) -> None:
        try:
            await self._commit([path])
            return
        except Error as e:
            if e.code != "TooMany":
                raise
        await self._in_batches(path)

    async def _in_batches(self, path: str) -> None:
        """Needs no cursor, because the remaining children start at the first page again."""
        first_page = Request("GET", node_resource("children", path), {"names": True, "limit": PAGE_SIZE})
        with suppress(NoNode):  # another client has deleted it
            while names := (await self.transport.call(first_page)).body.get("names"):
                await self._delete_siblings([posixpath.join(path, name) for name in names])
            await self._commit([path])

    async def _delete_siblings(self, paths: list[str]) -> None:
        """Halve the list until each part fits in a transaction."""
        try:
            await self._commit(paths)
            return
        except Error as e:
            if e.code not in ("TooMany", "TooLarge", "NoNode"):
                raise
        if len(paths) == 1:
            await self._in_batches(paths[0])
        else:
            await self._delete_siblings(paths[: len(paths) // 2])
            await self._delete_siblings(paths[len(paths) // 2 :])

    async def _commit(self, paths: list[str]) -> None:
        await self.transaction(*(op.delete(path, recursive=True) for path in paths))
