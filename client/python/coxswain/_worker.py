"""What consume does around each call of its handler, in both clients.

internal/test/clients/testdata/handlers.json has the rule as a table. The module _slots has the threads
and tasks that call the handler.
"""

import asyncio
import os
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import cast

from ._contender import GONE, Contender
from ._errors import Error, HoldLost, WaitTimeout
from ._holds import Item
from ._policy import WorkerOptions, policy_of, queue_resource
from ._session import Grant, Session, Sessions
from ._state import log
from ._transport import Request

PAUSE = 1.0  # before a job that cannot be delayed is released, so that it does not spin
RECHECK = 1.0  # how soon the slot that is next in turn notices a closed client
RELEASE_WAIT = 3.0  # after the deadline of a stop; the releases then continue in the background
SUSPECT_PAUSE = 10.0  # how long a job that may have crashed its worker keeps the other slots from taking jobs

CANCELLED = "job %s %s to the queue, because consume was cancelled; ack() would have finished it"
NOT_ENDED = (
    "its handler returned after a failed ack or retry (%s); ack() without operations would have finished it"
)


class Worker:
    """One call of consume. Its coroutines run in the client's event loop."""

    def __init__(
        self,
        sessions: Callable[[], Sessions],
        queue: str,
        stop: asyncio.Event | threading.Event | None,
        options: WorkerOptions,
    ) -> None:
        self.sessions, self.url, self.policy = sessions, queue_resource(queue), policy_of(queue, options)
        self.plain = stop is None and all(value is None for value in options.values())
        """Without options, a handler's error ends consume."""
        self.error: BaseException | None = None  # that has ended a slot
        self.aborted = False
        self.overdue = False  # a graceful stop has reached its deadline
        self.pid = os.getpid()
        self.busy: set[Taker] = set()  # taking or running a job
        self._suspects: dict[Taker, asyncio.TimerHandle] = {}  # until they end or their pause does
        self._window = 1  # how many takes may be in flight; recipes/queue_gate.go explains the rule
        self._takes = 0
        self._stop, self._stopped = stop, False
        self._turn = asyncio.Lock()  # held by the first caller of enter, so that a change wakes only that one
        self._changed = asyncio.Event()

    @property
    def stopping(self) -> bool:
        asked = self._stop is not None and self._stop.is_set()
        return asked or self._stopped or self.aborted or self.error is not None

    def fail(self, error: BaseException) -> None:
        """Stop, and make consume raise the first such error."""
        if self.error is None:
            self.error = error

    async def stop(self) -> None:
        """Take no more jobs."""
        self._stopped = True
        for taker in self.busy:
            taker.interrupt()
        self._notify()

    async def reach_deadline(self) -> None:
        """End the wait for running jobs. One of them may have caused an error or a cancellation."""
        self.overdue = self.error is None and not self.aborted
        for taker in self._holders():
            log.warning("job %s did not finish within stop_timeout", taker.state.get("id"))

    async def release_all(self) -> None:
        """Return the unfinished jobs to the queue, although their handlers may still be running."""
        await self.stop()
        with suppress(TimeoutError):
            async with asyncio.timeout(RELEASE_WAIT):
                await asyncio.gather(*(taker.release() for taker in self._holders()))
                for taker in [taker for taker in self.busy if not taker.started]:
                    await taker.released.wait()  # closing the client would make its claim count

    def _holders(self) -> list["Taker"]:
        return [taker for taker in self.busy if taker.grant and taker.state]

    async def enter(self, taker: "Taker") -> bool:
        """Wait until taker may take a job, and report whether it may wait for one. Call admit after that."""
        async with self._turn:
            while self._suspects or self._takes >= self._window:
                if self.stopping or self.sessions().transport.closed:
                    break
                with suppress(TimeoutError):
                    async with asyncio.timeout(RECHECK):
                        await self._changed.wait()
        self._takes += 1
        self.busy.add(taker)
        return self._window == 1

    def admit(self, taker: "Taker") -> bool:
        """End a take, and report whether to run its job.

        A second suspect must be released instead, unless it would not get another attempt.
        """
        job = taker.state if taker.grant else {}
        suspect = job and not self.plain and self.policy.is_suspect(job)
        self._takes -= 1
        if not job or suspect or self._suspects:
            self._window = 1
        else:
            self._window = min(self._window + 1, self.policy.concurrency)
        self._notify()
        if not suspect:
            return bool(job)
        if self._suspects and job["attempt"] < self.policy.max_attempts:
            return False
        self._suspects[taker] = asyncio.get_running_loop().call_later(SUSPECT_PAUSE, self._resume, taker)
        if job["attempt"] <= self.policy.max_attempts:
            message = "job %s was interrupted before; taking no other while it runs, for up to %g s"
            log.warning(message, job.get("id"), SUSPECT_PAUSE)
        return True

    def leave(self, taker: "Taker") -> None:
        self.busy.discard(taker)
        self._resume(taker)

    def _resume(self, taker: "Taker") -> None:
        if pause := self._suspects.pop(taker, None):
            pause.cancel()
            self._notify()

    def _notify(self) -> None:
        self._changed.set()
        self._changed.clear()

    def start(self, item: Item) -> bool:
        """Report whether to call the handler."""
        taker = cast(Taker, item._contender)
        taker.started = item.valid and not self.aborted
        return taker.started and item.attempt <= self.policy.max_attempts

    async def finish(self, item: Item, error: BaseException | None) -> None:
        """Acknowledge, delay or move a job whose handler has ended, or was not called."""
        while item._grant.ending:  # noqa: ASYNC110 - the handler has left its ack or retry in flight
            await asyncio.sleep(0.01)
        exhausted = item.attempt > self.policy.max_attempts
        ran = cast(Taker, item._contender).started and not exhausted
        if error is None and not (exhausted or item._tried_to_end or self.aborted):
            try:
                await item.ack()
            except Error as e:
                if self.plain:
                    raise
                error = e
            except asyncio.CancelledError:
                log.warning(CANCELLED, item.id, "may return")
                raise
        if item._ended_by_write:
            if error is not None:
                log.warning("job %s failed after its ack or retry", item.id, exc_info=error)
        elif self.aborted or (not item.valid and item._grant.was_lost):
            if error is not None:
                log.warning("job %s was interrupted", item.id, exc_info=error)
            elif item.valid and ran:
                log.warning(CANCELLED, item.id, "returns")
        elif exhausted:
            log.warning("job %s has used its %d attempts", item.id, self.policy.max_attempts)
            await self._put_back(item)
        else:
            reason = NOT_ENDED % item._end_failure if error is None else repr(error)
            log.warning("job %s failed at attempt %d: %s", item.id, item.attempt, reason, exc_info=error)
            await self._put_back(item)

    async def _put_back(self, item: Item) -> None:
        failed = self.policy.failed_queue
        if failed and item.attempt >= self.policy.max_attempts:
            try:
                log.error("job %s was moved to %s", item.id, await _move(item, failed))
                return
            except Error as e:
                log.error("cannot move job %s to %s: %s", item.id, failed, e)
        try:
            await item.retry(self.policy.delay_after(item.attempt))
        except Error as e:
            log.warning("cannot delay job %s: %s", item.id, e)
            await asyncio.sleep(PAUSE)

    def tolerate(self, error: Error, item: Item | None) -> None:
        """Raise an error from a job's with block, unless the worker can go on."""
        if item is None:
            if not isinstance(error, WaitTimeout):
                raise error
        elif self.plain and not item._explains(error):
            raise error
        else:
            log.warning("skipping an item: %s (job %s)", error, item.id)


async def _move(item: Item, queue: str) -> str:
    """Move item to another queue, and return its new ID, or the queue's name if a response was lost."""
    moved = await item._release_with({"to": queue})
    return str(moved["path"]) if moved else queue


class Taker(Contender):
    """Takes one job for a worker. It raises WaitTimeout if it has none to run."""

    def __init__(self, worker: Worker) -> None:
        super().__init__(worker.sessions(), worker.url, takes_item=True)
        self.started = False  # its job was passed to the handler, or has no attempt left
        self.released = asyncio.Event()
        self._worker = worker
        self._refunds: bool | None = None  # whether its delivery is to use no attempt; decided at the release
        self._waiting: asyncio.Timeout | None = None

    def interrupt(self) -> None:
        if self._waiting and not self._waiting.expired():
            self._waiting.reschedule(0)

    async def acquire(self, timeout: float | None, grace: float | None = None) -> Grant:
        may_wait = await self._worker.enter(self)
        try:
            grant = None if self._worker.stopping else await self._take(may_wait)
        finally:
            admitted = self._worker.admit(self)
        if grant is None or not admitted:
            raise WaitTimeout("the worker has no job to run")
        grant.is_job = not self._worker.plain
        return grant

    async def _take(self, may_wait: bool) -> Grant | None:
        """Wait for a response until the worker stops, because an abandoned request may claim a job."""
        try:
            async with asyncio.timeout(None) as self._waiting:
                return await super().acquire(None if may_wait else 0, grace=None)
        except (WaitTimeout, HoldLost):  # the worker waits again, even if the queue was deleted
            return None
        except TimeoutError:
            pass
        finally:
            self._waiting = None
        while True:
            try:
                grant = await self.collect()
            except Error:  # the release keeps trying
                return None
            is_alive = self._session and not self._session.ended.is_set()
            throttled = is_alive and self._unsettled and self.sessions.transport.states.current == "connected"
            if not throttled or self._worker.aborted:
                return grant

    async def release(self) -> None:
        if self._refunds is None:  # a stop that begins during the release is not its cause
            overdue = self._worker.overdue and self.grant is not None and self.grant.valid()
            self._refunds = not self._worker.plain and (overdue or not self.started)
        try:
            await super().release()
        finally:
            self._worker.leave(self)
            self.released.set()

    async def _delete_node(self, session: Session) -> None:
        if self._refunds and self.state:
            headers = {"Coxswain-Hold": self.state["hold"]}
            try:
                await session.call(Request("POST", self.path + "/release", {"refund": True}, headers=headers))
                self.state = None
                return
            except Error as e:
                if e.code not in GONE:
                    log.warning("cannot return job %s without using an attempt: %s", self.state.get("id"), e)
        await super()._delete_node(session)
