import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import Cluster, free_addresses

import coxswain
from coxswain import Client, op


def test_mzxid_guards_against_a_recreated_node(client: Client) -> None:
    old = client.put("/recreated", "first")
    client.delete("/recreated", mzxid=old.mzxid)
    with pytest.raises(coxswain.NoNode):
        client.put("/recreated", "stale", mzxid=old.mzxid)
    new = client.put("/recreated", "second")
    assert new.version == old.version
    with pytest.raises(coxswain.Conflict):
        client.put("/recreated", "stale", mzxid=old.mzxid)
    with pytest.raises(coxswain.Conflict):
        client.delete("/recreated", mzxid=old.mzxid)
    assert client.put("/recreated", "third", mzxid=new.mzxid).version == 1


def test_nodes(client: Client) -> None:
    path = "/nodes/ä ?#%"
    assert client.put(path, b"\xff", parents=True).version == 0
    assert client.get(path).data == b"\xff"
    assert client.create("/nodes/n-", "x", sequential=True) == "/nodes/n-0000000001"
    assert client.children("/nodes") == ["n-0000000001", "ä ?#%"]
    assert [n.data for n in client.tree("/nodes")] == [b"", b"x", b"\xff"]
    with pytest.raises(coxswain.Conflict):
        client.put(path, "", version=7)
    with pytest.raises(coxswain.NotEmpty):
        client.delete("/nodes")
    with pytest.raises(coxswain.BadRequest):
        client.get("/nodes/../started")
    outcome = client.transaction(op.delete(path), when=[op.absent(path)], otherwise=[op.get(path)])
    assert not outcome and outcome.results[0].data == b"\xff"
    client.delete("/nodes", recursive=True)
    assert client.exists("/nodes") is None


def test_threads_of_one_client_exclude_each_other(client: Client) -> None:
    def add(_: int) -> None:
        with client.lock("sum") as hold:
            hold.commit(op.set("/sum", str(client.get("/sum").json() + 1)))

    client.put("/sum", "0")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(add, range(40)))
    assert client.get("/sum").json() == 40


def test_timeout_leaves_nothing_behind(client: Client) -> None:
    with client.lock("rw", shared=True), client.lock("rw", shared=True), client.semaphore("s", 3, take=2):
        for wait in client.lock("rw", timeout=0.05), client.semaphore("s", take=2, timeout=0):
            with pytest.raises(coxswain.WaitTimeout), wait:
                pass
        assert len(client.children("/locks/rw")) == 2
        with client.semaphore("s", timeout=0):
            pass


def test_lead_campaigns_again_after_a_loss(client: Client) -> None:
    fences = []

    def work(hold: coxswain.Hold) -> str:
        fences.append(hold.fence)
        assert client.leader("e") == coxswain.Leader(hold.fence, b"me")
        if len(fences) == 1:
            client.delete("/elections/e", recursive=True)
            hold.sleep()
        return "done"

    assert client.lead("e", work, "me") == "done"
    assert fences[0] < fences[1] and client.leader("e") is None


def test_failed_item_is_redelivered(client: Client) -> None:
    def handle(item: coxswain.Item) -> None:
        if item.text == "last":
            stop.set()
            raise LookupError
        item.ack(op.enqueue("a/b", "last"))

    stop = threading.Event()
    client.enqueue("a/b", "first")
    client.consume("a/b", handle, retry_delay=0.001, stop=stop)
    with client.take("a/b") as item:
        assert (item.text, item.attempt) == ("last", 2)
        item.ack()
    assert client.queue_length("a/b") == 0


def test_watches(client: Client) -> None:
    events = client.watch("/w", recursive=True)
    assert next(events).nodes == ()
    client.transaction(op.create("/w", "1"), op.create("/w/a"), op.set("/w", "2"))
    changes = [next(events) for _ in range(3)]
    assert [(e.type, e.path) for e in changes] == [
        ("Created", "/w"),
        ("Created", "/w/a"),
        ("DataChanged", "/w"),
    ]
    assert [n.path for n in next(client.watch("/w", recursive=True)).nodes] == ["/w", "/w/a"]

    first, versions = client.set_config("c", {"rate": 1}), client.watch_config("c")
    assert next(versions) == first == client.get_config("c")
    second = client.set_config("c", None, if_zxid=first.zxid)
    assert next(versions) == second
    with pytest.raises(coxswain.Conflict):
        client.set_config("c", 3, if_zxid=first.zxid)


def test_instance_is_registered_again_after_its_session_is_lost(cluster: Cluster, client: Client) -> None:
    lists = client.watch_instances("web", passing=False)
    with client.register("web", "10.0.0.7:80", tags=["eu"]) as registration:
        registration.report(False, "no database")
        assert client.instances("web") == []
        before = client.get("/services/web/10.0.0.7:80").stat
        cluster.kill_session(before.owner)
        for instances in lists:
            stat = client.exists("/services/web/10.0.0.7:80")
            if stat and stat.owner != before.owner and [i.note for i in instances] == ["no database"]:
                break
    assert client.instances("web", passing=False) == []


def test_wrong_address_fails_a_wait() -> None:
    with Client(free_addresses(2), timeout=0.2) as client, pytest.raises(coxswain.Unavailable) as e:  # noqa: SIM117
        with client.lock("never"):
            pass
    assert not isinstance(e.value, coxswain.OutcomeUnknown)


def test_async_callback_is_rejected(client: Client) -> None:
    async def work(_: coxswain.Hold) -> None:
        pass

    with pytest.raises(TypeError, match="aio"):
        _ = client.lead("async", work)
