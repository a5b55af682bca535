"""Client for the coxswain coordination service.

Client blocks and is safe for use by several threads; coxswain.aio.Client is the same for asyncio.
Both retry, fail over and renew their session by themselves, and apply each write exactly once.
"""

from . import aio, op
from ._blocking import Cache, Client, Hold, Item, Lock, RateLimiter, Registration, Watch
from ._configs import Config, ConfigVersion
from ._errors import (
    AuthFailed,
    BadRequest,
    Closed,
    Conflict,
    Error,
    HoldLost,
    Invalid,
    NoAuth,
    NodeExists,
    NoNode,
    NoSpace,
    NotEmpty,
    OutcomeUnknown,
    SessionExpired,
    Unavailable,
    WaitTimeout,
)
from ._jobs import JobStatus
from ._limiter import Attempt
from ._policy import WorkerOptions
from ._queues import Enqueued, FailedJob, JobError, Schedule
from ._state import State
from ._values import Claim, Event, Instance, Leader, Node, Outcome, Result, Stat

__all__ = [
    "Attempt",
    "AuthFailed",
    "BadRequest",
    "Cache",
    "Claim",
    "Client",
    "Closed",
    "Config",
    "ConfigVersion",
    "Conflict",
    "Enqueued",
    "Error",
    "Event",
    "FailedJob",
    "Hold",
    "HoldLost",
    "Instance",
    "Invalid",
    "Item",
    "JobError",
    "JobStatus",
    "Leader",
    "Lock",
    "NoAuth",
    "NoNode",
    "NoSpace",
    "Node",
    "NodeExists",
    "NotEmpty",
    "Outcome",
    "OutcomeUnknown",
    "RateLimiter",
    "Registration",
    "Result",
    "Schedule",
    "SessionExpired",
    "Stat",
    "State",
    "Unavailable",
    "WaitTimeout",
    "Watch",
    "WorkerOptions",
    "aio",
    "op",
]
