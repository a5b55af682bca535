import asyncio
import json
import math
import ssl
import threading
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from conftest import SHARED, in_loop

from coxswain._credentials import Rejections, Reloader
from coxswain._exchange import ABORTED, Failure
from coxswain._settings import Settings

CASES = json.loads((SHARED / "rejections.json").read_text())
FAILURES = {
    "expired": Failure("untrusted", "[SSL: SSLV3_ALERT_CERTIFICATE_EXPIRED] sslv3 alert certificate expired"),
    "unknown": Failure("untrusted", "[SSL: TLSV1_ALERT_UNKNOWN_CA] tlsv1 alert unknown ca"),
    "server": Failure("untrusted", "[SSL: CERTIFICATE_VERIFY_FAILED] certificate has expired"),
    "down": Failure("unreachable", "connection refused"),
    "aborted": ABORTED,
}


@pytest.mark.parametrize("case", CASES, ids=lambda c: c["name"])
def test_rejections(case: dict[str, Any]) -> None:
    settings = Settings("a,b", {"ttl": case.get("ttl", 10)})
    rejections = Rejections(settings)
    if case.get("renewed"):
        settings.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    with mock.patch("coxswain._credentials.time") as clock:
        for seconds in 0, case["seconds"]:
            clock.monotonic.return_value = seconds
            for url, server in zip(settings.urls, "ab", strict=True):
                rejections.note(url, FAILURES[case[server]])
        give_up = case["seconds"] + case.get("left", math.inf)
        assert rejections.are_final(give_up, case.get("timeout", settings.timeout)) == case["final"]
        rejections.clear()
        assert not rejections.are_final(0, settings.timeout)


@in_loop
async def test_stalled_token_file_is_read_once_and_awaited(tmp_path: Path) -> None:
    def read_login() -> str:
        recovered.wait()
        return "Bearer new"

    (tmp_path / "token").write_text("old")
    settings, recovered = Settings("a", {"token_file": tmp_path / "token"}), threading.Event()
    reloader, rejected = Reloader(settings, asyncio.create_task), settings.credentials()
    with mock.patch.object(settings, "read_login", side_effect=read_login) as read:
        for _ in range(3):
            assert not await reloader.finds_other(rejected, login=True, timeout=0)
        asyncio.get_running_loop().call_soon(recovered.set)
        assert await reloader.finds_other(rejected, login=True, timeout=60)
    assert read.call_count == 1


@in_loop
async def test_token_file_is_read_when_no_thread_can_start(tmp_path: Path) -> None:
    (tmp_path / "token").write_text("old")
    settings = Settings("a", {"token_file": tmp_path / "token"})
    reloader, rejected = Reloader(settings, asyncio.create_task), settings.credentials()
    (tmp_path / "token").write_text("new")
    with mock.patch("threading.Thread.start", side_effect=RuntimeError("can't create new thread")):
        assert await reloader.finds_other(rejected, login=True, timeout=60)
