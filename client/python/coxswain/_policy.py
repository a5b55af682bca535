"""The options of consume."""

import math
from dataclasses import dataclass
from typing import TypedDict

from ._queues import queue_resource
from ._values import Json, delay_text

RETRY_DELAY = 1.0
DELAY_MAX = (2**40 - 1) // 1000  # the server's limit, about 34 years
STOP_TIMEOUT = 25.0  # Kubernetes kills a process after 30 s


class WorkerOptions(TypedDict, total=False):
    """Durations are in seconds, and None stands for the default."""

    concurrency: int | None
    """How many jobs run at a time; by default one."""
    max_attempts: int | None
    """How many deliveries a job gets before it fails; by default there is no limit."""
    failed_queue: str | None
    """A queue to which failed jobs move. By default they stay in their own; see failed_jobs."""
    retry_delay: float | None
    """The delay after a job's first attempt, by default 1. It doubles with each further attempt."""
    max_retry_delay: float | None
    """Where the delay stops growing; by default 600, or retry_delay if that is longer."""
    stop_timeout: float | None
    """How long running jobs may take after stop is set; by default 25."""
    timeout: float | None
    """How long one attempt may take; by default there is no limit. The handler is then interrupted, and
    its attempt fails. If it is still running stop_timeout later, consume raises Error."""


@dataclass(frozen=True)
class Policy:
    url: str
    query: Json
    """The options from which the server decides what happens to a failing job."""
    failed_queue: str | None
    concurrency: int
    stop_timeout: float
    timeout: float
    """0 means no limit."""


def policy_of(queue: str, options: WorkerOptions) -> Policy:
    given: Json = {name: value for name, value in options.items() if value is not None}
    if unknown := options.keys() - WorkerOptions.__annotations__:
        raise TypeError(f"consume() got an unexpected keyword argument {min(unknown)!r}")

    def number(name: str, default: Json, least: float, most: float = math.inf, whole: bool = False) -> Json:
        if name not in given:
            return default
        value, kind = given[name], int if whole else int | float
        if isinstance(value, bool) or not isinstance(value, kind):
            raise TypeError(f"{name} must be {'an integer' if whole else 'a number'}, not {value!r}")
        if not least <= value <= most:
            bounds = f"at least {least}" if most == math.inf else f"from {least} to {most}"
            raise ValueError(f"{name} must be {bounds}, not {value}")
        return value

    failed = given.get("failed_queue")
    if failed is not None and not isinstance(failed, str):
        raise TypeError(f"failed_queue must be a queue's name, not {failed!r}")
    if failed is not None and queue_resource(failed) == queue_resource(queue):
        raise ValueError("failed_queue must differ from the queue that is consumed")
    delay = number("retry_delay", 0, 0.001, DELAY_MAX)
    query = {
        "max_attempts": number("max_attempts", None, 1, whole=True),
        "retry_delay": delay_text(delay),
        "max_retry_delay": delay_text(number("max_retry_delay", 0, delay or RETRY_DELAY, DELAY_MAX)),
        "to": failed,
    }
    concurrency = number("concurrency", 1, 1, whole=True)
    timeouts = number("stop_timeout", STOP_TIMEOUT, 0), number("timeout", 0, 0)
    return Policy(queue_resource(queue), query, failed, concurrency, *timeouts)
