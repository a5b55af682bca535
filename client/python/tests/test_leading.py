"""The options of lead."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import Cluster, in_loop

import coxswain
from coxswain import Client, aio


def test_stop_ends_the_wait(client: Client) -> None:
    stop = threading.Event()
    with client.campaign("stopped-waiter"), ThreadPoolExecutor() as pool:
        leading = pool.submit(lambda: client.lead("stopped-waiter", lambda _: "led", stop=stop))
        while len(client.contenders("/elections/stopped-waiter")) < 2:
            pass
        stop.set()
        assert leading.result() is None
        assert len(client.contenders("/elections/stopped-waiter")) == 1


def test_stop_interrupts_the_work(client: Client, caplog: pytest.LogCaptureFixture) -> None:
    def work(hold: coxswain.Hold) -> None:
        stop.set()
        hold.sleep()

    stop = threading.Event()
    assert client.lead("stopped-leader", work, stop=stop) is None
    assert client.leader("stopped-leader") is None and not caplog.text


@in_loop
async def test_stopped_leader_resigns_only_after_its_work(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def work(hold: aio.Hold) -> None:
        stop.set()
        try:
            await asyncio.Event().wait()
        finally:
            leaders.extend([await client.leader("resigning") for _ in range(20)])

    monkeypatch.setattr("coxswain._contender.VALID_SHARE", 1)  # a lost hold is then removed at once
    stop = asyncio.Event()
    leaders: list[object] = []
    async with aio.Client(cluster.addresses) as client:
        await client.lead("resigning", work, stop=stop)
        assert len(leaders) == 20 and all(leaders)
        assert await client.leader("resigning") is None


@pytest.mark.parametrize("stop", [None, threading.Event()])
def test_compatible_leader_has_the_librarys_node(client: Client, stop: threading.Event | None) -> None:
    names = client.lead("mixed", lambda _: client.children("/elections/mixed"), compatible="kazoo", stop=stop)
    assert names and any("__lock__" in name for name in names)


def test_close_does_not_campaign_again(cluster: Cluster, caplog: pytest.LogCaptureFixture) -> None:
    def work(hold: coxswain.Hold) -> None:
        client.close()
        hold.check()

    with Client(cluster.addresses) as client, pytest.raises(coxswain.Closed):
        client.lead("closed", work)
    assert not caplog.text
