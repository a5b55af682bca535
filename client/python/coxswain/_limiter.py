"""A rate limiter for asyncio. The blocking one wraps it."""

import asyncio
import math
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass

from ._contender import LAST_ATTEMPT
from ._direct import enter_loop
from ._errors import Unavailable, WaitTimeout
from ._session import POLL
from ._transport import Request, Transport, recipe_resource

PAUSE_MIN = 0.1  # between the requests of one wait
SLACK = 1.0  # by how much the tokens' due time must recede to show that others have reserved them

# The server lets a request reserve behind a backlog of 30 s plus a tenth of the time that it has
# waited. A request that may last this many times the backlog therefore gets its turn.
BACKLOGS = 11
WAIT_MAX = 1e6  # seconds; a tiny rate would otherwise exceed the longest duration that the server parses


@dataclass(frozen=True)
class Attempt:
    """The result of RateLimiter.attempt. It is true if the tokens were taken."""

    granted: bool
    retry_after: float
    """After a refusal, the seconds until the tokens are available, unless others take them first."""

    def __bool__(self) -> bool:
        return self.granted


class RateLimiter:
    """A token bucket that all clients share. It needs no session."""

    def __init__(self, transport: Callable[[], Transport], name: str, rate: float, burst: int) -> None:
        self._transport = transport  # a forked child has its own
        self._url = recipe_resource("limiters", name, nested=False)
        self._limit = {"rate": rate, "burst": burst}

    async def allow(self, take: int = 1, *, timeout: float | None = None) -> bool:
        """Take tokens if they are available now, and report whether it did. See attempt."""
        return (await self.attempt(take, timeout=timeout)).granted

    async def attempt(self, take: int = 1, *, timeout: float | None = None) -> Attempt:
        """Like allow, but a refusal tells how long to wait.

        Raise Unavailable if no server responds within timeout seconds, by default the client's.
        """
        transport, request = self._transport(), self._request(take)
        if timeout is None:
            response = (await transport.call(request)).body
        elif not timeout > 0:
            raise ValueError(f"timeout must be positive, not {timeout}")
        else:
            await enter_loop()
            async with self._unavailable_after(timeout):
                response = (await transport.call(request)).body
        return Attempt(True, 0) if response["granted"] else Attempt(False, response["retry_ms"] / 1000)

    async def wait(self, take: int = 1, *, timeout: float | None = None) -> None:
        """Wait for tokens. Raise WaitTimeout as soon as they cannot be had within timeout seconds."""
        if timeout is not None and not timeout >= 0:
            raise ValueError(f"timeout must not be negative, not {timeout}")
        transport = self._transport()
        began, longest, due = time.monotonic(), POLL, math.inf
        deadline = began + (math.inf if timeout is None else timeout)
        async with self._unavailable_after(None if timeout is None else timeout + LAST_ATTEMPT):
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
        raise WaitTimeout(f"{self._url} has no tokens within {timeout:g} s")

    async def set_limit(self, rate: float, burst: int) -> None:
        """Store a limit, which then overrides the limits that the limiter's users pass."""
        await self._transport().call(Request("PUT", self._url, {"rate": rate, "burst": burst}))

    @asynccontextmanager
    async def _unavailable_after(self, seconds: float | None) -> AsyncIterator[None]:
        try:
            async with asyncio.timeout(seconds):
                yield
        except TimeoutError:
            reason = self._transport().last_failure
            raise Unavailable(f"gave up waiting for {self._url}; last error: {reason}") from None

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
