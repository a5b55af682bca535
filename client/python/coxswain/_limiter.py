"""A rate limiter for asyncio. The blocking one wraps it."""

import asyncio
import math
import time
from collections.abc import Callable

from ._contender import LAST_ATTEMPT
from ._errors import Unavailable, WaitTimeout
from ._session import POLL
from ._transport import Request, Transport, recipe_resource

PAUSE_MIN = 0.1  # between the requests of one wait
SLACK = 1.0  # by how much the tokens' due time must recede to show that others have reserved them

# The server lets a request reserve behind a backlog of 30 s plus a tenth of the time that it has
# waited. A request that may last this many times the backlog therefore gets its turn.
BACKLOGS = 11
WAIT_MAX = 1e6  # seconds; a tiny rate would otherwise exceed the longest duration that the server parses


class RateLimiter:
    """A token bucket that all clients share. It needs no session."""

    def __init__(self, transport: Callable[[], Transport], name: str, rate: float, burst: int) -> None:
        self._transport = transport  # a forked child has its own
        self._url = recipe_resource("limiters", name, nested=False)
        self._limit = {"rate": rate, "burst": burst}

    async def allow(self, take: int = 1) -> bool:
        """Take tokens if they are available now, and report whether it did."""
        return bool((await self._transport().call(self._request(take))).body["granted"])

    async def wait(self, take: int = 1, *, timeout: float | None = None) -> None:
        """Wait for tokens. Raise WaitTimeout as soon as they cannot be had within timeout seconds."""
        if timeout is not None and not timeout >= 0:
            raise ValueError(f"timeout must not be negative, not {timeout}")
        transport = self._transport()
        began, longest, due = time.monotonic(), POLL, math.inf
        deadline = began + (math.inf if timeout is None else timeout)
        try:
            async with asyncio.timeout(None if timeout is None else timeout + LAST_ATTEMPT):
                while True:
                    request = self._request(take)
                    wait = min(max(deadline - time.monotonic(), 0), longest)
                    request.wait, request.persistent = wait, True
                    response = (await transport.call(request)).body
                    if response["granted"]:
                        return
                    now = time.monotonic()
                    needed, left = response["retry_ms"] / 1000, deadline - now
                    if needed > left:
                        break
                    due = min(due, now + needed)
                    if now + needed > due + SLACK:  # only a long request can queue behind the others
                        longest = min(max(BACKLOGS * needed, POLL), WAIT_MAX)
                    # The limit may be raised meanwhile, or others may reserve, so a long wait asks again.
                    pause = min(needed - longest / 2, max(now - began, SLACK), POLL)
                    await _pause(transport, min(max(pause, PAUSE_MIN), left))
        except TimeoutError:
            raise Unavailable(
                f"gave up waiting for {self._url}; last error: {transport.last_failure}"
            ) from None
        raise WaitTimeout(f"{self._url} has no tokens within {timeout:g} s")

    async def set_limit(self, rate: float, burst: int) -> None:
        """Store a limit, which then overrides the limits that the limiter's users pass."""
        await self._transport().call(Request("PUT", self._url, {"rate": rate, "burst": burst}))

    def _request(self, take: int) -> Request:
        """A retry may waste tokens, but cannot exceed the rate."""
        return Request("POST", self._url, self._limit | {"take": take})


async def _pause(transport: Transport, seconds: float) -> None:
    """Sleep, but no longer than until the client is closed."""
    timer = transport.spawn(asyncio.sleep(seconds))
    try:
        await asyncio.wait([timer])
    finally:
        timer.cancel()
