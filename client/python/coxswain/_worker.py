"""What consume does around each call of its handler, in both clients.

internal/test/clients/testdata/handlers.json has the rule as a table. The module _slots has the threads
and tasks that call the handler.
"""

import asyncio
import os
import threading
from collections.abc import Callable

from ._dispatcher import SUSPECT_PAUSE, Dispatcher, Job
from ._errors import Closed, Error
from ._items import Item
from ._policy import WorkerOptions, policy_of
from ._queues import error_text
from ._session import Sessions
from ._state import log

RELEASE_WAIT = 3.0  # for the last requests of a stop, which then continue in the background
WRITE_CHECK = 0.01  # between looks at a job whose handler has a write in flight that would end it

CANCELLED = "job %s returns to the queue, because consume was cancelled; ack() would have finished it"
NOT_ENDED = (
    "its handler returned after a failed ack, retry, postpone or fail (%s); "
    "ack() without operations would have finished it"
)


class Worker:
    """One call of consume. Its methods run in the client's event loop."""

    def __init__(
        self,
        sessions: Sessions,
        queue: str,
        stop: asyncio.Event | threading.Event | None,
        options: WorkerOptions,
    ) -> None:
        self.policy = policy_of(queue, options)
        self.error: BaseException | None = None  # that has stopped the worker
        self.aborted = False  # the running jobs are interrupted
        self.hung = asyncio.Event()  # a handler has ignored its timeout
        self.pid = os.getpid()
        self._transport = sessions.transport
        self._dispatcher = Dispatcher(sessions, self.policy, self)
        self._ready: asyncio.Queue[Job | None] = asyncio.Queue()  # for the idle slots; None ends them
        self._started: dict[Item, Job] = {}
        self._timers: dict[Item, asyncio.Task[None]] = {}  # only with a timeout
        self._deferred: list[Job] = []  # until the session has been renewed
        self._renewed_for: Job | None = None  # starts even if its renewal was slow, so that none starves
        self._stop, self._stopped = stop, False
        self._watcher: asyncio.Task[object] | None = None  # closing the client cancels it

    @property
    def stopping(self) -> bool:
        return self._stopped or self.aborted or (self._stop is not None and self._stop.is_set())

    @property
    def closed(self) -> bool:
        return self._transport.closed

    @property
    def busy(self) -> bool:
        """Whether a handler is running."""
        return bool(self._started)

    def begin(self) -> None:
        """Start taking jobs. Call abort after it."""

        def notice_close(_: object) -> None:
            if self.closed:
                if not self.stopping:
                    self.fail(Closed("the client is closed"))
                self._ready.put_nowait(None)
                self._dispatcher.dispatch()

        self._transport.check_loop()
        if self.closed:
            raise Closed("the client is closed")
        self._watcher = self._transport.spawn(asyncio.Event().wait())
        self._watcher.add_done_callback(notice_close)
        self._dispatcher.dispatch()

    def start(self, job: Job) -> None:
        if self.aborted or self.error is not None:
            self._dispatcher.finish(job, "refund")
        elif job.contender.state.get("exhausted"):
            log.warning("job %s has used its attempts", job.id)
            self._dispatcher.finish(job, "retry")
        else:
            self._ready.put_nowait(job)

    def fail(self, error: BaseException) -> None:
        """Stop, and make consume raise the first such error."""
        if self.error is None:
            self.error = error
        self._stop_taking()
        self._ready.put_nowait(None)

    async def next(self, cancel: Callable[[], object] | None = None) -> Item | None:
        """Wait for a job, or return None if the slot is to end. Pass the job to finish or abandon.

        cancel is called if the job times out before that.
        """
        while (job := await self._ready.get()) and not self.aborted:
            if not job.grant.valid():
                self._dispatcher.finish(job, "refund")
                continue
            # The slots wake in one iteration of the loop, so the times for which they block it add up.
            if job.grant.session.overdue and job is not self._renewed_for:
                self._defer(job)
                continue
            if job.contender.state.get("suspect"):
                message = "job %s was interrupted before; taking no other while it runs, for up to %g s"
                log.warning(message, job.id, SUSPECT_PAUSE)
            item = Item(job.contender, job.grant)
            self._started[item] = job
            if self.policy.timeout:
                self._timers[item] = self._transport.spawn(self._time_out(item, self.policy.timeout, cancel))
            return item
        self._ready.put_nowait(None)
        return None

    def finish(self, item: Item, error: BaseException | None) -> None:
        """Acknowledge or retry a job whose handler has ended."""
        if timer := self._timers.pop(item, None):
            timer.cancel()
        if self._is_ending(item):
            asyncio.get_running_loop().call_later(WRITE_CHECK, self.finish, item, error)
        else:
            self._end_attempt(item, self._started.pop(item), error)

    def _is_ending(self, item: Item) -> bool:
        """Report whether the handler's own ack, or a similar write, is in flight."""
        return item._grant.ending and self._started.get(item) in self._dispatcher.running

    async def _time_out(self, item: Item, seconds: float, cancel: Callable[[], object] | None) -> None:
        """Fail the attempt after seconds, and later the worker. The handler's end cancels this task."""
        await asyncio.sleep(seconds)
        while self._is_ending(item):  # noqa: ASYNC110
            await asyncio.sleep(WRITE_CHECK)
        job, error = self._started[item], TimeoutError(f"the handler timed out after {seconds:g}s")
        self._dispatcher.stall(_join(self._timers[item]))  # the handler still uses its slot
        self._end_attempt(item, job, error)
        job.grant.end(str(error))
        if cancel:
            cancel()
        await asyncio.sleep(self.policy.stop_timeout)
        self.hung.set()
        self.fail(Error(f"the handler of {job.id} ignores its timeout"))

    def _end_attempt(self, item: Item, job: Job, error: BaseException | None) -> None:
        grant = item._grant
        if job not in self._dispatcher.running:  # the stop or the timeout has returned it
            return
        if item._ended_by_write:
            if error is not None:
                log.warning("job %s failed after it had ended its delivery", job.id, exc_info=error)
            self._dispatcher.free(job)
        elif not item.valid:
            unrelated = error is not None and not (item._explains(error) or _is_cancellation(error))
            message = "job %s was interrupted; unless it was aborted, it will be delivered again: %s"
            log.warning(message, job.id, grant.reason, exc_info=error if unrelated else None)
            self._dispatcher.release(job)
        elif self.aborted:
            if error is None:
                log.warning(CANCELLED, job.id)
            elif not _is_cancellation(error):
                log.warning("job %s was interrupted", job.id, exc_info=error)
            self._dispatcher.release(job)
        elif error is not None or item._tried_to_end:
            reason = error_text(NOT_ENDED % item._end_failure if error is None else error)
            log.warning("job %s failed at attempt %d: %r", job.id, item.attempt, reason, exc_info=error)
            self._dispatcher.finish(job, "retry", reason)
        else:
            self._dispatcher.finish(job, "ack")

    def abandon(self, item: Item | None, error: BaseException) -> None:
        """Stop because of an error that concerns the program, and return the job that it has interrupted."""
        self.fail(error)
        if item in self._timers:
            self._timers.pop(item).cancel()
        job = self._started.pop(item, None) if item else None
        if job and job in self._dispatcher.running:
            self._dispatcher.release(job)

    async def drain(self) -> None:
        """Take no more jobs. Wait up to stop_timeout for the running ones, and any that a take may bring."""
        dispatcher, states = self._dispatcher, self._transport.states
        self._stop_taking()
        await dispatcher.until(
            lambda: dispatcher.drained and not (dispatcher.taking and states.current == "connected"),
            self.policy.stop_timeout,
        )
        for job in self._started.values():
            if job.grant.valid():
                log.warning("job %s did not finish within stop_timeout", job.id)

    def abort(self) -> None:
        """End the idle slots, and return the jobs that none has started."""
        self.aborted = True
        self._stop_taking()
        self._ready.put_nowait(None)
        if self._watcher:
            self._watcher.cancel()
        for timer in self._timers.values():
            timer.cancel()
        started = set(self._started.values())
        self._return([job for job in self._dispatcher.running if job not in started], refunds=True)

    async def release_all(self, refunds: bool) -> None:
        """Return the unfinished jobs to the queue, although their handlers may still be running."""
        dispatcher = self._dispatcher
        self._return(list(dispatcher.running), refunds)
        # Closing the client would make a claim count, even that of a take in flight.
        await dispatcher.until(lambda: dispatcher.drained and not dispatcher.taking, RELEASE_WAIT)

    def _defer(self, job: Job) -> None:
        """Start job after a renewal of its session."""

        def resume(_: object) -> None:
            jobs, self._deferred, self._renewed_for = self._deferred, [], job
            for each in jobs:
                if each in self._dispatcher.running:  # unless the stop has returned it
                    self.start(each)

        if not self._deferred:
            self._transport.spawn(job.grant.session.catch_up()).add_done_callback(resume)
        self._deferred.append(job)

    def _return(self, jobs: list[Job], refunds: bool) -> None:
        self._dispatcher.gather(jobs)  # into one request
        for job in jobs:
            if refunds and job.grant.valid():
                self._dispatcher.finish(job, "refund")
            else:
                self._dispatcher.release(job)
        self._dispatcher.dispatch()

    def _stop_taking(self) -> None:
        self._stopped = True
        self._dispatcher.interrupt()


async def _join(task: asyncio.Task[None]) -> None:
    await asyncio.wait([task])


def _is_cancellation(error: BaseException) -> bool:
    return isinstance(error, asyncio.CancelledError)
