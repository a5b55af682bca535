"""What consume does around each call of its handler, in both clients.

internal/test/clients/testdata/handlers.json has the rule as a table. The module _slots has the threads
and tasks that call the handler.
"""

import asyncio
import re
import threading
from collections.abc import Callable
from contextlib import suppress

from . import op
from ._contender import Contender
from ._errors import Error, Unavailable, WaitTimeout
from ._holds import Item
from ._policy import WorkerOptions, policy_of, queue_resource
from ._session import Grant, Sessions
from ._state import log
from ._values import data_of

PAUSE = 1.0  # before a job that cannot be delayed is released, so that it does not spin
RECHECK = 1.0  # how soon a slot that waits for its turn notices a closed client
RELEASE_WAIT = 1.0  # after the deadline of a stop; the releases then continue in the background
SUSPECT_PAUSE = 10.0  # how long a job that may have crashed its worker keeps the other slots from taking jobs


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
        self.busy: set[Taker] = set()  # taking or running a job
        self._suspects: dict[Taker, asyncio.TimerHandle] = {}  # until they end or their pause does
        self._window = 1  # how many takes may be in flight; recipes/queue_gate.go explains the rule
        self._takes = 0
        self._stop, self._stopped = stop, False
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

    async def report_unfinished(self) -> None:
        for taker in self._holders():
            log.warning("job %s did not finish within stop_timeout", taker.state.get("id"))

    async def release_all(self) -> None:
        """Return the unfinished jobs to the queue, although their handlers may still be running."""
        await self.stop()
        with suppress(TimeoutError):
            async with asyncio.timeout(RELEASE_WAIT):
                await asyncio.gather(*(taker.release() for taker in self._holders()))

    def _holders(self) -> list["Taker"]:
        return [taker for taker in self.busy if taker.grant and taker.state]

    async def enter(self, taker: "Taker") -> bool:
        """Wait until taker may take a job, and report whether it may wait for one. Call admit after that."""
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

    def should_run(self, item: Item) -> bool:
        return item.attempt <= self.policy.max_attempts and item.valid and not self.aborted

    async def finish(self, item: Item, error: BaseException | None) -> None:
        """Acknowledge, delay or move a job whose handler has ended, or was not called."""
        while item._grant.ending:  # noqa: ASYNC110 - the handler has left its ack or retry in flight
            await asyncio.sleep(0.01)
        exhausted = item.attempt > self.policy.max_attempts
        if error is None and not (exhausted or item._tried_to_end or self.aborted):
            try:
                await item.ack()
            except Error as e:
                if self.plain:
                    raise
                error = e
        if item._ended_by_write:
            if error is not None:
                log.warning("job %s failed after its ack or retry", item.id, exc_info=error)
        elif self.aborted or (not item.valid and item._grant.was_lost):
            if error is not None:
                log.warning("job %s was interrupted", item.id, exc_info=error)
        elif exhausted:
            log.warning("job %s has used its %d attempts", item.id, self.policy.max_attempts)
            await self._put_back(item)
        else:
            reason = "its ack or retry did not succeed" if error is None else repr(error)
            log.warning("job %s failed at attempt %d: %s", item.id, item.attempt, reason, exc_info=error)
            await self._put_back(item)

    async def _put_back(self, item: Item) -> None:
        failed = self.policy.failed_queue
        if failed and item.attempt >= self.policy.max_attempts:
            data = data_of(item._contender.state or {})  # the handler may have replaced item.data
            try:
                (moved,) = await item.ack(op.enqueue(failed, data, priority=_priority(item)))
                log.error("job %s was moved to %s", item.id, moved.path)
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


def _priority(item: Item) -> int | None:
    found = re.search(r"/([0-9]{3})-[^/]*$", item.path)
    return int(found[1]) if found else None


class Taker(Contender):
    """Takes one job for a worker. It raises WaitTimeout if it has none to run."""

    def __init__(self, worker: Worker) -> None:
        super().__init__(worker.sessions(), worker.url, takes_item=True)
        self._worker = worker
        self._waiting: asyncio.Timeout | None = None

    def interrupt(self) -> None:
        if self._waiting and not self._waiting.expired():
            self._waiting.reschedule(0)

    async def acquire(self, timeout: float | None) -> Grant:
        may_wait = await self._worker.enter(self)
        try:
            grant = None if self._worker.stopping else await self._take(may_wait)
        finally:
            admitted = self._worker.admit(self)
        if grant is None or not admitted:
            raise WaitTimeout("the worker has no job to run")
        return grant

    async def _take(self, may_wait: bool) -> Grant | None:
        try:
            async with asyncio.timeout(None) as self._waiting:
                return await super().acquire(None if may_wait else 0)
        except WaitTimeout:
            return None
        except TimeoutError:
            pass
        except Unavailable:
            if may_wait:
                raise
        finally:
            self._waiting = None
        return await self.collect()  # releasing a job that was just claimed would cost it an attempt

    async def release(self) -> None:
        try:
            await super().release()
        finally:
            self._worker.leave(self)
