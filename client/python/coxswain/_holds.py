"""What an asyncio program gets while it holds a lock or a queue item."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from ._contender import Contender
from ._direct import enter_loop
from ._errors import Error, HoldLost, OutcomeUnknown, SessionExpired, Unavailable
from ._outcomes import after_block
from ._session import Grant
from ._values import Result
from ._writes import body_of, enclosing, transact
from .op import Op


class Hold:
    """A lock, leadership, permits or queue item that this client holds.

    The cluster grants it to nobody else while it is valid. A paused process can act on an old check,
    so write with commit, and pass the fence to other systems.
    """

    def __init__(self, contender: Contender, grant: Grant) -> None:
        self._contender, self._grant = contender, grant
        self._remove_entry: Callable[[Hold], bool] = _refuse_release  # its lock replaces that
        self._ended_by_write = False
        self._tried_to_end = False  # with a write, whatever its outcome
        self._end_failure = "no result"  # of the last such write
        grant.outer = tuple(outer for outer in enclosing() if outer.reason is None)
        self.fence: int = grant.fence
        """Exceeds the fence of every earlier holder."""
        self.node = grant.node
        """The ephemeral node that represents the hold. Its czxid is the fence."""

    @property
    def valid(self) -> bool:
        """Whether the hold is certain. It reads the clock, and never becomes true again."""
        return self._grant.valid()

    def check(self) -> None:
        """Raise HoldLost unless the hold is valid, or Closed in a forked child."""
        self._grant.session.transport.check_owned()
        if not self.valid:
            raise self._grant.error()

    async def sleep(self, seconds: float | None = None) -> None:
        """Sleep, by default forever, and raise HoldLost as soon as the hold ends."""
        self.check()
        try:
            async with asyncio.timeout(seconds):
                await self._grant.lost.wait()
        except TimeoutError:
            pass
        self.check()

    async def commit(self, *ops: Op) -> tuple[Result, ...]:
        """Apply ops atomically if the cluster confirms the hold. Otherwise raise HoldLost.

        Deleting the hold's node this way ends the hold, and is no loss.
        """
        if any(_deletes(op, self.node) for op in ops):
            return await self._write_last(lambda: self._transact("/v1/transactions", ops))
        return await self._write(lambda: self._transact("/v1/transactions", ops))

    async def release(self) -> None:
        """Like the lock's release, for exactly this hold, from any task."""
        await self._exit(self._remove_entry(self), None)

    async def _exit(self, last: bool, error: BaseException | None) -> None:
        self._grant.valid()  # notices a lapse
        try:
            if last:
                await self._contender.release()
        except asyncio.CancelledError:  # it replaces this block's error
            if self._grant.unsettled or isinstance(error, OutcomeUnknown):
                for outer in enclosing():
                    outer.unsettled += 1
            raise
        self._conclude(error)

    async def _transact(self, path: str, ops: Sequence[Op]) -> tuple[Result, ...]:
        return (await transact(self._contender.sessions, path, {"then": ops}, self._grant)).results

    async def _write[T](self, send: Callable[[], Awaitable[T]]) -> T:
        self.check()
        try:
            return await send()
        except HoldLost as e:
            self._grant.lose("its node was deleted")
            e.commits = self._grant.commits
            raise

    async def _write_last[T](self, send: Callable[[], Awaitable[T]]) -> T:
        """Like _write, for a write that deletes the hold's node."""
        self._tried_to_end = True
        await enter_loop()
        self._grant.ending = True
        try:
            results = await self._write(send)
        except Error as e:
            self._end_failure = str(e)
            raise
        finally:
            self._grant.ending = False
        self._ended_by_write = True
        self._contender.grant = None  # so the release does not expect the node
        self._grant.confirm_end()
        return results

    def _conclude(self, error: BaseException | None) -> None:
        """Raise what must replace the result of the work, or its error, after the release."""
        grant = self._grant
        if error is None:
            grant.session.transport.check_owned()
        unknown = _find_unknown(error)
        verdict = after_block(grant.was_lost, grant.unsettled > 0, unknown is not None)
        if error and not self._explains(error):
            if grant.was_lost:
                error.add_note(str(grant.error()))
            elif isinstance(error, HoldLost):  # of a nested hold; it now ends this work too
                error.commits = max(error.commits, grant.commits)
                if grant.unsettled:
                    raise OutcomeUnknown(f"a write may have been applied, and {error}") from error
        elif verdict == "unknown":
            raise OutcomeUnknown(f"a write may have been applied, and {grant.error()}") from error
        elif verdict == "lost" and not (isinstance(error, HoldLost) and error.commits >= grant.commits):
            raise grant.error() from error
        elif unknown and isinstance(error, ExceptionGroup):
            raise OutcomeUnknown(str(unknown)) from error

    def _explains(self, error: BaseException) -> bool:
        """Report whether error follows from losing this hold."""
        if isinstance(error, ExceptionGroup):  # from a TaskGroup whose tasks noticed the loss first
            return all(self._explains(e) for e in error.exceptions)
        return isinstance(error, HoldLost | SessionExpired | Unavailable) and self._grant.was_lost


def _refuse_release(job: Hold) -> bool:
    job._tried_to_end = True  # so a handler that catches the error does not acknowledge the job
    job._end_failure = "cannot release a job that belongs to consume; use retry or postpone"
    raise RuntimeError(job._end_failure)


def _deletes(op: Op, node: str) -> bool:
    delete = body_of(op).get("delete")
    if delete is None:
        return False
    below = delete.get("recursive") and node.startswith(delete["path"].rstrip("/") + "/")
    return bool(below or delete["path"] == node)


def _find_unknown(error: BaseException | None) -> Error | None:
    if isinstance(error, BaseExceptionGroup):
        return next(filter(None, map(_find_unknown, error.exceptions)), None)
    return error if isinstance(error, OutcomeUnknown) else None
