"""Programs that exit, fork or use gevent."""

import asyncio
import os
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest
from conftest import Cluster, in_loop
from relay import relay

from coxswain import Client

PRELUDE = "import asyncio, contextlib, os, sys, threading, coxswain\nclient = coxswain.Client(ttl=600)\n"


def run(cluster: Cluster, program: str, prelude: str = PRELUDE) -> str:
    variables = {"COXSWAIN_HTTP_SERVERS": cluster.addresses[0], "PYTHONPATH": str(Path(__file__).parents[1])}
    command = [sys.executable, "-c", prelude + textwrap.dedent(program)]
    done = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True, timeout=60)
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout


def test_exit_frees_what_is_still_held(cluster: Cluster, client: Client) -> None:
    program = """
        def suspended():
            with client.campaign("exit"):
                yield
        stack, generator, events = contextlib.ExitStack(), suspended(), client.watch("/exit")
        stack.enter_context(client.lock("exit"))
        stack.enter_context(client.register("exit", "a:80"))
        next(generator), next(events)
        with contextlib.suppress(TimeoutError):
            events.next_within(0.01)
    """
    run(cluster, program)
    with client.lock("exit", timeout=0), client.campaign("exit", timeout=0):
        assert client.instances("exit") == []


def test_exit_does_not_register_an_instance_again(cluster: Cluster) -> None:
    prelude = "import atexit\natexit.register(lambda: last())\n" + PRELUDE  # runs after the client's handler
    program = """
        def last():
            with client.lock("exit-late") as hold:
                hold.commit()
            print(client.instances("exit-late"))
        client.register("exit-late", "a:80").__enter__()
    """
    assert run(cluster, program, prelude) == "[]\n"


def test_exit_keeps_a_lock_that_another_thread_uses(cluster: Cluster, client: Client) -> None:
    program = """
        held = threading.Event()
        def work():
            with client.lock("daemon") as hold:
                held.set()
                hold.sleep()
        threading.Thread(target=work, daemon=True).start()
        held.wait()
    """
    run(cluster, program)
    assert client.lock("daemon").acquire(blocking=False) is None


@pytest.mark.parametrize("ending", ["sys.exit()", "client.close(); sys.exit()"])
def test_forked_child_has_its_own_session(cluster: Cluster, ending: str) -> None:
    program = f"""
        import warnings
        warnings.filterwarnings("ignore", ".*fork")
        lock, events = client.lock("fork-shared"), client.watch("/fork")
        next(events)
        with client.lock("fork") as hold, client.register("fork", "a:80") as instance:
            if os.fork() == 0:
                assert not hold.valid and client.state == "connecting"
                report = lambda: instance.report(True)
                for call in hold.check, hold.commit, hold.sleep, events.__next__, report:
                    try:
                        call()
                        print("no error from", call)
                    except coxswain.Closed:
                        pass
                assert client.lock("fork").acquire(blocking=False) is None
                with lock as own:
                    own.commit(coxswain.op.incr("/fork"))
                {ending}
            assert os.wait()[1] == 0
            hold.commit()
            assert next(events).nodes and client.instances("fork")
    """
    assert run(cluster, program) == ""


def test_forked_child_does_not_reenter_the_hold_of_its_parent(cluster: Cluster) -> None:
    program = """
        import warnings
        warnings.filterwarnings("ignore", ".*fork")
        lock = client.lock("fork-reentrant", reentrant=True)
        inherited = lock.acquire()
        if os.fork() == 0:
            with lock as own, lock:
                print(own.fence > inherited.fence)
            sys.exit()
        lock.release()
        assert os.wait()[1] == 0
    """
    assert run(cluster, program) == "True\n"


def test_asyncio_client_works_after_a_fork(cluster: Cluster) -> None:
    program = """
        async def work():
            async with client:
                async with client.lock("fork-asyncio") as hold:
                    await hold.commit()
        client = coxswain.aio.Client()
        pid = os.fork()
        asyncio.run(work())
        assert pid == 0 or os.wait()[1] == 0
    """
    run(cluster, program, "import asyncio, os, coxswain\n")


@in_loop
async def test_watches_without_http2_give_way_when_descriptors_run_out(cluster: Cluster) -> None:
    async def gate(data: bytes) -> bool:
        return not data.startswith(b"PRI * HTTP/2.0")

    async with relay(cluster.addresses[0], gate) as address:
        program = f"""
            import resource
            resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256))
            with coxswain.Client("{address}", timeout=10) as crowded:
                watches = [crowded.watch_leader("crowded") for _ in range(20)]
                for watch in watches:
                    next(watch)
                with contextlib.suppress(OSError):
                    while True:
                        os.dup(0)
                crowded.incr("/crowded")
        """
        await asyncio.to_thread(run, cluster, program)


def test_signal_handler_can_close(cluster: Cluster) -> None:
    program = """
        import signal
        signal.signal(signal.SIGALRM, lambda *_: client.close())
        with contextlib.suppress(coxswain.Closed, coxswain.OutcomeUnknown, coxswain.HoldLost):
            with client.lock("signal"):
                signal.setitimer(signal.ITIMER_REAL, 0.02)
                while True:
                    client.incr("/signal")
    """
    run(cluster, program)


@pytest.mark.parametrize("order", ["{patch}\n{create}", "{create}\n{patch}"])
def test_gevent(cluster: Cluster, order: str) -> None:
    prelude = order.format(
        patch="import gevent.monkey, warnings; warnings.simplefilter('ignore'); gevent.monkey.patch_all()",
        create="import asyncio, coxswain; client = coxswain.Client()",
    )
    program = """
        import os
        other = coxswain.Client(os.environ["COXSWAIN_HTTP_SERVERS"].replace("127.0.0.1", "localhost"))
        lock = client.lock("gevent")
        other.put("/gevent", "0")
        def add():
            with lock:
                other.put("/gevent", str(client.get("/gevent").json() + 1))
        gevent.joinall([gevent.spawn(add) for _ in range(20)], raise_error=True)
        with lock:
            with gevent.Timeout(0.05, False), other.lock("gevent"):
                print("two holders")
            assert len(client.children("/locks/gevent")) == 1
        events = client.watch("/gevent")
        next(events)
        for _ in range(20):  # an interrupted wait loses nothing
            with gevent.Timeout(0.001, False):
                print(next(events))
        other.put("/gevent", other.get("/gevent").data)
        assert next(events).type == "DataChanged"
        assert asyncio._get_running_loop() is None
        print(client.get("/gevent").text)
        other.close()
    """
    assert run(cluster, program, prelude) == "20\n"


def test_asyncio_client_rejects_a_second_event_loop(cluster: Cluster) -> None:
    program = """
        shared = coxswain.aio.Client(ttl=600)
        asyncio.run(shared.create("/loops", "0", ephemeral=True))
        for call in shared.incr("/loops"), shared.lock("loops").acquire(), anext(shared.watch("/loops")):
            try:
                asyncio.run(asyncio.wait_for(call, 5))
            except RuntimeError as e:
                print("another event loop" in str(e))
        asyncio.run(shared.close())
        print(client.get("/loops").text)
    """
    assert run(cluster, program).split() == ["True", "True", "True", "0"]


def test_python_without_the_name_of_the_boot_clock(cluster: Cluster) -> None:
    prelude = "import time\nvars(time).pop('CLOCK_BOOTTIME', None)\n" + PRELUDE
    assert run(cluster, "print(client.lock('boot').acquire().valid)", prelude) == "True\n"


def test_cache_follows_changes_in_parent_and_child(cluster: Cluster) -> None:
    program = """
        import warnings
        warnings.simplefilter("ignore", DeprecationWarning)  # for a fork with threads
        cache, closed = client.cache("/forked-cache"), client.cache("/forked-cache")
        closed.close()
        if os.fork():
            os.wait()
        for text in "ab":
            written = client.put("/forked-cache", text)
            while cache.zxid < written.mzxid:
                client.get("/")
            print(cache.get("/forked-cache").text, end="")
        with contextlib.suppress(coxswain.Closed):
            print(closed.nodes())
        cache.close()
    """
    assert run(cluster, program) == "abab"


@pytest.mark.parametrize(("ending", "status"), [("sys.exit(3)", 3), ("return", 0), ("1 / 0", 1)])
@pytest.mark.parametrize("kind", ["def", "async def"])
def test_child_of_a_handler_does_not_become_a_worker(
    cluster: Cluster, kind: str, ending: str, status: int
) -> None:
    program = f"""
        import io, warnings
        warnings.filterwarnings("ignore", ".*fork")
        {kind} handle(job):
            if os.fork() == 0:
                sys.stderr = io.StringIO()
                print("child")
                {ending}
            print(os.waitstatus_to_exitcode(os.wait()[1]))
            stop.set()
        async def work():
            async with coxswain.aio.Client() as other:
                await other.consume("forking", handle, stop=stop)
        client.enqueue("forking", "")
        if {kind == "def"}:
            client.consume("forking", handle, stop=(stop := threading.Event()))
        else:
            stop = asyncio.Event()
            asyncio.run(work())
        print(client.queue_length("forking"))
    """
    assert run(cluster, program) == f"child\n{status}\n0\n"


def test_gevent_worker_survives_a_timeout_but_not_a_signals_exit(cluster: Cluster) -> None:
    prelude = "import gevent.monkey; gevent.monkey.patch_all()\n" + PRELUDE
    program = """
        import logging, signal
        logging.disable()
        signal.signal(signal.SIGTERM, lambda *_: sys.exit())
        def handle(job):
            if job.text == "slow":
                with gevent.Timeout(0.01):
                    job.sleep()
            signal.raise_signal(signal.SIGTERM)
        for name in "slow", "signalled":
            client.enqueue("greenlets", name)
        try:
            client.consume("greenlets", handle, max_attempts=1, failed_queue="greenlets-failed")
        except SystemExit:
            print(client.queue_length("greenlets-failed"))
    """
    assert run(cluster, program, prelude) == "1\n"
