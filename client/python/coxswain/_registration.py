"""A service instance that stays registered across sessions."""

import asyncio
import json
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

from ._blocks import Block, adopt_block, block_exit
from ._contender import RELEASE_WAIT
from ._decorator import AsyncDecorator
from ._entries import Caller, Entries, Entry
from ._errors import BadRequest, Closed, Error, NoAuth, NoNode, SessionExpired
from ._session import Session, Sessions
from ._state import log
from ._transport import Request, node_resource, resource
from ._unused import Unused
from ._values import Json, stat_of
from ._writes import write

RETRY_PAUSE = 1.0


def tag_list(tags: Sequence[str]) -> list[str]:
    if isinstance(tags, str):
        raise TypeError("tags must be a sequence of strings, not a string")
    return list(tags)


class Registration:
    """A registered service instance."""

    def __init__(self, sessions: Sessions, service: str, id: str, record: Json, replace: bool) -> None:
        self._sessions, self._record, self._replace = sessions, record, replace
        instance = resource("services", id, nested=False).rpartition("/")[2]
        self._path = f"{resource('services', service, nested=False)}/{instance}"
        self._node = f"/services/{service}/{id}"
        self._health: Json = None
        self._session: Session | None = None
        self._stopped = False
        self._keepers: Sequence[asyncio.Task[None]] = ()
        self._writing = asyncio.Lock()

    async def report(self, passing: bool, note: str = "") -> None:
        """Set the instance's health, now and after it is registered again."""
        self._sessions.transport.check_owned()
        async with self._writing:
            before, self._health = (
                self._health,
                {"health": "passing" if passing else "critical", "note": note},
            )
            if self._session is None:
                return
            body = json.dumps(self._health).encode()
            request = Request("PUT", self._path + "/health", body=body, headers=dict(self._session.header))
            try:
                await write(self._sessions.transport, request)
            except SessionExpired:  # the next registration includes it
                self._session.end("the session has expired")
            except Error as e:
                if isinstance(e, BadRequest):  # it would also fail every later registration
                    self._health = before
                if e.code != "NotRegistered":
                    raise

    async def update(
        self, *, tags: Sequence[str] | None = None, metadata: Mapping[str, str] | None = None
    ) -> None:
        """Replace the tags, the metadata or both. The instance stays registered and keeps its health."""
        self._sessions.transport.check_owned()
        async with self._writing:
            record = dict(self._record)
            if tags is not None:
                record["tags"] = tag_list(tags)
            if metadata is not None:
                record["metadata"] = dict(metadata)
            if self._session is None:
                raise Closed("the registration has ended")
            try:
                await self._put(self._session, record, replace=False, persistent=False)
            except Error as e:
                if e.code != "Registered" and not isinstance(e, SessionExpired):
                    raise  # otherwise the next registration includes it
            self._record = record

    async def _start(self) -> None:
        try:
            session = await self._register(self._replace)
            if self._stopped:  # by the cleanup of a thread that has left without cancelling this
                raise Closed("the registration has ended")
        except BaseException:
            await self._stop()
            raise
        self._sessions.registrations.add(self)
        self._keepers = [self._sessions.transport.spawn(k) for k in (self._outlive(session), self._watch())]

    async def _register(self, replace: bool) -> Session:
        again = bool(self._keepers)
        if again and self._sessions.exiting:
            raise Closed("the program is exiting")
        session = await self._sessions.get(persistent=again)
        async with self._writing:
            self._session = session
            await self._put(session, self._record, replace=replace, persistent=again)
        return session

    async def _put(self, session: Session, record: Json, *, replace: bool, persistent: bool) -> None:
        record = record | ({"report": self._health} if self._health else {})
        request = Request("PUT", self._path, {"replace": replace}, json.dumps(record).encode())
        request.persistent = persistent
        done = session.transport.number(request)
        try:
            await session.call(request)
        finally:
            done()

    async def _outlive(self, session: Session) -> None:
        """Register in a new session whenever one ends."""
        while True:
            await session.ended.wait()
            try:
                session = await self._register(self._replace)
            except Closed:
                return
            except Error as e:
                log.warning("cannot register %s again: %s", self._node, e)
                await asyncio.sleep(RETRY_PAUSE)

    async def _watch(self) -> None:
        """Register whenever the node is missing. An instance that has replaced this one is left alone."""
        while self._session:
            try:
                czxid = await self._czxid()
                if czxid is None:
                    await self._register(replace=False)
                else:
                    await self._session.await_deletion(self._node, czxid)
            except Closed:
                return
            except Error as e:
                if e.code != "Registered" and not isinstance(e, SessionExpired):
                    log.warning("cannot keep %s registered: %s", self._node, e)
                await asyncio.sleep(30 * RETRY_PAUSE if isinstance(e, NoAuth) else RETRY_PAUSE)

    async def _czxid(self) -> int | None:
        request = Request("GET", node_resource("nodes", self._node), persistent=True)
        try:
            return stat_of((await self._sessions.transport.call(request)).body["stat"]).czxid
        except NoNode:
            return None

    async def _stop(self) -> None:
        transport = self._sessions.transport
        if transport.inherited:
            return
        self._stopped = True
        self._sessions.registrations.discard(self)
        for keeper in self._keepers:
            keeper.cancel()
        session, self._session = self._session, None
        if session and not session.ended.is_set() and not transport.closed:
            await asyncio.wait([transport.spawn(self._deregister(session))], timeout=RELEASE_WAIT)

    async def _deregister(self, session: Session) -> None:
        request = Request("DELETE", self._path, persistent=True, releases=True)
        done = session.transport.number(request)
        try:
            async with self._writing:  # an update that arrived later would register it again
                await session.call(request)
        except Error as e:
            if e.code not in ("NotRegistered", "SessionExpired"):
                log.warning("cannot deregister %s: %s", self._node, e)
        finally:
            done()


class Registering(AsyncDecorator):
    """Keeps an instance registered during an async with block. Dropping it does not end the block."""

    def __init__(self, create: Callable[[], Registration]) -> None:
        self._create = create
        self._entries: Entries[Registration] = Entries()
        self._unused = Unused("register() has registered nothing, because no with block entered it")

    def __call__[F: Callable[..., Awaitable[Any]]](self, func: F) -> F:
        self._unused.message = None
        return super().__call__(func)

    async def __aenter__(self) -> Registration:
        block, caller = adopt_block(self), Caller()
        with self._entries.attempt(caller):
            registration = self._new()
            await registration._start()
        return self._entries.add(Entry(caller, registration, True, block)).value

    async def _end_block(self, block: Block, _error: BaseException | None) -> None:
        await self._entries.end_block(block).value._stop()

    __aexit__ = block_exit(_end_block)

    def _new(self) -> Registration:
        self._unused.message = None
        return self._create()
