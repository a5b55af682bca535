"""A worker's batch requests.

Each one finishes the jobs whose handlers have ended, and claims jobs for the free slots. The server
decides how long a failing job waits, and when it has failed for good.
"""

import asyncio
import json
import time
from collections.abc import Callable, Coroutine, Iterable
from dataclasses import replace
from typing import Literal, NamedTuple, Protocol

from ._contender import RETRY_MAX, RETRY_MIN, STEP_MIN, Contender
from ._errors import AuthFailed, Closed, Error, SessionExpired
from ._policy import Policy
from ._session import POLL, Grant, Session, Sessions
from ._state import log
from ._transport import Request
from ._values import Json
from ._writes import holder_timeout

FINISHES_MAX = 256  # per request; the server acknowledges that many in one write
GATHER_WAIT = 0.001  # for the other handlers of one response, so that batches of short jobs stay whole
REJECTION_PAUSE = 1.0  # before a job that cannot be finished is released, so that it does not spin
SUSPECT_PAUSE = 10.0  # how long a job that may have crashed its worker keeps the worker from taking others

Action = Literal["ack", "retry", "refund"]


class Job(NamedTuple):
    """A claimed job."""

    id: str
    contender: Contender
    grant: Grant


class _Finish(NamedTuple):
    job: Job
    action: Action
    error: str | None


class Listener(Protocol):
    @property
    def stopping(self) -> bool: ...

    def start(self, job: Job) -> None:
        """Run a job, which occupies a slot until it is passed to finish, release or free."""

    def fail(self, error: BaseException) -> None:
        """Stop, because no more jobs can be taken."""


class Dispatcher:
    """Runs in the client's event loop.

    At most one request that takes and one that finishes are in flight, so the jobs that end meanwhile
    form the next batch.
    """

    def __init__(self, sessions: Sessions, policy: Policy, listener: Listener) -> None:
        self.running: dict[Job, None] = {}  # in the order of delivery
        self._sessions, self._policy, self._listener = sessions, policy, listener
        self._finished: list[_Finish] = []  # for the next request
        self._stalled = 0  # slots of jobs that are being released, wait after a rejection or have timed out
        self._finishing = 0  # requests in flight
        self._taking = False
        self._obstructed = False  # the cluster refuses to say what a request has claimed
        self._take: Request | None = None  # in flight
        self._waiting: asyncio.Timeout | None = None  # surrounds the request that waits for a job
        self._awaited: set[Job] = set()  # no request is sent until they end or the timer fires
        self._timer: asyncio.TimerHandle | None = None
        self._suspect = False  # the awaited job is one, so only takes are held up
        self._changed = asyncio.Event()

    @property
    def drained(self) -> bool:
        """Whether every job that the worker knows about has left it."""
        return not (self.running or self._finished or self._stalled or self._finishing)

    @property
    def taking(self) -> bool:
        """Whether a request in flight may claim jobs."""
        return self._taking and not self._obstructed

    async def until(self, done: Callable[[], bool], seconds: float) -> None:
        """Return once done reports true or the client is closed, or after seconds."""
        transport = self._sessions.transport
        forget = transport.states.listen(lambda _: self._changed.set())
        try:
            async with asyncio.timeout(seconds):
                while not (done() or transport.closed):
                    self._changed.clear()
                    await self._changed.wait()
        except TimeoutError:
            pass
        finally:
            forget()

    def interrupt(self) -> None:
        """Keep the request in flight from claiming more jobs."""
        if self._take:
            self._take.query["take"] = 0  # in its remaining attempts
        if self._waiting and not self._waiting.expired():
            self._waiting.reschedule(0)

    def finish(self, job: Job, action: Action, error: str | None = None) -> None:
        """Free the slot of job, and end its claim in the next request."""
        if action == "refund":
            job.grant.end()
        job.grant.ending = True
        self._finished.append(_Finish(job, action, error))
        self.free(job)

    def release(self, job: Job, pause: float = 0) -> None:
        """Return job to the queue, which uses an attempt. Unlike a batch, that works at any limit."""

        async def release() -> None:
            await asyncio.sleep(pause)
            await job.contender.release()

        job.grant.ending = False
        job.grant.valid()  # notices a lapse
        job.grant.end()
        self.stall(release())
        self.free(job)

    def free(self, job: Job) -> None:
        """Free the slot of a job whose claim has ended."""
        self.running.pop(job, None)
        self._awaited.discard(job)
        if self._timer and not self._awaited:
            self._timer.cancel()
        self.dispatch()

    def dispatch(self) -> None:
        """Send the request that is due, if any."""
        self._changed.set()
        stopping = self._listener.stopping
        if self._sessions.transport.closed or (self._awaited and not self._suspect):
            return
        free = max(self._policy.concurrency - len(self.running) - self._stalled, 0)
        take = 0 if stopping or self._taking or self._awaited else free
        finishes: list[_Finish] = []
        # The refunds of a stop have little time, so they do not wait for the request in flight.
        if not self._finishing or (stopping and not self.running):
            finishes, self._finished = self._finished[:FINISHES_MAX], self._finished[FINISHES_MAX:]
        # While finished jobs are held up, as by a rate limit, new ones would only add to them.
        if not finishes and (not take or self._finished):
            return
        finishing = bool(finishes)
        self._taking |= take > 0
        self._finishing += finishing

        def ended(task: asyncio.Task[list[Job]]) -> None:  # it runs even if the task never starts
            self._taking &= take == 0
            self._finishing -= finishing
            if not task.cancelled():
                if error := task.exception():
                    self._listener.fail(error)
                elif jobs := task.result():
                    self._start(jobs)
            self._give_up(finishes, "its request was cancelled")
            self.dispatch()

        self._sessions.transport.spawn(self._exchange(finishes, take)).add_done_callback(ended)

    def gather(self, jobs: Iterable[Job], suspect: bool = False) -> None:
        """Hold up the next request briefly, until jobs have ended. A suspect holds up takes, for longer."""
        if self._timer:
            self._timer.cancel()
        self._awaited, self._suspect, self._timer = set(jobs), suspect, None
        if self._awaited:
            pause = SUSPECT_PAUSE if suspect else GATHER_WAIT
            self._timer = asyncio.get_running_loop().call_later(pause, self._stop_gathering)

    def _stop_gathering(self) -> None:
        self._awaited.clear()
        self.dispatch()

    def stall(self, work: Coroutine[None, None, None]) -> None:
        """Occupy a slot until work ends."""

        def ended(_: object) -> None:
            self._stalled -= 1
            self.dispatch()

        if self._sessions.transport.closed:
            return work.close()
        self._stalled += 1
        self._sessions.transport.spawn(work).add_done_callback(ended)

    async def _exchange(self, finishes: list[_Finish], take: int) -> list[Job]:
        """Make one request, remove the entries of finishes as it settles them, and return the new jobs."""
        policy, waits = self._policy, not finishes
        entries = [{"hold": f.job.grant.token, "action": f.action, "error": f.error} for f in finishes]
        request = Request(
            "POST", policy.url + "/batch", dict(policy.query), json.dumps({"finish": entries}).encode()
        )
        request.query["take"] = take = 0 if self._listener.stopping else take
        if take:
            self._take = request
        elif waits:
            return []
        done = self._sessions.transport.number(request)
        try:
            session, claimed = await (self._wait(request) if waits else self._finish(request, finishes))
            if claimed is None and session and take and request.may_have_applied:
                claimed = await self._collect(session, request)
            if session and claimed:
                return [await self._adopt(session, state) for state in claimed]
        except Error as e:
            self._note_error(e)
        finally:
            done()
            if take:
                self._take = None
        return []

    async def _wait(self, request: Request) -> tuple[Session | None, Json]:
        """Send a request that only takes. The claimed items are None if it got no response."""
        session = claimed = None
        request.wait, request.persistent = POLL, True
        try:
            async with asyncio.timeout(None) as self._waiting:
                session = await self._sessions.get(persistent=True)
                await self._sessions.transport.pacer.turn()
                claimed = (await session.call(request))["items"]
                if not claimed:
                    await asyncio.sleep(request.created + STEP_MIN - time.monotonic())
        except TimeoutError:  # the worker is stopping
            pass
        except Error as e:
            self._waiting = None  # it has ended, so the stop must not interrupt it
            self._note_error(e)
        finally:
            self._waiting = None
        return session, claimed

    async def _finish(self, request: Request, finishes: list[_Finish]) -> tuple[Session | None, Json]:
        """Like _wait, for a request that finishes jobs.

        Its error does not stop the worker. If that concerns taking, the next wait gets it too.
        """
        session = None
        try:
            session = await self._sessions.get(persistent=True)
            request.timeout_min, request.outlasts_throttling = holder_timeout(session), True
            response = await session.call(request)
        except Error as e:
            self._give_up(finishes, e)
            return session, None
        for finish, result in zip(finishes, response["finished"], strict=True):
            self._settle(finish, result)
        finishes.clear()
        return session, response["items"]

    async def _collect(self, session: Session, request: Request) -> Json:
        """Return what an interrupted request has claimed.

        It keeps trying, because the session would hold those jobs for nobody.
        """
        replay = replace(request, wait=0, persistent=True, replays_wait=True, releases=True)
        replay.query["take"] = 0
        pause = RETRY_MIN
        while not session.ended.is_set():
            try:
                return (await session.call(replay))["items"]
            except Error as e:
                if isinstance(e, Closed | SessionExpired) or not (
                    replay.uncertain or isinstance(e, AuthFailed)
                ):
                    break
                if not self._obstructed:
                    log.warning("cannot release %s yet, and will keep trying: %s", self._policy.url, e)
                self._obstructed = True
                self._note_error(e)
                self.dispatch()
            await asyncio.sleep(pause)
            pause = min(2 * pause, RETRY_MAX)
        return None

    async def _adopt(self, session: Session, state: Json) -> Job:
        policy = self._policy
        contender = Contender(self._sessions, policy.url, takes_item=True, failed_queue=policy.failed_queue)
        return Job(state["id"], contender, await contender.adopt(session, state))

    def _start(self, jobs: list[Job]) -> None:
        self.running.update(dict.fromkeys(jobs))
        if self._policy.concurrency > 1:  # a single slot needs no timer
            self.gather(jobs, suspect=jobs[0].contender.state.get("suspect", False))
        for job in jobs:
            self._listener.start(job)

    def _note_error(self, error: Error) -> None:
        if not (self._listener.stopping or isinstance(error, SessionExpired) or error.code == "Lost"):
            self._listener.fail(error)

    def _settle(self, finish: _Finish, result: Json) -> None:
        job, state = finish.job, result["state"]
        for warning in result.get("warnings", ()):
            log.warning("job %s: %s", job.id, warning)
        if state == "held":
            problem = result["problem"]
            # A switch-over waits for claims, so their holders must not wait for the switch-over.
            temporary = problem["status"] in (429, 503, 504) and problem.get("reason") != "read-only"
            if temporary and not job.grant.was_lost:
                self.stall(self._repeat(finish))
            else:
                self._give_up([finish], problem["detail"])
            return
        if state == "failed" and self._policy.failed_queue:
            log.error("job %s was moved to the failed queue %s", job.id, self._policy.failed_queue)
        elif state == "failed":
            log.error("job %s has failed for good", job.id)
        elif state == "lost" and finish.action != "refund":
            log.warning("job %s was lost after its handler had ended, and may be delivered again", job.id)
        job.contender.forget(acknowledged=finish.action == "ack" and state in ("done", "repeated"))

    async def _repeat(self, finish: _Finish) -> None:
        await asyncio.sleep(RETRY_MIN)
        self._finished.append(finish)

    def _give_up(self, finishes: list[_Finish], cause: object) -> None:
        while finishes:
            job = finishes.pop().job
            log.warning("cannot finish job %s, which may be delivered again: %s", job.id, cause)
            self.release(job, REJECTION_PAUSE if job.grant.valid() else 0)
