"""The client's exceptions, and their mapping from the server's problem documents."""

import re
from collections.abc import Mapping
from typing import Any


class Error(Exception):
    """The base of all errors. Except for OutcomeUnknown, the failed call changed nothing."""

    code: str = ""
    """The server's stable error code, or empty if the client raised the error."""
    path: str | None = None
    """The node at fault."""
    operation: int | None = None
    """The index of the failed operation in its branch of a transaction."""
    zxid: int = 0
    """The transaction as of which get found no node."""


class BadRequest(Error):
    """An argument is invalid or too large."""


class NoNode(Error):
    """The node or configuration does not exist."""


class NodeExists(Error):
    """The node exists already."""


class NotEmpty(Error):
    """The node has children."""


class Conflict(Error):
    """A version, czxid or mzxid guard failed."""


class Invalid(Error):
    """A configuration's value is not JSON or violates its schema, or the schema itself is invalid."""


class AuthFailed(Error):
    """The credentials, or the server's certificate, were rejected."""


class NoAuth(Error):
    """The user lacks a permission."""


class NoSpace(Error):
    """The cluster is out of disk or memory, or a quota is used up."""


class SessionExpired(Error):
    """The session has ended with its ephemeral nodes. The next call opens a new one."""


class HoldLost(Error):
    """A lock, leadership, permit or queue item is no longer certain to be held."""

    commits: int = 0
    """Earlier commits, also through nested holds, which remain applied. Do not repeat their work."""


class WaitTimeout(Error, TimeoutError):
    """Others kept the lock, or the queue stayed empty, until the timeout."""


class Unavailable(Error):
    """No server completed the request within the client's timeout."""


class OutcomeUnknown(Unavailable):
    """The write may have been applied, or may still be, but at most once."""


class Closed(Error):
    """The client was closed."""


_BY_CODE: dict[str, type[Error]] = {
    "NoNode": NoNode,
    "NoVersion": NoNode,
    "NodeExists": NodeExists,
    "NotEmpty": NotEmpty,
    "BadVersion": Conflict,
    "Mismatch": Conflict,
    "Invalid": Invalid,
    "NotJSON": Invalid,
    "SessionExpired": SessionExpired,
    "HoldLost": HoldLost,
}
_BY_STATUS: dict[int, type[Error]] = {
    400: BadRequest,
    401: AuthFailed,
    403: NoAuth,
    413: BadRequest,
    507: NoSpace,
}
# The server's hints name query parameters, which callers cannot set.
_HINTS = {
    r": \?parents=true ": ": parents=True ",
    r"; \?namespace=(\S+) ": r'; Client(namespace="\1") ',
    r", or use \?replace=true$": ", or use another id",
}


def from_problem(status: int, problem: Mapping[str, Any]) -> Error:
    code, detail = problem["code"], problem.get("detail", "")
    for hint, replacement in _HINTS.items():
        detail = re.sub(hint, replacement, detail)
    error = (_BY_CODE.get(code) or _BY_STATUS.get(status, Error))(detail)
    error.code, error.path, error.operation = code, problem.get("path"), problem.get("operation")
    return error
