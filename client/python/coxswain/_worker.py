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
from ._errors import Error, WaitTimeout
from ._holds import Item
from ._policy import WorkerOptions, policy_of, queue_resource
from ._session import Grant, Sessions
from ._state import log
from ._values import data_of

PAUSE = 1.0  # before a job that cannot be delayed is released, so that it does not spin
RECHECK = 1.0  # how soon a slot that waits for its turn notices a loss or a closed client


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
        self.suspects: dict[Taker, tuple[int, str]] = {}  # the attempt and path of jobs that run alone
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
        self.interrupt_takes()

    async def report_unfinished(self) -> None:
        for taker in self._holders():
            log.warning("job %s did not finish within stop_timeout", taker.state.get("id"))

    async def release_all(self) -> None:
        """Return the unfinished jobs to the queue, although their handlers may still be running."""
        await self.stop()
        await asyncio.gather(*(taker.release() for taker in self._holders()))

    def _holders(self) -> list["Taker"]:
        return [taker for taker in {*self.busy, *self.suspects} if taker.grant and taker.state]

    def interrupt_takes(self) -> None:
        for taker in self.busy:
            taker.interrupt()
        self.notify()

    def notify(self) -> None:
        self._changed.set()
        self._changed.clear()

    async def until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            if self.sessions().transport.closed:
                return
            with suppress(TimeoutError):
                async with asyncio.timeout(RECHECK):
                    await self._changed.wait()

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
                await item.ack(op.enqueue(failed, data, priority=_priority(item)))
                log.error("job %s was moved to %s", item.id, failed)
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
    """Takes one job for a worker, and waits for its turn to run. It raises WaitTimeout if interrupted."""

    def __init__(self, worker: Worker) -> None:
        super().__init__(worker.sessions(), worker.url, takes_item=True)
        self._worker = worker
        self._waiting: asyncio.Timeout | None = None

    def interrupt(self) -> None:
        if self._waiting and not self._waiting.expired():
            self._waiting.reschedule(0)

    async def acquire(self, timeout: float | None) -> Grant:
        worker = self._worker
        await worker.until(lambda: worker.stopping or not worker.suspects)
        grant = None if worker.stopping else await self._take()
        if grant is None:
            raise WaitTimeout("the worker has stopped taking jobs")
        if not worker.plain and worker.policy.runs_alone(self.state):
            await self._await_turn(grant)
        return grant

    async def _take(self) -> Grant | None:
        self._worker.busy.add(self)
        try:
            async with asyncio.timeout(None) as self._waiting:
                return await super().acquire(None)
        except TimeoutError:
            return await self.collect()  # releasing a job that was just claimed would cost it an attempt
        finally:
            self._waiting = None

    async def _await_turn(self, grant: Grant) -> None:
        worker, attempt = self._worker, self.state["attempt"]
        worker.busy.remove(self)
        worker.suspects[self] = attempt, self.state["path"]
        worker.interrupt_takes()

        def is_next() -> bool:
            most = max(attempts for attempts, _ in worker.suspects.values())
            paths = [path for attempts, path in worker.suspects.values() if attempts == most]
            return not worker.busy and worker.suspects[self][1] == (max(paths) if most % 2 else min(paths))

        await worker.until(lambda: not grant.valid() or is_next())
        worker.busy.add(self)

    async def release(self) -> None:
        try:
            await super().release()
        finally:
            self._worker.busy.discard(self)
            self._worker.suspects.pop(self, None)
            self._worker.notify()
