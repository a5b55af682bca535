"""The decisions about what an error means. Both clients test them against one table of cases."""

from typing import Literal, NamedTuple

Cause = Literal[
    "unreachable",  # no connection
    "untrusted",  # one side rejected the other's certificate
    "broken",  # a new connection ended, or the response was malformed
    "silent",  # no response, neither to this request nor to others
    "slow",  # no response, although the server responds to other requests
    "stale",  # a reused connection ended
    "local",  # this process lacks a resource, such as file descriptors
    "aborted",  # by a failover, the call's timeout or close
]
Action = Literal["retry", "switch", "reload", "fail"]
ABOUT_REQUEST = (413, 414, 429, 431)  # a proxy that works has found the request too large or too frequent


class Verdict(NamedTuple):
    action: Action
    """Retry on this server, retry on the next one, retry if the credentials have changed, or fail."""
    uncertain: bool
    """Whether this attempt or an earlier one may have been applied."""


def after_failure(cause: Cause, sent: bool, uncertain: bool) -> Verdict:
    """Judge an attempt that got no response."""
    action: Action = "switch" if cause in ("unreachable", "untrusted", "broken", "silent") else "retry"
    return Verdict(action, uncertain or (sent and cause != "untrusted"))


def after_response(status: int, code: str, outcome: str | None, uncertain: bool, reached: bool) -> Verdict:
    """Judge an error response. Its code is empty if it came from a proxy.

    Once a server has been reached, the address is known to be right, so a proxy's response means an outage.
    """
    proxy_failed = not code and (status >= 500 or (reached and status not in ABOUT_REQUEST))
    unknown = outcome == "unknown" or code in ("AlreadyApplied", "Forgotten") or proxy_failed
    # NotReached comes from an up-to-date server, so the others would report it too.
    if proxy_failed or (status in (502, 503, 504) and code != "NotReached"):
        return Verdict("switch", uncertain or unknown)
    if status == 429 or code == "SessionMoved":
        return Verdict("retry", uncertain or unknown)
    # These are recorded under the idempotency key, or every attempt gets them.
    conclusive = code in ("BadArguments", "QuotaExceeded") or (bool(code) and status in (404, 409, 412, 413))
    return Verdict("reload" if status == 401 else "fail", unknown or (uncertain and not conclusive))


def after_block(lost: bool, unsettled: bool, raised_unknown: bool) -> Literal["keep", "lost", "unknown"]:
    """Decide how work under a hold ends: with its own result or error, HoldLost, or OutcomeUnknown.

    unsettled means that the outcome of one of its writes is unknown.
    """
    if raised_unknown or not lost:
        return "keep"
    return "unknown" if unsettled else "lost"
