"""What an asyncio program gets while it holds a job."""

import base64
import math
from collections.abc import Awaitable

from ._contender import Contender
from ._holds import Hold
from ._queues import error_text, job_errors_of, time_of
from ._session import Grant
from ._state import log
from ._transport import Response
from ._values import Data, Json, Result, _Payload, data_of, delay_text, outcome_of, to_bytes
from ._writes import guarded, post_operations, write
from .op import Op


class Item(Hold, _Payload):
    """A claimed job. Unless it is acknowledged, it returns to the queue."""

    def __init__(self, contender: Contender, grant: Grant) -> None:
        super().__init__(contender, grant)
        state: Json = contender.state
        self.path: str = state["path"]
        self.id: str = state["id"]
        """What enqueue returned. Unlike path, it never changes, so it can serve as an idempotency key."""
        self.data = data_of(state)
        self.attempt: int = state["attempt"]
        """Counts deliveries, from 1. An earlier one may have been partly processed."""
        self.origin: str = state["origin"]
        """The path of the queue to which the job was added."""
        self.errors = job_errors_of(state)
        """The errors of the last five failed attempts, oldest first."""
        self.due = time_of(state["due_ms"]) if "due_ms" in state else None
        """The time for which a schedule added the job, if one did."""

    @property
    def acknowledged(self) -> bool:
        return self._contender.acknowledged

    async def ack(self, *ops: Op) -> tuple[Result, ...]:
        """Remove the job and apply ops atomically, so that they take effect exactly once."""
        results = await self._write_last(lambda: self._transact(self._contender.path + "/ack", ops))
        self._contender.forget(acknowledged=True)
        return results

    async def finish(self, result: Data, *ops: Op, keep: float | None = None) -> tuple[Result, ...]:
        """Like ack, but also store a result of up to 64 KiB, for keep seconds or ten minutes.

        Client.job returns it. If the cluster has no space for it, it is dropped with a warning.
        """

        def send() -> Awaitable[Json]:
            fields: Json = {"result": {"base64": base64.b64encode(to_bytes(result)).decode()}}
            if keep is not None:
                fields["keep"] = f"{math.ceil(keep * 1000)}ms"
            sessions, path = self._contender.sessions, self._contender.path + "/ack"
            return post_operations(sessions, path, {"then": ops}, self._grant, **fields)

        response = await self._write_last(send)
        self._contender.forget(acknowledged=True)
        self._log_warnings(response)
        return outcome_of(response).results

    async def progress(self, data: Data) -> None:
        """Store up to 64 KiB for Client.job until this attempt ends. A lack of space is only logged."""
        request = guarded(self._grant, self._contender.path + "/progress", to_bytes(data))
        self._log_warnings((await self._write(lambda: self._grant.session.transport.call(request))).body)

    async def retry(self, delay: float) -> None:
        """End the hold, and make the job available again after delay seconds. This uses an attempt."""
        self._tried_to_end = True  # even if delay is invalid
        await self._end_with("/release", {"delay": delay_text(delay)})

    async def postpone(self, delay: float) -> None:
        """Like retry, but use no attempt."""
        self._tried_to_end = True
        await self._end_with("/release", {"refund": True, "delay": delay_text(delay) or "0s"})

    async def fail(self, error: BaseException | str) -> None:
        """Store error, and fail the job without further attempts.

        If the worker has a failed_queue, the job moves there.
        """
        self._tried_to_end = True
        result = await self._end_with(
            "/fail", {"to": self._contender.failed_queue}, error_text(error).encode()
        )
        self._log_warnings(result)

    def _log_warnings(self, response: Json) -> None:
        transport = self._grant.session.transport
        for warning in response.get("warnings", ()):
            repeats = "feature level" in warning  # for every job
            if not (repeats and transport.reported_level):
                log.warning("job %s: %s", self.id, warning)
            transport.reported_level |= repeats

    async def _end_with(self, route: str, query: Json, body: bytes | None = None) -> Json:
        def send() -> Awaitable[Response]:
            request = guarded(self._grant, self._contender.path + route, body)
            request.query |= query
            return write(self._grant.session.transport, request, self._grant)

        response = await self._write_last(send)
        self._contender.forget(acknowledged=False)
        return response.body
