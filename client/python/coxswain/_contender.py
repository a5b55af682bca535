"""Waiting for a lock, leadership, permits or a queue item, and giving it up."""

import asyncio
import json
import math
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any

from . import op
from ._direct import enter_loop, in_caller
from ._errors import AuthFailed, Error, HoldLost, SessionExpired, Unavailable, WaitTimeout
from ._session import POLL, VALID_SHARE, Grant, Session, Sessions
from ._state import log
from ._transport import Request
from ._values import Json

RELEASE_WAIT = 5.0  # after which a release continues in the background
STEP_MIN = 0.25  # between requests, when a server at its limit does not let them wait
WAIT_HERE = 0.2  # in the calling thread, which does not probe a silent server
LAST_ATTEMPT = 5.0  # beyond a timeout, for the response that says whether the wait succeeded
LONG_WAIT = POLL - 1  # a waiter looks for a deadlock when its first full poll returns
RETRY_MIN, RETRY_MAX = 0.2, 5.0  # between attempts to remove a node, while the cluster rejects them
GONE = ("NotHeld", "HoldLost", "SessionExpired")  # the codes of a release that finds no node


@dataclass(eq=False)
class Contender:
    """One attempt to acquire something. Call release after acquire, however that ends."""

    sessions: Sessions
    path: str
    query: dict[str, Any] = field(default_factory=dict)
    body: bytes | None = None
    takes_item: bool = False
    failed_queue: str | None = None  # where its item moves if it fails

    state: Json = None
    """The last response: a ticket, a claimed item, or None if the session has no node here."""
    grant: Grant | None = None
    acknowledged: bool = False
    _session: Session | None = None
    _unsettled: tuple[Request, Callable[[], None]] | None = None  # sent, with an unknown outcome
    _return: tuple[Request, Callable[[], None]] | None = None  # the write that ends the hold
    _removal: asyncio.Task[None] | None = None  # the first attempt
    _gave_back: bool = False
    _acquiring: asyncio.Task[Any] | None = None
    _aborted: bool = False
    _started: float = 0  # of a first step in the calling thread

    async def acquire(self, timeout: float | None) -> Grant:
        """Wait up to timeout for the hold. None means no limit."""
        if timeout is not None and not timeout >= 0:
            raise ValueError(f"timeout must not be negative, not {timeout}")
        started = self._started or time.monotonic()
        check_at = math.inf if self.takes_item else started + LONG_WAIT
        deadline = started + (math.inf if timeout is None else timeout)
        limit = None if timeout is None else deadline + LAST_ATTEMPT - time.monotonic()
        try:
            async with asyncio.timeout(limit):
                while True:
                    await self.sessions.transport.pacer.turn()
                    began = time.monotonic()
                    grant = await self._step(min(max(deadline - began, 0), POLL))
                    if grant or (self._session and time.monotonic() >= deadline):
                        break
                    if time.monotonic() >= check_at:
                        check_at = math.inf
                        self._warn_of_own_holds(started)
                    await asyncio.sleep(min(began + STEP_MIN, deadline) - time.monotonic())
        except TimeoutError:
            reason = self.sessions.transport.last_failure
            raise Unavailable(f"gave up waiting for {self.path}; last error: {reason}") from None
        if grant is None:
            raise WaitTimeout(f"{self.path} did not become available within {timeout:g} s")
        return self._keep(grant)

    async def acquire_abortably(self, timeout: float | None) -> Grant:
        """Like acquire, in the calling thread and then in a task that abort may cancel."""
        if in_caller() and (timeout is None or timeout > WAIT_HERE) and (grant := self._acquire_here()):
            return grant
        await enter_loop()
        if self._aborted:
            raise asyncio.CancelledError
        self._acquiring = asyncio.current_task()
        try:
            return await self.acquire(timeout)
        finally:
            self._acquiring = None

    def _acquire_here(self) -> Grant | None:
        """Take the first step without the loop. Unless it returns a grant, acquire continues from there."""
        session = self.sessions.current
        if session is None or self.takes_item:
            return None
        self._session, self._started = session, time.monotonic()
        request = self._next_request(WAIT_HERE)
        request.headers |= session.header
        if response := session.transport.attempt_here(request):
            self.state = response.body
            self._settled()
            if "hold" in self.state and session.remaining() > 0:
                grant = self._keep(Grant(session, self.state["hold"]))
                session.soon(lambda: session.track(grant))
                return grant
        elif not request.was_sent:
            self._settled()
        return None

    async def abort(self) -> None:
        """Like release, if a thread may have left acquire_abortably without cancelling it."""
        self._aborted = True
        if task := self._acquiring:
            task.cancel()
            await asyncio.wait([task])
        await self.release()

    async def adopt(self, session: Session, state: Json) -> Grant:
        """Take over an item that a worker's batch request has claimed."""
        self._session, self.state = session, state
        grant = await session.grant(state["hold"])
        grant.is_job = True
        return self._keep(grant)

    def forget(self, acknowledged: bool) -> None:
        """Record that a write has ended the claim on its item, so that there is nothing to release."""
        if self.grant:
            self.grant.confirm_end()
        self.grant, self.state, self.acknowledged = None, None, acknowledged

    def _keep(self, grant: Grant) -> Grant:
        self.grant = grant
        grant.resource = self.path
        grant.on_lost(lambda: grant.session.spawn(self._abandon(grant)))
        return grant

    def _warn_of_own_holds(self, started: float) -> None:
        """Report a possible deadlock once. A hold granted after started shows that the queue advances."""
        grants = self._session.grants if self._session else set()
        own = [grant for grant in grants if grant.resource == self.path]
        if own and all(grant.since <= started and not grant.reported for grant in own):
            own[0].reported = True
            log.warning(
                "still waiting for a lock that this client holds as %s; "
                "if the holder waits for this caller, pass its hold instead of locking again",
                own[0].node,
            )

    async def _abandon(self, grant: Grant) -> None:
        """Remove the node of a lost hold, which a surviving session would keep until it is released.

        The holder first gets the rest of the TTL to stop, as it does before the server expires a session.
        """
        margin = grant.session.ttl * (1 - VALID_SHARE)
        await asyncio.sleep(margin)
        while grant.ending:  # noqa: ASYNC110 - a write in flight may yet confirm the hold
            await asyncio.sleep(margin)
        await self.release()

    async def _step(self, wait: float) -> Grant | None:
        if self._session is None or self._session.ended.is_set():
            self._settled()
            self._session, self.state = await self.sessions.get(persistent=True), None
        request = self._unsettled[0] if self._unsettled else self._next_request(wait)
        try:
            if not await self._settle(self._session, request):
                await self._session.call(Request("PUT", "/v1/session", persistent=True))  # has it expired?
                raise self._lost()
            return (
                await self._session.grant(self.state["hold"]) if self.state and "hold" in self.state else None
            )
        except SessionExpired:
            self._session = None  # queue again in a new one
            return None

    def _next_request(self, wait: float) -> Request:
        if self.takes_item:
            request = Request("POST", self.path + "/take")
        elif self.state:
            request = Request("POST", self.path, {"ticket": self.state["ticket"]})
        else:
            request = Request("POST", self.path, self.query | {"ticket": "new"}, self.body)
        request.wait, request.persistent = wait, True
        self._unsettled = request, self.sessions.transport.number(request)
        return request

    def _lost(self) -> HoldLost:
        error = HoldLost(f"stopped waiting for {self.path}: the waiter's node was deleted")
        error.code = "Lost"
        return error

    async def _settle(self, session: Session, request: Request) -> bool:
        """Send request and store its result. Report False if the contender's node was deleted."""
        try:
            self.state = await session.call(request)
        except SessionExpired:
            self._settled()
            raise
        except Error as e:
            if e.code != "Lost":  # release repeats the request, in case an attempt was applied
                raise
            self.state = None
            self._settled()
            return False
        self._settled()
        return True

    def _settled(self) -> None:
        if self._unsettled:
            self._unsettled[1]()
        self._unsettled = None

    async def release(self) -> None:
        """Remove this contender's node. If it was granted and is gone, the grant counts as lost."""
        session, transport = self._session, self.sessions.transport
        deadline = time.monotonic() + RELEASE_WAIT
        if transport.inherited or (in_caller() and self._release_here()):
            return
        await enter_loop()
        if self.grant:
            self.grant.valid()  # notices a lapse
            self.grant.end()
        if session is None or session.ended.is_set() or transport.closed:
            return
        if self.state or self._unsettled:
            self._removal = self._removal or transport.spawn(self._remove(session))
            await asyncio.wait([self._removal], timeout=deadline - time.monotonic())

    def _release_here(self) -> bool:
        """Make the first attempt to release a valid hold without the loop, and report whether it worked."""
        grant = self.grant
        if not (grant and grant.valid()) or self.takes_item or self.query.get("compatible"):
            return False
        grant.reason = grant.reason or "it was released"
        grant.session.soon(grant.end)
        request, done = self._return_of(grant)
        if not grant.session.transport.attempt_here(request):
            return False
        self.state, self._gave_back = None, True
        done()
        return True

    def _return_of(self, grant: Grant) -> tuple[Request, Callable[[], None]]:
        if self._return is None:
            operation = op.check if self.query.get("compatible") else op.delete
            body = json.dumps({"then": [operation(grant.node, czxid=grant.fence).body]}).encode()
            request = Request("POST", "/v1/transactions", {}, body, dict(grant.session.header))
            request.persistent = request.releases = request.has_fallback = True
            self._return = request, grant.session.transport.number(request)
        return self._return

    async def _give_back(self, session: Session, grant: Grant) -> bool:
        """End a hold with a write whose result is recorded, and report whether it certainly did nothing.

        The route for tickets is not enough: after a lost response, its NotHeld may mean that the
        first attempt succeeded or that the hold was gone. It is still needed for the extra node of a
        compatible lock, and if the cluster cannot store the result.
        """
        request, done = self._return_of(grant)
        deletes = not self.query.get("compatible")
        try:
            await session.call(request)
            if deletes:
                self.state = None
            return False
        except SessionExpired:
            grant.refute("the session has expired")
            raise
        except Error as e:
            if e.code in ("NoNode", "Mismatch"):
                grant.refute("its node was deleted")
                self.state = None
            return not deletes or not request.was_uncertain
        finally:
            done()

    async def _leave(self, session: Session, unchecked: Grant | None) -> None:
        """Remove the node without an idempotency key. If it was gone before, unchecked is lost."""
        if self.takes_item:
            request = Request("POST", self.path + "/release", headers={"Coxswain-Hold": self.state["hold"]})
        else:
            request = Request("DELETE", self.path, {"ticket": self.state["ticket"]})
        request.persistent = request.releases = True
        try:
            await session.call(request)
        except Error as e:
            if unchecked and e.code in GONE and not request.was_uncertain:
                unchecked.refute("its node was deleted")
            raise

    async def _remove(self, session: Session) -> None:
        if error := await self._try_removing(session):
            log.warning("cannot release %s yet, and will keep trying: %s", self.path, error)
            session.spawn(self._keep_removing(session))

    async def _keep_removing(self, session: Session) -> None:
        """Retry while the session lives, because a forgotten node would hold its lock for nobody."""
        pause = RETRY_MIN
        await asyncio.sleep(pause)
        while await self._try_removing(session):
            pause = min(2 * pause, RETRY_MAX)
            await asyncio.sleep(pause)

    async def _try_removing(self, session: Session) -> Error | None:
        """Return None if the cluster confirms that no node is left, and otherwise the obstacle."""
        obstacle = None
        try:
            await self._resolve(session)
        except Error as e:  # a ticket that is already known can still be deleted
            obstacle = e
        try:
            await self._delete_node(session)
        except Error as e:
            if e.code not in GONE:
                obstacle = e
        return None if session.ended.is_set() or session.transport.closed else obstacle

    async def _delete_node(self, session: Session) -> None:
        # Only the first attempt can tell a lost hold from one that an earlier attempt has released.
        grant = None if self._gave_back else self.grant
        self._gave_back = True
        rejected = grant and await self._give_back(session, grant)
        if self.state:
            await self._leave(session, self.grant if rejected else None)

    async def _resolve(self, session: Session) -> None:
        """Learn what an interrupted request did, or raise an error that leaves that open."""
        if self._unsettled is None:
            return
        request = self._unsettled[0]
        # A replay would claim an item, and so use up one of its attempts.
        if not (request.may_have_applied if self.takes_item else request.was_sent):
            self._settled()
            return
        replay = replace(request, wait=0, replays_wait=True, releases=True)
        try:
            await self._settle(session, replay)
        except Error as e:
            request.uncertain = replay.uncertain
            if replay.uncertain or isinstance(e, AuthFailed | SessionExpired):
                raise
            self._settled()
