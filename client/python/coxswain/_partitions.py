"""Owning partitions. The server computes the assignment, and each partition is an ordinary lock."""

import asyncio
import functools
import json
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass, field

from ._contender import STEP_MIN, Contender
from ._errors import Error, HoldLost, WaitTimeout
from ._holds import Hold
from ._leading import Candidate
from ._locks import Lock, no_claims
from ._session import POLL, Grant, Session, Sessions
from ._state import log
from ._transport import Request, recipe_resource

RETRY_PAUSE = 1.0
WRITES_MAX = 16  # acquisitions and releases at a time, each of which stores an idempotency key


class Partition(Hold):
    """A partition that this member owns."""

    def __init__(self, contender: Contender, grant: Grant, name: str, revoked: asyncio.Event) -> None:
        super().__init__(contender, grant)
        self.name = name
        self.revoked = revoked
        """Set when the member must give it up. The hold remains valid until the work returns."""


@dataclass(eq=False)
class _LimitedContender(Contender):
    """A contender that takes turns with the member's others."""

    turns: asyncio.Semaphore = field(kw_only=True)

    async def acquire(self, timeout: float | None) -> Grant:
        async with self.turns:
            return await super().acquire(timeout)

    async def _remove(self, session: Session) -> None:
        async with self.turns:
            await super()._remove(session)


@dataclass(eq=False)
class _Assignment:
    name: str
    lock: str
    revoked: asyncio.Event = field(default_factory=asyncio.Event)
    working: bool = False
    task: asyncio.Task[None] = field(init=False)


class Member:
    """One call of own_partitions."""

    def __init__(
        self,
        sessions: Sessions,
        name: str,
        member: str,
        partitions: Iterable[str],
        work: Callable[[Partition], Awaitable[object]],
        stop_timeout: float,
    ) -> None:
        if isinstance(partitions, str):
            raise TypeError("partitions must be a sequence of strings, not a string")
        if not stop_timeout >= 0:
            raise ValueError(f"stop_timeout must not be negative, not {stop_timeout}")
        self._sessions, self._work, self._stop_timeout = sessions, work, stop_timeout
        self._url = recipe_resource("partitions", name, nested=False)
        self._body = {"member": member, "partitions": list(partitions)}
        self._assigned: dict[str, _Assignment] = {}
        self._turns = asyncio.Semaphore(WRITES_MAX)
        self._rejection: str | None = None  # the code of the last one logged, until a lock is acquired

    async def run(self, stop: asyncio.Event) -> None:
        while not stop.is_set():
            body = json.dumps(self._body).encode()
            membership = Candidate(self._sessions, self._url + "/join", body=body, stop=stop)
            try:
                grant = await membership.acquire(None)
                async with asyncio.TaskGroup() as tasks:
                    follower = tasks.create_task(self._follow(tasks))
                    await grant.lost.wait()
                    follower.cancel()
                    self._assign({}, tasks)
                    await membership.release()
                if not (stop.is_set() or self._sessions.transport.states.current == "closed"):
                    log.warning("joining again: %s", grant.error())
            except HoldLost:  # stop has ended the wait
                pass
            finally:
                await membership.release()

    async def _follow(self, tasks: asyncio.TaskGroup) -> None:
        while True:
            known = set(self._assigned)
            body = json.dumps(self._body | {"known": list(known)}).encode()
            request = Request("POST", self._url + "/assignment", body=body, wait=POLL, persistent=True)
            try:
                response = (await self._sessions.transport.call(request)).body
            except Error as e:
                self._note_rejection(self._url, e)
                await asyncio.sleep(RETRY_PAUSE)
                continue
            self._assign(dict(zip(response["partitions"], response["locks"], strict=True)), tasks)
            if self._assigned.keys() == known:
                await asyncio.sleep(request.created + STEP_MIN - time.monotonic())

    def _assign(self, locks: Mapping[str, str], tasks: asyncio.TaskGroup) -> None:
        for name in self._assigned.keys() - locks.keys():
            self._revoke(self._assigned.pop(name))
        for name in locks.keys() - self._assigned.keys():
            assignment = self._assigned[name] = _Assignment(name, locks[name])
            assignment.task = tasks.create_task(self._keep_owning(assignment))
            assignment.task.add_done_callback(functools.partial(self._forget, assignment))

    def _forget(self, assignment: _Assignment, _: object) -> None:
        """Let a later response assign a partition again if its work has cancelled its own task."""
        if self._assigned.get(assignment.name) is assignment:
            del self._assigned[assignment.name]

    def _revoke(self, assignment: _Assignment) -> None:
        def cancel_overdue() -> None:
            if assignment.working:
                log.warning("the work on partition %r did not end within stop_timeout", assignment.name)
                assignment.task.cancel()

        assignment.revoked.set()
        if assignment.working:
            timer = asyncio.get_running_loop().call_later(self._stop_timeout, cancel_overdue)
            assignment.task.add_done_callback(lambda _: timer.cancel())
        else:
            assignment.task.cancel()

    async def _keep_owning(self, assignment: _Assignment) -> None:
        name, revoked, url = assignment.name, assignment.revoked, recipe_resource("locks", assignment.lock)
        lock = Lock(
            lambda: _LimitedContender(self._sessions, url, turns=self._turns),
            lambda contender, grant: Partition(contender, grant, name, revoked),
            0,  # the server offers only partitions whose locks are free
            no_claims,
        )
        while True:
            partition = None
            try:
                async with lock as partition:
                    await self._work_on(assignment, partition)
            except (Exception, asyncio.CancelledError) as e:  # the work may have awaited a cancelled task
                if isinstance(e, asyncio.CancelledError) and assignment.task.cancelling():
                    raise
                if partition is None and isinstance(e, Error):
                    self._note_rejection(url, e)
                elif not (partition and revoked.is_set() and partition._explains(e)):
                    log.warning("the work on partition %r has failed", name, exc_info=e)
            if revoked.is_set() or assignment.task.cancelling():  # the work may have caught that
                return
            await asyncio.sleep(RETRY_PAUSE)

    async def _work_on(self, assignment: _Assignment, partition: Partition) -> None:
        self._rejection, assignment.working = None, True
        try:
            await self._work(partition)
        finally:
            assignment.working = False
        if not (assignment.revoked.is_set() or assignment.task.cancelling()):
            await partition._grant.lost.wait()  # keep it without calling work again

    def _note_rejection(self, url: str, error: Error) -> None:
        """Log once what each of a thousand partitions may run into every second."""
        if error.code != self._rejection and not isinstance(error, WaitTimeout):
            self._rejection = error.code
            log.warning("cannot use %s yet, and will keep trying: %s", url, error)
