"""The search for a better server: a preferred one or, if there are none, a nearer one.

It has no timer. Requests start each survey and make each move, so an idle client does nothing.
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
AVOID_MIN = 300.0  # for which the client does not move to a failed server; it doubles with each failure
AVOID_MAX = 4800.0
FAILURE_MEMORY = 86400.0  # after which a failure no longer doubles the next one
TRIAL_MIN = 30.0  # for which a rejection undoes a move; or the TTL, so that it includes a renewal
ROUNDS = 3  # in which a server must be better, which noise rarely achieves
ROUND_PAUSE = 0.5
PATIENCE = 2.0  # for which a move waits for the calls in flight
TTL_MIN = 4.0  # a shorter session might not survive a better server that fails at that moment

_random = random.SystemRandom()  # differs between forks and seeded programs

Measure = Callable[[str, float], Awaitable[float]]
"""Returns the round-trip time to a URL if that is below a limit and its server is usable, or infinity."""


class Rotation:
    """The order in which to try the servers, and their failures."""

    def __init__(self, settings: Settings) -> None:
        shuffled = _random.sample(settings.urls, len(settings.urls))
        self.urls = sorted(shuffled, key=lambda url: url not in settings.preferred)  # the first is in use
        self._penalty = dict.fromkeys(self.urls, AVOID_MIN)
        self._failed_at = dict.fromkeys(self.urls, -math.inf)

    def move_to(self, url: str) -> None:
        """Use url. The next failover returns to the current server, which is known to work."""
        self.urls.remove(url)
        self.urls.insert(0, url)

    def advance(self) -> None:
        self.urls.append(self.urls.pop(0))

    def avoids(self, url: str) -> bool:
        return time.monotonic() < self._failed_at[url] + self._penalty[url]

    def note_failure(self, url: str, had_recovered: bool = False) -> None:
        """Avoid url. The retries during one outage count as one failure."""
        if time.monotonic() - self._failed_at[url] > FAILURE_MEMORY:
            self._penalty[url] = AVOID_MIN
        elif had_recovered or not self.avoids(url):
            self._penalty[url] = min(2 * self._penalty[url], AVOID_MAX)
        self._failed_at[url] = time.monotonic()


class Survey:
    """Compares the other servers with the one in use."""

    def __init__(self, url: str, settings: Settings) -> None:
        self.rtt = math.inf  # the shortest round trip to url
        self.better: str | None = None
        self.due = math.inf  # when to run, or to move to better; on the monotonic clock
        self._pause = PAUSE_MIN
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
        self.due = time.monotonic() + self._pause * _random.uniform(0.5, 1.5)
        self._pause = min(4 * self._pause, PAUSE_MAX)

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
