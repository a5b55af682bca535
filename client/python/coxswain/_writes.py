"""Writes, and the record of their outcomes that the holds around them keep."""

import asyncio
import json
from collections.abc import Mapping, Sequence
from contextvars import ContextVar

from ._errors import OutcomeUnknown, SessionExpired
from ._session import VALID_SHARE, Grant, Sessions
from ._transport import Request, Response, Transport
from ._values import Outcome, outcome_of
from .op import Op

enclosing: ContextVar[tuple[Grant, ...]] = ContextVar("enclosing", default=())
"""The holds whose loss cancels the current task."""


async def write(transport: Transport, request: Request, grant: Grant | None = None) -> Response:
    """Apply request exactly once.

    It counts as unsettled while it is in flight. It remains so for grant if its outcome is unknown,
    and for the enclosing holds if a cancellation hides that from the caller.
    """
    around = [outer for outer in enclosing.get() if outer is not grant]
    settled = [*around, grant] if grant else around
    for hold in settled:
        hold.unsettled += 1
    try:
        return await transport.write(request)
    except asyncio.CancelledError:
        if request.uncertain:
            settled = [outer for outer in around if not outer.was_lost]
        raise
    except OutcomeUnknown:
        settled = around
        raise
    finally:
        for hold in settled:
            hold.unsettled -= 1


async def transact(
    sessions: Sessions, path: str, branches: Mapping[str, Sequence[Op]], grant: Grant | None = None
) -> Outcome:
    body = json.dumps({name: [op.body for op in ops] for name, ops in branches.items()}).encode()
    request = Request("POST", path, body=body, headers={"Coxswain-Hold": grant.token} if grant else {})
    if grant:  # an outage must not fail the write while the hold lasts
        request.timeout_min = grant.session.ttl * VALID_SHARE + 1
    session = None
    if any(op.needs_session for ops in branches.values() for op in ops):
        session = grant.session if grant else await sessions.get(persistent=False)
        request.headers |= session.header
    try:
        return outcome_of((await write(sessions.transport, request, grant)).body)
    except (SessionExpired, OutcomeUnknown) as e:
        if session and SessionExpired in (type(e), type(e.__cause__)):
            session.end("the session has expired")
        raise
