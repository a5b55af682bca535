"""Failures that a scripted server reproduces more reliably than a cluster."""

import asyncio
import json
import math
import os
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from unittest import mock
from urllib.parse import parse_qsl

import pytest
from conftest import free_addresses

import coxswain
from coxswain import Client, aio, op

Reply = tuple[int, object]
UNKNOWN: Reply = 504, {"code": "NoQuorum", "detail": "", "outcome": "unknown"}
SESSION: Reply = 201, {"session": "s", "ttl_ms": 10_000}


@contextmanager
def scripted(respond: Callable[[str, bytes], Reply]) -> Iterator[str]:
    """Serve respond, which gets the method with the URL, and the body."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, body = respond(f"{self.command} {self.path}", sent)
            with suppress(ConnectionError):  # the client has closed
                self.send_response(status)
                self.end_headers()
                self.wfile.write(body if isinstance(body, bytes) else json.dumps(body).encode())

        do_GET = do_PUT = do_DELETE = do_POST

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


@pytest.mark.parametrize(
    ("status", "code", "want"),
    [
        (507, "NoSpace", coxswain.OutcomeUnknown),
        (403, "NoAuth", coxswain.OutcomeUnknown),
        (400, "NoNamespace", coxswain.OutcomeUnknown),
        (409, "NodeExists", coxswain.NodeExists),
    ],
)
def test_rejection_after_an_unknown_outcome(status: int, code: str, want: type[Exception]) -> None:
    replies = [(status, {"code": code, "detail": ""}), UNKNOWN]
    with scripted(lambda *_: replies.pop()) as address, Client(address) as client, pytest.raises(want):
        client.create("/a")


@pytest.mark.parametrize("_run", range(10))  # close races with the response
def test_close_during_a_write_reports_an_unknown_outcome(_run: int) -> None:
    received = threading.Event()

    def respond(*_: object) -> Reply:
        received.set()
        return UNKNOWN

    with scripted(respond) as address, ThreadPoolExecutor() as pool:
        with Client(address) as client:
            write = pool.submit(client.incr, "/a")
            received.wait()
        assert isinstance(write.exception(), coxswain.OutcomeUnknown)


def test_waiter_at_a_limit_does_not_spin() -> None:
    requests = []

    def respond(request: str, _: bytes) -> Reply:
        requests.append(request)
        if "wait=" in request:
            return 429, {"code": "TooMany", "detail": ""}
        return SESSION if "/sessions" in request else (202, {"ticket": "t"})

    with scripted(respond) as address, Client(address) as client:  # noqa: SIM117
        with pytest.raises(coxswain.WaitTimeout), client.lock("a", timeout=0.5):
            pass
    assert len(requests) < 12


def test_waiter_at_a_limit_warns_and_keeps_waiting(caplog: pytest.LogCaptureFixture) -> None:
    def respond(request: str, _: bytes) -> Reply:
        if "/sessions" in request:
            return SESSION
        if "stream limit" in caplog.text:
            return 200, {"ticket": "t", "hold": "/a@0x1"}
        if "wait=" in request:
            return 429, {"code": "TooMany", "detail": "stream limit"}
        return 202, {"ticket": "t"}

    with scripted(respond) as address, Client(address) as client, client.lock("a", timeout=25):
        assert caplog.text.count("still retrying") == 1


def test_first_refused_connection_names_the_flag(caplog: pytest.LogCaptureFixture) -> None:
    with Client(free_addresses(1), timeout=4) as client, pytest.raises(coxswain.Unavailable) as raised:
        client.put("/a", "")
    assert "--http-addr" in str(raised.value)
    assert caplog.text.count("--http-addr") == 1


def test_commit_outlasts_the_timeout_while_the_hold_is_valid() -> None:
    commits: list[Reply] = [(200, {"held": True, "results": []})] * 2 + [UNKNOWN] * 7  # with the release

    def respond(request: str, _: bytes) -> Reply:
        if "/transactions" in request:
            return commits.pop()
        return SESSION if "/sessions" in request else (200, {"ticket": "t", "hold": "/a@0x1", "fence": 1})

    with scripted(respond) as address, Client(address, timeout=0.3) as client, client.lock("a") as hold:
        hold.commit(op.incr("/a"))


def test_loss_is_noticed_on_a_slow_link_while_other_holds_come_and_go() -> None:
    def respond(request: str, body: bytes) -> Reply:
        if request.startswith("PUT"):
            time.sleep(0.4)  # longer than the interval between new polls
            return 200, {"lost": json.loads(body)["holds"]}
        if "/sessions" in request:
            return 201, {"session": "s", "ttl_ms": 600_000}
        return 200, {"ticket": "t", "hold": "/a@0x1", "fence": 1}

    with scripted(respond) as address, Client(address) as client:  # noqa: SIM117
        with pytest.raises(coxswain.HoldLost), client.lock("steady") as hold:
            for _ in range(100):
                with client.lock("brief"):
                    pass
                hold.sleep(0.05)


def test_timeout_applies_behind_a_waiter() -> None:
    waiting = threading.Event()

    def respond(request: str, _: bytes) -> Reply:
        if "/sessions" not in request:
            return 200, {"length": 0}
        waiting.set()
        return UNKNOWN

    with scripted(respond) as address, ThreadPoolExecutor() as pool, Client(address, timeout=0.3) as client:
        client.queue_length("q")
        pool.submit(client.consume, "q", print)
        waiting.wait()
        assert isinstance(
            pool.submit(client.create, "/a", ephemeral=True).exception(10), coxswain.Unavailable
        )


def test_instance_is_registered_again_with_its_health() -> None:
    records, again = [], threading.Event()

    def respond(request: str, body: bytes) -> Reply:
        if "/health" in request:
            return 410, {"code": "SessionExpired", "detail": ""}
        if request.startswith("GET"):
            return UNKNOWN
        if request.startswith("PUT /v1/services"):
            records.append(json.loads(body).get("report"))
            if len(records) == 2:
                again.set()
        return SESSION

    with scripted(respond) as address, Client(address) as client, client.register("web", "a:80") as instance:
        instance.report(False, "no database")
        assert again.wait(10)
    assert records == [None, {"health": "critical", "note": "no database"}]


def test_tls_files_are_read_again(tmp_path: Path) -> None:
    for certs in "old", "new":
        for command in f"init {certs} --server 1=127.0.0.1", f"client {certs} alice":
            subprocess.run(["coxswain", "tls", *command.split()], cwd=tmp_path, check=True)
    http, raft, native = free_addresses(3)
    flags = f"--http-addr {http} --raft-addr {raft} --client-addr {native} --admin-addr off --data-dir data"
    flags += " --tls-cert new/server-1.pem --tls-key new/server-1.key --tls-client-ca new/ca.pem"
    ca, cert, key = (tmp_path / "old" / name for name in ("ca.pem", "client-alice.pem", "client-alice.key"))
    with subprocess.Popen(["coxswain", "serve", *flags.split()], cwd=tmp_path) as server:
        try:
            with Client(http, ca=ca, cert=cert, key=key) as client:
                ca.write_text((tmp_path / "new/ca.pem").read_text(), "utf-16")
                for file in cert, key:
                    (tmp_path / "new" / file.name).replace(file)
                assert [client.incr("/a"), client.incr("/a")] == [1, 2]
                before = len(os.listdir("/dev/fd"))
                watches = [client.watch_leader("a") for _ in range(20)]
                assert not any(map(next, watches))
                assert len(os.listdir("/dev/fd")) - before < 15  # HTTP/2 works over TLS
        finally:
            server.kill()


THROTTLED: Reply = 429, {"code": "Throttled", "detail": ""}
NOT_HELD: Reply = 404, {"code": "NotHeld", "detail": ""}


@pytest.mark.parametrize(
    ("replies", "lost"),
    [
        ([THROTTLED, (200, {})], False),
        ([THROTTLED, NOT_HELD], True),
        ([(507, {"code": "NoSpace", "detail": ""}), NOT_HELD], True),
        ([UNKNOWN, THROTTLED, NOT_HELD], False),
        ([THROTTLED, UNKNOWN, NOT_HELD], False),
    ],
)
def test_release_when_idempotency_keys_are_scarce(replies: list[Reply], lost: bool) -> None:
    def respond(request: str, _: bytes) -> Reply:
        if request.startswith(("POST /v1/transactions", "DELETE /v1/locks")):
            releases.append(request)
            return replies[len(releases) - 1]
        return SESSION if "/sessions" in request else (200, {"ticket": "t", "hold": "/a@0x1"})

    releases: list[str] = []
    ending = pytest.raises(coxswain.HoldLost) if lost else nullcontext()
    with scripted(respond) as address, Client(address) as client, ending, client.lock("a"):
        pass
    assert len(releases) == len(replies) and releases[-1].startswith("DELETE")


def test_releases_outlast_an_expired_certificate() -> None:
    rejected: Reply = 200, b"stands for a failed handshake"
    waiting: Reply = 200, {"ticket": "t"}
    replies: dict[str, list[Reply]] = {
        "POST /v1/locks/outer": [(200, {"ticket": "t", "hold": "/outer@0x1"})],
        "POST /v1/locks/inner": [(200, {"ticket": "t", "hold": "/inner@0x2"})],
        "POST /v1/transactions": [rejected, (200, {}), (200, {})],
        "POST /v1/locks/busy": [rejected, rejected, waiting],
        "DELETE /v1/locks/busy": [rejected, (200, {})],
    }

    def respond(request: str, _: bytes) -> Reply:
        script = replies.get(request.partition("?")[0])
        return script.pop(0) if script else SESSION

    overdue = mock.patch("coxswain._credentials.Rejections.are_final", return_value=True)
    with overdue, scripted(respond) as address, Client(address) as client, client.lock("outer") as outer:
        with client.lock("inner"):
            pass
        with pytest.raises(coxswain.AuthFailed):
            client.lock("busy").acquire()
        assert outer.valid
    assert not any(replies.values())


@pytest.mark.parametrize("kind", [TimeoutError, ConnectionError, KeyboardInterrupt, coxswain.HoldLost])
@pytest.mark.parametrize("size", [0, 9000], ids=["direct", "loop"])
def test_signal_during_a_commit(kind: type[BaseException], size: int) -> None:
    def interrupt(*_: object) -> None:
        raise kind("from the handler")

    def respond(request: str, body: bytes) -> Reply:
        if b"/interrupted" in body:
            signal.pthread_kill(caller, signal.SIGUSR1)
            interrupted.wait(10)
        if "/transactions" in request:
            return 404, {"code": "NoNode", "detail": ""}  # the release finds the hold gone
        return SESSION if "/sessions" in request else (200, {"ticket": "t", "hold": "/a@0x1"})

    caller, interrupted = threading.get_ident(), threading.Event()
    before = signal.signal(signal.SIGUSR1, interrupt)
    try:
        with scripted(respond) as address, Client(address) as client:  # noqa: SIM117
            with pytest.raises(coxswain.OutcomeUnknown), client.lock("a") as hold:
                with pytest.raises(kind, match="from the handler"):
                    hold.commit(op.set("/interrupted", "x" * size))
                interrupted.set()
    finally:
        signal.signal(signal.SIGUSR1, before)


def test_lapsed_hold_is_removed_after_the_ttl() -> None:
    def respond(request: str, _: bytes) -> Reply:
        if "/transactions" in request:
            removals.append(time.monotonic())
            removed.set()
        if request.startswith("PUT"):
            return UNKNOWN
        if "/sessions" in request:
            return 201, {"session": "s", "ttl_ms": 1000}
        return 200, {"ticket": "t", "hold": "/a@0x1"}

    removals: list[float] = []
    began, removed = time.monotonic(), threading.Event()
    with scripted(respond) as address, Client(address) as client:
        hold = client.lock("a").acquire()
        assert hold and removed.wait(10)
        with pytest.raises(coxswain.HoldLost, match="not renewed"):
            hold.release()
    assert len(removals) == 1 and removals[0] - began >= 1


def test_rejected_watches_do_not_block_others() -> None:
    def respond(request: str, _: bytes) -> Reply:
        return THROTTLED if "/rejected" in request else (404, {"code": "NoNode", "detail": ""})

    with scripted(respond) as address, Client(address) as client:
        rejected = [client.watch("/rejected") for _ in range(10)]
        for watch in rejected:
            with pytest.raises(coxswain.WaitTimeout):
                watch.next_within(0)
        assert client.watch("/served").next_within(10).type == "Snapshot"


def batch(*states: Any, claims: int = 0) -> Reply:
    """Return the response to a batch request. Each of states is a name or a whole entry."""
    job = {"id": "id", "path": "id", "origin": "/queues/q", "text": "job", "attempt": 1}
    finished = [{"state": state} if isinstance(state, str) else state for state in states]
    return 200, {"finished": finished, "items": [job | {"hold": f"/c{i}@0x1"} for i in range(claims)]}


def actions(body: bytes) -> list[str]:
    return [entry["action"] for entry in json.loads(body)["finish"]]


def test_throttled_take_is_not_replayed_at_a_stop() -> None:
    def respond(request: str, _: bytes) -> Reply:
        if "/batch" not in request:
            return SESSION
        return batch(claims=1) if stop.is_set() else THROTTLED

    async def pause(*_: object) -> None:
        stop.set()
        await asyncio.Event().wait()

    stop = threading.Event()
    jobs: list[coxswain.Item] = []
    with scripted(respond) as address, Client(address) as client:
        with mock.patch("coxswain._transport.Transport._pause", pause):
            client.consume("q", jobs.append, stop=stop)
        assert not jobs


@pytest.mark.parametrize("frozen", [False, True])
def test_ack_of_a_job_outlasts_throttling_but_not_a_switch_over(frozen: bool) -> None:
    def respond(request: str, body: bytes) -> Reply:
        if "/batch" in request and actions(body):
            acks.append(time.monotonic())
            if frozen or acks[-1] < acks[0] + 3:  # longer than the timeout
                return 429, {"code": "Throttled", "detail": "", "reason": "read-only" if frozen else ""}
            return batch("done")
        return batch(claims=1) if "/batch" in request else (201, {"session": "s", "ttl_ms": 1500})

    def handle(job: coxswain.Item) -> None:
        stop.set()
        jobs.append(job)

    stop = threading.Event()
    acks: list[float] = []
    jobs: list[coxswain.Item] = []
    with scripted(respond) as address, Client(address, timeout=1) as client:
        client.consume("q", handle, stop=stop, stop_timeout=math.inf)
    assert jobs[0].acknowledged != frozen


def test_worker_finishes_and_refunds_its_jobs_in_batches() -> None:
    def respond(request: str, body: bytes) -> Reply:
        if "/batch" not in request:
            return SESSION
        query = dict(parse_qsl(request.partition("?")[2]))
        assert query.items() >= {"max_attempts": "3", "retry_delay": "2000ms", "to": "failed"}.items()
        requests.append((actions(body), int(query["take"]), "wait" in query))
        return batch(*["done"] * len(actions(body)), claims=int(query["take"]))

    async def handle(job: aio.Item) -> None:
        if len(requests) == 2:
            stop.set()
            await job.sleep()

    async def work() -> None:
        async with aio.Client(address) as client:
            policy = coxswain.WorkerOptions(max_attempts=3, retry_delay=2, failed_queue="failed")
            await client.consume("q", handle, stop=stop, **policy | {"concurrency": 3, "stop_timeout": 0})

    stop = asyncio.Event()
    requests: list[tuple[list[str], int, bool]] = []
    with scripted(respond) as address, mock.patch("coxswain._dispatcher.GATHER_WAIT", 60):
        asyncio.run(work())
    assert requests == [([], 3, True), (["ack"] * 3, 3, False), (["refund"] * 3, 0, False)]


@pytest.mark.parametrize(("status", "then"), [(429, "/batch"), (403, "/transactions")])
def test_job_that_stays_held_is_finished_again_or_released(status: int, then: str) -> None:
    def respond(request: str, body: bytes) -> Reply:
        if "/session" in request:
            return SESSION
        requests.append(request)
        if len(requests) == 2:
            return batch({"state": "held", "problem": {"status": status, "detail": ""}})
        return batch(claims=1) if len(requests) == 1 else batch("done")

    stop = threading.Event()
    requests: list[str] = []
    with scripted(respond) as address, Client(address) as client:
        client.consume("q", lambda _: stop.set(), stop=stop)
    assert len(requests) == 3 and then in requests[2]


def test_jobs_of_a_failed_take_are_refunded() -> None:
    def respond(request: str, body: bytes) -> Reply:
        if "/batch" not in request:
            return SESSION
        if actions(body) == ["refund"]:
            refunded.set()
            return batch("ready")
        takes.append(request)
        return replies.pop(0)

    denied = 403, {"code": "NoAuth", "detail": ""}
    replies, refunded = [UNKNOWN, denied, denied, batch(claims=1)], threading.Event()
    takes: list[str] = []
    with scripted(respond) as address, Client(address) as client:
        with pytest.raises(coxswain.NoAuth):
            client.consume("q", lambda _: pytest.fail("the job has run"))
        assert refunded.wait(30)
    assert ["take=0" in request for request in takes] == [False, False, True, True]
    assert all("sequence=1" in request for request in takes)
