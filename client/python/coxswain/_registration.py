"""A service instance that stays registered across sessions."""

import asyncio
import json

from ._contender import RELEASE_WAIT
from ._errors import Closed, Error, SessionExpired
from ._session import Session, Sessions
from ._transport import Request, log
from ._values import Json


class Registration:
    """A registered service instance."""

    def __init__(self, sessions: Sessions, path: str, record: Json, replace: bool) -> None:
        self._sessions, self._path, self._record, self._replace = sessions, path, record, replace
        self._health: Json = None
        self._session: Session | None = None
        self._keeper: asyncio.Task[None] | None = None
        self._writing = asyncio.Lock()

    async def report(self, passing: bool, note: str = "") -> None:
        """Set the instance's health, now and after it is registered again."""
        self._health = {"health": "passing" if passing else "critical", "note": note}
        async with self._writing:
            try:
                if self._session:
                    await self._write(self._session, "PUT", "/health", self._health)
            except SessionExpired:
                pass  # the keeper reports it in the next session

    async def _write(self, session: Session, method: str, suffix: str, body: Json, **query: bool) -> None:
        request = Request(method, self._path + suffix, query, json.dumps(body).encode() if body else None)
        request.persistent = self._keeper is not None and suffix == ""
        done = self._sessions.transport.number(request)
        try:
            await session.call(request)
        finally:
            done()

    async def _register(self) -> Session:
        session = await self._sessions.get(persistent=self._keeper is not None)
        async with self._writing:
            self._session = session
            record = self._record | ({"report": self._health} if self._health else {})
            await self._write(session, "PUT", "", record, replace=self._replace)
        return session

    async def _start(self) -> None:
        self._keeper = self._sessions.transport.spawn(self._keep(await self._register()))

    async def _keep(self, session: Session) -> None:
        while True:
            await session.ended.wait()
            try:
                session = await self._register()
            except Closed:
                return
            except Error as e:
                log.warning("cannot register %s again: %s", self._path, e)
                await asyncio.sleep(1)

    async def _stop(self) -> None:
        if self._keeper:
            self._keeper.cancel()
        transport, session, self._session = self._sessions.transport, self._session, None
        if session and not session.ended.is_set() and not transport.closed:
            await asyncio.wait([transport.spawn(self._deregister(session))], timeout=RELEASE_WAIT)

    async def _deregister(self, session: Session) -> None:
        try:
            await self._write(session, "DELETE", "", None)
        except Error as e:
            if e.code not in ("NotRegistered", "SessionExpired"):
                log.warning("cannot deregister %s: %s", self._path, e)
