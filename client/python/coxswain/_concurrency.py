"""How many requests a client has in flight."""

import asyncio

from ._exchange import Lane
from ._link import CONNECTIONS

REQUESTS = CONNECTIONS[Lane.SHORT]
STARTS = 8  # of watches, which would otherwise queue ahead of other calls
REPLAYS = 4  # of waiters, for the same reason

# Those limits keep a nearby server busy. A server is distant if none of its first SAMPLES responses
# arrived within NEARBY seconds. Round trips then limit the rate, so the limits grow by DISTANT_FACTOR.
SAMPLES = 16
NEARBY = 0.01
DISTANT_FACTOR = 8


class Concurrency:
    def __init__(self) -> None:
        self.distant = False
        self.requests = asyncio.Semaphore(REQUESTS)
        self.snapshots = asyncio.Semaphore(STARTS)
        self.streams = asyncio.Semaphore(STARTS)
        self.replays = asyncio.Semaphore(REPLAYS)
        self._slow_responses: dict[str, int] = {}  # by URL
        self._nearby: set[str] = set()

    def note_response(self, url: str, seconds: float) -> None:
        if seconds < NEARBY:
            self._nearby.add(url)
        elif url not in self._nearby:
            self._slow_responses[url] = self._slow_responses.get(url, 0) + 1
            if self._slow_responses[url] == SAMPLES and not self.distant:
                self._grow()

    def _grow(self) -> None:
        self.distant = True
        sizes = {self.requests: REQUESTS, self.snapshots: STARTS, self.streams: STARTS, self.replays: REPLAYS}
        for slots, size in sizes.items():
            for _ in range(size * (DISTANT_FACTOR - 1)):
                slots.release()
