"""What an asyncio program gets while it holds a lock or a queue item."""

import asyncio
import json
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import TypeVar
from urllib.parse import unquote

from ._contender import Contender
from ._errors import HoldLost, OutcomeUnknown, SessionExpired, Unavailable
from ._session import VALID_SHARE, Grant, Sessions
from ._transport import Request
from ._values import Json, Outcome, Result, _Payload, data_of, outcome_of
from .op import Op


async def transact(
    sessions: Sessions, path: str, branches: Mapping[str, Sequence[Op]], grant: Grant | None = None
) -> Outcome:
    body = json.dumps({name: [op.body for op in ops] for name, ops in branches.items()}).encode()
    request = Request("POST", path, body=body, headers={"Coxswain-Hold": grant.token} if grant else {})
    if grant:  # an outage must not fail the write while the hold lasts
        request.timeout_min = grant.session.ttl * VALID_SHARE + 1
    session = None
    if any(op.needs_session for ops in branches.values() for op in ops):
        session = grant.session if grant else await sessions.get(persistent=False)
        request.headers |= session.header
    try:
        return outcome_of((await sessions.transport.write(request)).body)
    except (SessionExpired, OutcomeUnknown) as e:
        if session and SessionExpired in (type(e), type(e.__cause__)):
            session.end("the session has expired")
        raise


class Hold:
    """A lock, leadership, permits or queue item that this client holds.

    The cluster grants it to nobody else while it is valid. A paused process can act on an old check,
    so write with commit, and pass the fence to other systems.
    """

    def __init__(self, contender: Contender, grant: Grant) -> None:
        self._contender, self._grant = contender, grant
        self.fence: int = contender.state.get("fence") or contender.state["term"]
        """Exceeds the fence of every earlier holder."""
        self.node = unquote(grant.token.rpartition("@")[0])
        """The ephemeral node that represents the hold. Its czxid is the fence."""

    @property
    def valid(self) -> bool:
        """Whether the hold is certain. It reads the clock, and never becomes true again."""
        return self._grant.valid()

    def check(self) -> None:
        """Raise HoldLost unless the hold is valid."""
        if not self.valid:
            raise self._grant.error()

    async def sleep(self, seconds: float | None = None) -> None:
        """Sleep, by default forever, and raise HoldLost as soon as the hold ends."""
        try:
            async with asyncio.timeout(seconds):
                await self._grant.lost.wait()
        except TimeoutError:
            pass
        self.check()

    async def commit(self, *ops: Op) -> tuple[Result, ...]:
        """Apply ops atomically if the cluster confirms the hold. Otherwise raise HoldLost."""
        return await self._write("/v1/transactions", ops)

    async def _write(self, path: str, ops: Sequence[Op]) -> tuple[Result, ...]:
        self.check()
        try:
            return (await transact(self._contender.sessions, path, {"then": ops}, self._grant)).results
        except HoldLost:
            self._grant.lose("its node was deleted")
            raise

    def _finish(self) -> None:
        """Raise if the work in a with block may not have been exclusive."""
        if self._contender.state:
            self.check()

    def _explains(self, error: BaseException) -> bool:
        """Report whether error follows from losing this hold."""
        return isinstance(error, HoldLost | SessionExpired | Unavailable) and self._grant.was_lost


class Item(Hold, _Payload):
    """A claimed queue item. Unless it is acknowledged, it returns to the queue."""

    def __init__(self, contender: Contender, grant: Grant) -> None:
        super().__init__(contender, grant)
        state: Json = contender.state
        self.path: str = state["path"]
        self.data = data_of(state)
        self.attempt: int = state["attempt"]
        """Counts deliveries, from 1. An earlier one may have been partly processed."""

    @property
    def acknowledged(self) -> bool:
        return self._contender.state is None

    async def ack(self, *ops: Op) -> tuple[Result, ...]:
        """Remove the item and apply ops atomically, so that they take effect exactly once."""
        self._grant.ending = True
        try:
            results = await self._write(self._contender.path + "/ack", ops)
        finally:
            self._grant.ending = False
        self._contender.state = None
        self._grant.end()
        return results


H = TypeVar("H", bound=Hold)


@asynccontextmanager
async def holding(contender: Contender, kind: Callable[[Contender, Grant], H]) -> AsyncIterator[H]:
    """Run the with block while contender holds, and cancel it with HoldLost on a loss."""
    try:
        grant = await contender.acquire()
        hold, scope = kind(contender, grant), asyncio.timeout(None)
        try:
            async with scope:
                grant.on_lost = lambda: scope.reschedule(0)
                try:
                    yield hold
                finally:
                    grant.on_lost = None
        except TimeoutError:
            if not scope.expired():
                raise
            raise grant.error() from None
        except ExceptionGroup as group:  # from a TaskGroup whose tasks noticed the loss first
            if group.split(lambda e: hold._explains(e))[1]:
                raise
            raise grant.error() from group
        hold._finish()
    finally:
        await contender.release()
