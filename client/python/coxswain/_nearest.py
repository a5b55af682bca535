"""The search for a better server: a preferred one or, if there are none, a nearer one.

It has no timer. Requests start each survey and make each move, so an idle client does nothing.

A client that has moved is a guest, and says so in each request. It returns to its home, the server that
it first left, as soon as the new one responds with 429 or fails.
"""

import asyncio
import math
import random
import time
from collections.abc import Awaitable, Callable

from ._settings import Settings

MARGIN = 0.005  # how much nearer a server must be; the zones of a region differ by less
PAUSE_MIN = 4.0  # the mean pause before a survey, which spares short-lived clients; it quadruples
PAUSE_MAX = 60.0
SENT_BACK_PAUSE = 300.0  # replaces it once, after a server has sent the client back
ROUNDS = 3  # in which a server must be better, which noise rarely achieves
ROUND_PAUSE = 0.5
PATIENCE = 2.0  # for which a move waits for the calls in flight
TTL_MIN = 4.0  # a shorter session might not survive a better server that fails at that moment

_random = random.SystemRandom()  # differs between forks and seeded programs

Measure = Callable[[str, float], Awaitable[float]]
"""Returns the round-trip time to a URL if that is below a limit and its server is usable, or infinity."""


def rotation(settings: Settings) -> list[str]:
    """Return the URLs in the order in which to try them."""
    shuffled = _random.sample(settings.urls, len(settings.urls))
    return sorted(shuffled, key=lambda url: url not in settings.preferred)


class Survey:
    """Compares the other servers with the one in use."""

    def __init__(self, url: str, settings: Settings, pause: float = 0) -> None:
        self.rtt = math.inf  # the shortest round trip to url
        self.better: str | None = None
        self.due = math.inf  # when to run, or to move to better; on the monotonic clock
        self.pause = max(pause, PAUSE_MIN)
        self.url, self._preferred = url, settings.preferred
        self._others = [other for other in settings.preferred or settings.urls if other != url]
        if settings.relocate and self._others and url not in settings.preferred and settings.ttl >= TTL_MIN:
            self.postpone()

    @property
    def near(self) -> bool:
        """Whether no other server can be better."""
        return self.rtt <= MARGIN and not self._preferred

    def postpone(self) -> None:
        self.better = None
        self.due = time.monotonic() + self.pause * _random.uniform(0.5, 1.5)
        self.pause = min(4 * self.pause, PAUSE_MAX)

    async def run(self, measure: Measure) -> None:
        better = await self._find(measure)
        if better:
            self.better, self.due = better, time.monotonic()
        else:
            self.postpone()

    async def _find(self, measure: Measure) -> str | None:
        """Pick at random among the nearest, which spreads the clients of a region over its servers."""
        candidates = dict.fromkeys(_random.sample(self._others, len(self._others)), math.inf)
        for i in range(ROUNDS):
            await asyncio.sleep(ROUND_PAUSE if i else 0)
            limit = math.inf
            if not self._preferred:
                own = await measure(self.url, math.inf)
                self.rtt = min(self.rtt, own)
                if own == math.inf or self.near:
                    return None
                limit = self.rtt - MARGIN
            rtts = {url: await measure(url, limit) for url in candidates}
            candidates = {url: min(rtt, candidates[url]) for url, rtt in rtts.items() if rtt < limit}
            if not candidates:
                return None
        nearest = min(candidates.values())
        return _random.choice([url for url, rtt in candidates.items() if rtt <= nearest + MARGIN])
