"""Failed jobs, keys, schedules, pausing and the rate limiter. The recipes' tests cover their rules."""

import asyncio
import math
import socket
import threading
from datetime import UTC, datetime, timedelta
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest
from conftest import Cluster, in_loop

import coxswain
from coxswain import Client, _limiter, aio, op


def test_failed_job_keeps_its_id_and_errors(client: Client) -> None:
    def handle(job: coxswain.Item) -> None:
        if job.attempt == 2:
            stop.set()
        raise ValueError(f"no VAT number {job.attempt}") from KeyError("vat")

    stop, began = threading.Event(), datetime.now(UTC) - timedelta(seconds=1)
    id = client.enqueue("invoices", "order")
    client.consume("invoices", handle, max_attempts=2, retry_delay=0.001, stop=stop)
    [failed] = client.failed_jobs("invoices")
    assert (failed.id, failed.text, failed.origin, failed.attempts) == (id, "order", "/queues/invoices", 2)
    want = [(n, f"ValueError: no VAT number {n}; caused by KeyError: 'vat'") for n in (1, 2)]
    assert [(each.attempt, each.error) for each in failed.errors] == want
    assert began <= failed.errors[0].time <= datetime.now(UTC)
    assert client.queue_length("invoices") == 0
    client.requeue("invoices", id)
    with client.take("invoices", timeout=0) as job:
        assert (job.id, job.attempt, job.errors, job.due) == (id, 1, failed.errors, None)
        job.fail("still none")
    assert not job.acknowledged and client.failed_jobs("invoices")[0].errors[-1].error == "still none"
    client.cancel("invoices", id)
    assert client.failed_jobs("invoices") == []
    with pytest.raises(coxswain.NoNode):
        client.requeue("invoices", id)


@in_loop
async def test_failed_jobs_lists_all_pages_and_large_data(cluster: Cluster) -> None:
    async def handle(job: aio.Item) -> None:
        seen.append(job.data)
        if len(seen) == len(payloads):
            stop.set()
        raise ValueError("\ud800" + "é" * 5000)

    stop, payloads = asyncio.Event(), [b"", b"\xff" * 5000, *(b"%d" % i for i in range(50))]
    seen: list[bytes] = []
    async with aio.Client(cluster.addresses) as client:
        await client.transaction(*(op.enqueue("many", data) for data in payloads))
        await client.consume("many", handle, concurrency=64, max_attempts=1, stop=stop)
        failed = await client.failed_jobs("many")
    assert sorted(job.data for job in failed) == sorted(payloads)
    assert all(job.errors[0].error.startswith("ValueError: ?éé") for job in failed)


def test_fail_moves_a_job_to_the_workers_failed_queue(client: Client) -> None:
    def handle(job: coxswain.Item) -> None:
        stop.set()
        job.fail(LookupError("unknown currency"))

    stop, id = threading.Event(), client.enqueue("payments", "")
    client.consume("payments", handle, failed_queue="payments-failed", stop=stop)
    with client.take("payments-failed", timeout=0) as job:
        assert (job.id, job.origin) == (id, "/queues/payments")
        assert [each.error for each in job.errors] == ["LookupError: unknown currency"]
    client.requeue("payments-failed", id)
    assert (client.queue_length("payments"), client.queue_length("payments-failed")) == (1, 0)


def test_postponing_uses_no_attempt(client: Client) -> None:
    id = client.enqueue("postponed", "")
    for delay in 0, 0.001, 3600:
        with client.take("postponed", timeout=30) as job:
            assert (job.id, job.attempt) == (id, 1)
            job.postpone(delay)
    assert client.take("postponed").acquire(blocking=False) is None
    assert client.queue_length("postponed") == 1


def test_key_drops_a_duplicate_but_not_its_transaction(client: Client) -> None:
    id = client.enqueue("keyed", "first", key="k", keep=60)
    assert client.enqueue("keyed", "second", key="k") == id
    ops = op.enqueue("keyed", "", key="k"), op.enqueue("keyed", "", key="other"), op.incr("/keyed")
    duplicate, added, counter = client.transaction(*ops).results
    assert (duplicate.path, duplicate.existed, added.existed, counter.sum) == (id, True, False, 1)
    for key, keep in ("", None), ("k", 0), (None, 60):
        with pytest.raises(coxswain.BadRequest):
            client.enqueue("keyed", "", key=key, keep=keep)
    assert client.queue_length("keyed") == 2


def test_paused_queue_delivers_nothing(client: Client) -> None:
    client.pause_queue("paused")
    id = client.enqueue("paused", "")
    assert client.queue_paused("paused") and client.take("paused").acquire(blocking=False) is None
    client.resume_queue("paused")
    with client.take("paused", timeout=0) as job:
        assert job.id == id and not client.queue_paused("paused")


def test_schedule_adds_a_job_when_it_is_due(client: Client) -> None:
    client.schedule(
        "ticks", "every second", "* * * * * *", "Europe/Berlin", "tick", priority=7, run_missed=True
    )
    [listed] = client.schedules("ticks")
    assert listed == coxswain.Schedule(
        "every second", "* * * * * *", "Europe/Berlin", 7, True, listed.next, False
    )
    with client.take("ticks", timeout=30) as job:
        assert (job.text, job.due) == ("tick", listed.next)
    with pytest.raises(coxswain.BadRequest):
        client.schedule("ticks", "bad", "every day")
    client.unschedule("ticks", "every second")
    assert client.schedules("ticks") == []


def test_limiter_is_shared(client: Client) -> None:
    limiter = client.limiter("partner/api", 0.001, 3)
    assert limiter.allow(2) and client.limiter("partner/api", 0.001, 3).allow()
    assert not limiter.allow()
    with pytest.raises(coxswain.WaitTimeout):
        limiter.wait(timeout=600)  # at once
    with pytest.raises(coxswain.BadRequest):
        limiter.wait(4)
    limiter.set_limit(100, 3)
    limiter.wait(3)


def test_refusal_tells_how_long_to_wait(client: Client) -> None:
    limiter = client.limiter("refusing", 0.001, 1)
    assert limiter.allow(timeout=60) is True
    assert limiter.allow() is False
    refusal = limiter.attempt()
    assert not refusal and 900 < refusal.retry_after <= 1000


def test_allow_gives_up_after_its_timeout() -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as silent,
        Client(f"127.0.0.1:{silent.getsockname()[1]}") as client,
        pytest.raises(coxswain.Unavailable, match="gave up waiting"),
    ):
        client.limiter("silent", 1, 1).allow(timeout=0.05)


@in_loop
async def test_close_ends_a_wait_for_tokens(cluster: Cluster) -> None:
    async with aio.Client(cluster.addresses) as client:
        limiter = client.limiter("closing", 0.001, 1)
        await limiter.wait()
        waiting = asyncio.create_task(limiter.wait())
        assert not await limiter.allow()
    with pytest.raises(coxswain.Closed):
        await waiting


@pytest.mark.parametrize(
    ("retry_ms", "want"),
    [
        ([28_000, 30_000], [20, 20, 330]),
        ([28_000, 27_000], [20, 20, 20]),
        ([28_000, 10**15], [20, 20, 1e6]),  # paused with a tiny rate
    ],
)
def test_wait_for_tokens_sends_a_long_request_only_if_overtaken(
    monkeypatch: pytest.MonkeyPatch, retry_ms: list[int], want: list[int]
) -> None:
    monkeypatch.setattr(_limiter, "_pause", AsyncMock())
    bodies = [*({"granted": False, "retry_ms": ms} for ms in retry_ms), {"granted": True}]
    transport = Mock(call=AsyncMock(side_effect=[Mock(body=body) for body in bodies]))
    asyncio.run(_limiter.RateLimiter(lambda: transport, "busy", 1, 1).wait())
    assert [call.args[0].wait for call in transport.call.call_args_list] == want


def test_try_enqueue_reports_a_duplicate(client: Client) -> None:
    first, second = (client.try_enqueue("tried", "", key="k") for _ in range(2))
    assert first and not second
    assert (first, second) == ((first.id, True), (first.id, False))


def test_job_reports_progress_and_result(client: Client) -> None:
    id = client.enqueue("exports", "")
    assert client.job("exports", id, wait=0.01) == coxswain.JobStatus(id, "ready", 0, (), None, None, False)
    with client.take("exports") as job:
        job.progress("40%")
        running = client.job("exports", id.rpartition("/")[2])
        assert running == coxswain.JobStatus(id, "claimed", 1, (), b"40%", None, False)
        assert [result.sum for result in job.finish(b"\xff", op.incr("/exported"), keep=60)] == [1]
        assert job.acknowledged
    assert client.job("exports", id) == coxswain.JobStatus(id, "finished", 1, (), None, b"\xff", False)


def test_job_without_a_record_is_unknown(client: Client) -> None:
    id = client.enqueue("plain", "")
    with client.take("plain") as job:
        job.ack()
    assert client.job("plain", id, wait=math.inf).state == "unknown"
    for bad in "", "..":
        with pytest.raises(coxswain.BadRequest):
            client.job("plain", bad)
    with pytest.raises(ValueError, match="wait"):
        client.job("plain", id, wait=math.nan)


@pytest.mark.parametrize("result", [b"x" * (64 * 1024 + 1), {"not": "bytes"}], ids=["large", "dict"])
def test_rejected_result_acknowledges_nothing(client: Client, result: Any) -> None:
    def handle(job: coxswain.Item) -> None:
        stop.set()
        with pytest.raises((coxswain.BadRequest, TypeError)):
            job.finish(result)

    id, stop = client.enqueue("rejected", ""), threading.Event()
    client.consume("rejected", handle, max_attempts=1, stop=stop)
    assert client.job("rejected", id).state == "failed"


@in_loop
async def test_abort_ends_the_handler_and_every_wait(cluster: Cluster) -> None:
    async with aio.Client(cluster.addresses) as client, asyncio.TaskGroup() as tasks:
        id = await client.enqueue("aborted", "")
        # They outnumber the requests that a client sends at a time, and must not hold up the others.
        waits = [tasks.create_task(client.job("aborted", id, wait=math.inf)) for _ in range(200)]
        with pytest.raises(coxswain.HoldLost):
            async with client.take("aborted") as job:
                await client.abort("aborted", id)
                await job.sleep()
        assert {(await wait).state for wait in waits} == {"cancelled"}
        with pytest.raises(coxswain.NoNode):
            await client.abort("aborted", id)
