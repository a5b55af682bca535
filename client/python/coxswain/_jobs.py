"""Looking up one job, and waiting for its end."""

import asyncio
import time
from dataclasses import dataclass
from typing import Literal
from urllib.parse import quote

from ._contender import STEP_MIN
from ._direct import enter_loop
from ._errors import BadRequest
from ._queues import JobError, job_errors_of, queue_resource
from ._session import POLL
from ._transport import Request, Transport
from ._values import Json, data_of

ENDED = ("failed", "finished", "cancelled", "unknown")


@dataclass(frozen=True)
class JobStatus:
    id: str
    """What enqueue returned."""
    state: Literal["ready", "delayed", "claimed", "blocked", "failed", "finished", "cancelled", "unknown"]
    """unknown means that the job is not in the queue and has no record, so it may never have run."""
    attempts: int
    errors: tuple[JobError, ...]
    """The errors of the last five failed attempts, oldest first, while the job is in the queue."""
    progress: bytes | None
    """What the running attempt has last reported."""
    result: bytes | None
    """What the handler has passed to finish."""
    result_dropped: bool
    """The job has finished, but the cluster had no space for its result."""


def _status_of(body: Json) -> JobStatus:
    progress, result = (data_of(body[name]) if name in body else None for name in ("progress", "result"))
    dropped = body.get("result_dropped", False)
    return JobStatus(
        body["id"], body["state"], body["attempts"], job_errors_of(body), progress, result, dropped
    )


async def look_up(transport: Transport, queue: str, id: str, wait: float) -> JobStatus:
    if not wait >= 0:
        raise ValueError(f"wait must not be negative, not {wait}")
    if id in ("", ".", ".."):
        raise BadRequest(f"invalid job ID {id!r}")
    if wait:
        await enter_loop()
    url, deadline = f"{queue_resource(queue)}/jobs/{quote(id, safe='')}", time.monotonic() + wait
    while True:
        step = min(max(deadline - time.monotonic(), 0), POLL)
        request = Request("GET", url, wait=step, timeout_min=step + transport.settings.timeout)
        status = _status_of((await transport.call(request)).body)
        if status.state in ENDED or time.monotonic() >= deadline:
            return status
        await asyncio.sleep(min(request.created + STEP_MIN, deadline) - time.monotonic())
