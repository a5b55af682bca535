"""Rereading credential files, and deciding when an expired certificate is final."""

import asyncio
import math
import time
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any

from ._exchange import Failure
from ._runtime import in_thread
from ._settings import Settings
from ._state import log

REJECTION_PATIENCE = 30.0  # for a late renewal; the default timeout of a call
REJECTION_FRESH = 1.0  # for which a rejection also speaks for the requests that it has aborted

Spawn = Callable[[Coroutine[Any, Any, None]], asyncio.Task[None]]


class Reloader:
    """Reads files in threads, so that a stalled file system does not stop the session's renewals.

    At most one thread reads the TLS files, and one the secret.
    """

    def __init__(self, settings: Settings, spawn: Spawn) -> None:
        self._settings, self._spawn = settings, spawn
        self._running: dict[str, asyncio.Task[None]] = {}

    def start(self, login: bool) -> list[asyncio.Task[None]]:
        """Reread the TLS files, and with login the password or token."""
        reloads = [self._reload_tls] if self._settings.tls else []
        if login and self._settings.has_secret_file:
            reloads.append(self._reload_login)
        for reload in reloads:
            task = self._running.get(reload.__name__)
            if task is None or task.done():
                self._running[reload.__name__] = self._spawn(_logging_errors(reload))
        return [self._running[reload.__name__] for reload in reloads]

    async def finds_other(self, used: object, login: bool, timeout: float) -> bool:
        """Reread the files, and report within timeout whether the credentials differ from used."""
        pending = set(self.start(login))
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout):
                while pending and self._settings.credentials() == used:
                    _, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
        return self._settings.credentials() != used

    async def _reload_tls(self) -> None:
        self._settings.adopt_tls(await in_thread(self._settings.with_current_tls))

    async def _reload_login(self) -> None:
        self._settings.authorization = await in_thread(self._settings.read_login)


async def _logging_errors(reload: Callable[[], Coroutine[Any, Any, None]]) -> None:
    try:
        await reload()
    except (OSError, ValueError) as e:
        log.warning("cannot reload the credentials: %s", e)


class Rejections:
    """How the servers have treated the client's certificate since any of them last responded.

    An expiry counts as an outage at first, because the renewal may be late. It is final once it has also
    outlasted the session's TTL, even if some servers are down. Any other rejection may be a mistake in
    the servers' settings, which the client outlasts.
    """

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self.reason = ""
        self._failed: set[str] = set()
        self.clear()

    def clear(self) -> None:
        self._tls = self._settings.tls
        self._failed.clear()
        self._first, self._last = math.inf, -math.inf

    def note(self, url: str, failure: Failure) -> None:
        if self._tls is not self._settings.tls:
            self.clear()  # by a server's clock, a new one may not be valid yet
        if failure.cause in ("unreachable", "untrusted", "broken", "silent"):
            self._failed.add(url)
        if "ALERT_CERTIFICATE_EXPIRED" in str(failure):
            self._last = time.monotonic()
            self._first = min(self._first, self._last)
            self.reason = f"{url} rejects this client's certificate; renew it: {failure}"

    def are_final(self, give_up: float, allowed: float) -> bool:
        """Report whether a request that is retried for allowed seconds, until give_up, should fail now."""
        now = time.monotonic()
        due = self._first + max(REJECTION_PATIENCE, self._settings.ttl)
        if allowed >= REJECTION_PATIENCE:
            due = min(due, give_up - REJECTION_FRESH)
        return due <= now < self._last + REJECTION_FRESH and self._failed.issuperset(self._settings.urls)
