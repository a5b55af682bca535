"""A tooz driver for locks. Run as a program, it passes tooz's own lock tests or fails."""

import os
import sys
import unittest
from typing import Any
from unittest import mock

import coxswain
from coxswain import testing
from tooz import coordination, locking, utils


class Lock(locking.Lock):  # type: ignore[misc]
    def __init__(self, client: coxswain.Client, name: bytes) -> None:
        super().__init__(name)
        self._client, self._path = client, "/tooz/" + name.hex()
        self._locks = {shared: client.lock(self._path, shared=shared) for shared in (False, True)}
        self._held: list[coxswain.Hold] = []

    def acquire(self, blocking: bool | float = True, shared: bool = False, timeout: int | None = None) -> bool:
        waits, seconds = utils.convert_blocking(blocking)
        try:
            hold = self._locks[shared].acquire(timeout=(seconds or timeout) if waits else 0)
        except coxswain.WaitTimeout:
            return False
        assert hold  # a blocking acquire raises instead of returning None
        self._held.append(hold)
        return True

    def release(self) -> bool:
        try:
            self._held.pop().release()
        except (IndexError, coxswain.HoldLost):
            return False
        return True

    def is_still_owner(self) -> bool:
        return any(lock.locked() for lock in self._locks.values())

    def break_(self) -> bool:
        self._client.delete(self._path, recursive=True)
        return True


class Driver:
    def __init__(self, url: str, *_: Any) -> None:
        self._url = url

    def start(self) -> None:
        self._client = coxswain.Client(self._url)

    def stop(self) -> None:
        self._client.close()

    def get_lock(self, name: bytes) -> Lock:
        return Lock(self._client, name)


# This stands for an entry point. It also runs in the processes that the tests spawn.
mock.patch.object(coordination, "get_coordinator", Driver).start()

if __name__ == "__main__":
    loader = unittest.TestLoader()
    loader.testNamePatterns = ["*.test*lock*"]
    with testing.server() as address:
        os.environ["TOOZ_TEST_URL"] = address
        result = unittest.TextTestRunner().run(loader.loadTestsFromName("tooz.tests.test_coordination"))
    sys.exit(not result.wasSuccessful() or bool(result.skipped) or result.testsRun < 27)
