"""Writes, and the record of their outcomes that the holds around them keep."""

import asyncio
import json
from collections.abc import Mapping, Sequence
from contextvars import ContextVar
from typing import Protocol

from ._errors import OutcomeUnknown, SessionExpired
from ._session import VALID_SHARE, Grant, Session, Sessions
from ._transport import Request, Response
from ._values import Json, Outcome, outcome_of
from .op import Op

_entered: ContextVar[tuple[Grant, ...]] = ContextVar("entered", default=())


def enclosing() -> list[Grant]:
    """Return the holds whose with blocks contain the current code."""
    return [grant for grant in _entered.get() if grant.blocks]


def enter_block(grant: Grant) -> None:
    outer = [each for each in enclosing() if each is not grant]
    grant.blocks += 1
    _entered.set((*outer, grant))


def leave_block(grant: Grant) -> None:
    grant.blocks -= 1  # a finalizer may end a block, so it must set no context variable; see _owners


def involved(grant: Grant | None) -> set[Grant]:
    """Return the holds whose work includes a write that is made here, through grant if there is one."""
    return {grant, *grant.outer, *enclosing()} if grant else set(enclosing())


class Writer(Protocol):
    async def write(self, request: Request) -> Response: ...


async def write(writer: Writer, request: Request, grant: Grant | None = None, commits: int = 0) -> Response:
    """Apply request exactly once, and then add commits to the holds involved.

    It counts as unsettled while it is in flight. A commit remains so if its outcome is unknown, and
    another write if the loss of a hold has cancelled it, which hides that from the caller. A signal
    handler can raise between any two statements, so a commit is counted before it is settled.
    """
    holds = involved(grant)
    for hold in holds:
        hold.unsettled += 1
    try:
        response = await writer.write(request)
    except BaseException as e:
        for hold in holds:
            hidden = hold.was_lost and isinstance(e, asyncio.CancelledError)
            if not (request.uncertain and (grant or hidden)):
                hold.unsettled -= 1
        raise
    for hold in holds:
        hold.commits += commits
        hold.unsettled -= 1
    return response


def holder_timeout(session: Session) -> float:
    """Return a timeout with which an outage does not fail a write while the session's holds last."""
    return session.ttl * VALID_SHARE + 1


def guarded(grant: Grant, path: str, body: bytes | None = None) -> Request:
    """Return a write that requires the hold."""
    timeout = holder_timeout(grant.session)
    request = Request("POST", path, body=body, headers={"Coxswain-Hold": grant.token}, timeout_min=timeout)
    request.outlasts_throttling = grant.is_job and grant.ending
    return request


def body_of(op: Op) -> Json:
    if not isinstance(op, Op):
        raise TypeError(f"want operations as separate arguments, as in *ops, not a {type(op).__name__}")
    return op.body


async def transact(
    sessions: Sessions, path: str, branches: Mapping[str, Sequence[Op]], grant: Grant | None = None
) -> Outcome:
    return outcome_of(await post_operations(sessions, path, branches, grant))


async def post_operations(
    sessions: Sessions, path: str, branches: Mapping[str, Sequence[Op]], grant: Grant | None, **fields: Json
) -> Json:
    """Like transact, with further fields in the request. It returns the whole response."""
    body = json.dumps({name: [body_of(op) for op in ops] for name, ops in branches.items()} | fields).encode()
    request = guarded(grant, path, body) if grant else Request("POST", path, body=body)
    session = None
    if any(op.needs_session for ops in branches.values() for op in ops):
        session = grant.session if grant else await sessions.get(persistent=False)
        session.has_ephemerals = True
        request.headers |= session.header
    commits = 1 if grant and branches["then"] else 0
    try:
        return (await write(sessions.transport, request, grant, commits)).body
    except (SessionExpired, OutcomeUnknown) as e:
        if session and SessionExpired in (type(e), type(e.__cause__)):
            session.end("the session has expired")
        raise
