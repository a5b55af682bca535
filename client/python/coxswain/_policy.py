"""The options of consume, and what they mean for one job."""

import math
from dataclasses import dataclass
from typing import TypedDict

from ._transport import recipe_resource
from ._values import Json

RETRY_DELAY = 1.0
MAX_RETRY_DELAY = 600.0
DELAY_MAX = (2**40 - 1) // 1000  # the server's limit, about 34 years
STOP_TIMEOUT = 25.0  # Kubernetes kills a process after 30 s


class WorkerOptions(TypedDict, total=False):
    """Durations are in seconds, and None stands for the default."""

    concurrency: int | None
    """How many jobs run at a time; by default one."""
    max_attempts: int | None
    """How many deliveries a job gets before it moves to failed_queue; by default there is no limit."""
    failed_queue: str | None
    """Required with max_attempts."""
    retry_delay: float | None
    """The delay after a job's first attempt, by default 1. It doubles with each further attempt."""
    max_retry_delay: float | None
    """Where the delay stops growing; by default 600, or retry_delay if that is longer."""
    stop_timeout: float | None
    """How long running jobs may take after stop is set; by default 25."""


@dataclass(frozen=True)
class Policy:
    concurrency: int
    max_attempts: float
    failed_queue: str | None
    retry_delay: float
    max_retry_delay: float
    stop_timeout: float

    def delay_after(self, attempt: int) -> float:
        return min(self.retry_delay * 2.0 ** min(attempt - 1, 64), self.max_retry_delay)

    def is_suspect(self, item: Json) -> bool:
        """Report whether a claimed item may have crashed its worker. See recipes/queue_gate.go."""
        _, retried, earlier = item["path"].rpartition("/")[2].rpartition("-retry-")
        interruptions: int = item["attempt"] - 1 - (int(earlier) if retried and earlier.isdigit() else 0)
        return interruptions >= (1 if item["attempt"] >= self.max_attempts - 1 else 2)


def policy_of(queue: str, options: WorkerOptions) -> Policy:
    given: Json = {name: value for name, value in options.items() if value is not None}
    if unknown := options.keys() - WorkerOptions.__annotations__:
        raise TypeError(f"consume() got an unexpected keyword argument {min(unknown)!r}")

    def number(name: str, default: float, least: float, most: float = math.inf, whole: bool = False) -> Json:
        value = given.get(name, default)
        kind = int if whole else int | float
        if name in given and (isinstance(value, bool) or not isinstance(value, kind)):
            raise TypeError(f"{name} must be {'an integer' if whole else 'a number'}, not {value!r}")
        if not least <= value <= most:
            bounds = f"at least {least}" if most == math.inf else f"from {least} to {most}"
            raise ValueError(f"{name} must be {bounds}, not {value}")
        return value

    failed = given.get("failed_queue")
    if ("max_attempts" in given) != (failed is not None):
        raise ValueError("max_attempts and failed_queue must be given together")
    if failed is not None and not isinstance(failed, str):
        raise TypeError(f"failed_queue must be a queue's name, not {failed!r}")
    if failed is not None and queue_resource(failed) == queue_resource(queue):
        raise ValueError("failed_queue must differ from the queue that is consumed")
    delay = number("retry_delay", RETRY_DELAY, 0.001, DELAY_MAX)
    return Policy(
        concurrency=number("concurrency", 1, 1, whole=True),
        max_attempts=number("max_attempts", math.inf, 1, whole=True),
        failed_queue=failed,
        retry_delay=delay,
        max_retry_delay=number("max_retry_delay", max(delay, MAX_RETRY_DELAY), delay, DELAY_MAX),
        stop_timeout=number("stop_timeout", STOP_TIMEOUT, 0),
    )


def queue_resource(name: str) -> str:
    return recipe_resource("queues", name, nested=False)
