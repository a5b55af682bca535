"""Failed jobs and schedules, and their decoding from the HTTP API's JSON."""

import traceback
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import NamedTuple
from urllib.parse import quote

from ._errors import NoNode
from ._transport import Request, Transport, node_resource, recipe_resource
from ._values import Json, _Payload, data_of

ERROR_BYTES_MAX = 1024  # the server stores no more
CAUSES_MAX = 5


class Enqueued(NamedTuple):
    """The result of try_enqueue. It is true if the job was added."""

    id: str
    added: bool

    def __bool__(self) -> bool:
        return self.added


@dataclass(frozen=True)
class JobError:
    """Why one attempt of a job failed."""

    attempt: int
    time: datetime
    error: str


@dataclass(frozen=True)
class FailedJob(_Payload):
    """A job that has failed permanently."""

    id: str
    data: bytes
    origin: str
    """The path of the queue to which the job was added."""
    attempts: int
    errors: tuple[JobError, ...]
    """The errors of the last five failed attempts, oldest first."""


@dataclass(frozen=True)
class Schedule:
    name: str
    cron: str
    zone: str
    priority: int
    run_missed: bool
    next: datetime
    overdue: bool
    """The next run is more than a minute late, as when the queue has no worker."""


def queue_resource(name: str) -> str:
    return recipe_resource("queues", name, nested=False)


def schedule_resource(queue: str, name: str) -> str:
    if name in ("", ".", ".."):
        raise ValueError(f"invalid schedule name {name!r}")
    return f"{queue_resource(queue)}/schedules/{quote(name, safe='')}"


def time_of(ms: int) -> datetime:
    return datetime.fromtimestamp(ms / 1000, UTC)


def schedule_of(body: Json) -> Schedule:
    rule = body["name"], body["cron"], body["zone"], body["priority"], body.get("run_missed", False)
    return Schedule(*rule, time_of(body["next_ms"]), body.get("overdue", False))


def job_errors_of(body: Json) -> tuple[JobError, ...]:
    return tuple(JobError(e["attempt"], time_of(e["time_ms"]), e["error"]) for e in body.get("errors", ()))


def error_text(error: BaseException | str) -> str:
    """Return what to store as a job's error: the message and those of its causes, as valid UTF-8."""
    text = _describe(error, CAUSES_MAX) if isinstance(error, BaseException) else str(error)
    return text.encode(errors="replace")[:ERROR_BYTES_MAX].decode(errors="ignore")


def _describe(error: BaseException, depth: int) -> str:
    text = "".join(traceback.format_exception_only(error)).strip()  # it tolerates a faulty __str__
    cause = error.exceptions[0] if isinstance(error, BaseExceptionGroup) else error.__cause__
    return text if cause is None or depth == 0 else f"{text}; caused by {_describe(cause, depth - 1)}"


async def failed_jobs(transport: Transport, queue: str) -> list[FailedJob]:
    jobs: list[FailedJob] = []
    after = None
    while True:
        query = {"state": "failed", "after": after}
        page = (await transport.call(Request("GET", queue_resource(queue) + "/items", query))).body
        for item in page["items"]:
            with suppress(NoNode):  # it has left meanwhile
                data = await _data_of_listed(transport, item)
                jobs.append(
                    FailedJob(item["id"], data, item["origin"], item["attempts"], job_errors_of(item))
                )
        if not (after := page["next"].get("failed")):
            return jobs


async def _data_of_listed(transport: Transport, item: Json) -> bytes:
    """Read the data if the listing omits it for its size."""
    if item["bytes"] and "text" not in item and "base64" not in item:
        item = (await transport.call(Request("GET", node_resource("nodes", item["path"])))).body
    return data_of(item)
