"""Starts every long-running call, and prints its name and the error that ends or stalls it."""

import logging
import sys
import threading
import time
from collections.abc import Callable

import coxswain

root, name = sys.argv[1:]
client = coxswain.Client(namespace=root.rpartition("/")[2])


def poll(read: Callable[[], object]) -> None:
    while True:
        read()
        time.sleep(0.5)


def report(call: object, error: object) -> None:
    sys.stdout.write(f"{call} {type(error).__name__}\n")
    sys.stdout.flush()


def run(call: str, work: Callable[[], object]) -> None:
    try:
        work()
    except coxswain.Error as e:
        report(call, e)


class Followers(logging.Handler):
    """Watches of configurations and instances log a rejection, and keep trying."""

    def emit(self, record: logging.LogRecord) -> None:
        if record.msg.startswith("cannot follow") and isinstance(record.args, tuple):
            report(*record.args)


logging.getLogger().addHandler(Followers())
cache = client.cache("/tick")
calls: dict[str, Callable[[], object]] = {
    "get": lambda: poll(lambda: client.get("/tick")),
    "cache": lambda: poll(cache.nodes),
    "watch": lambda: list(client.watch("/tick")),
    "config": lambda: list(client.watch_config("absent")),
    "instances": lambda: list(client.watch_instances("absent")),
    "observe": lambda: list(client.watch_leader("absent")),
    "consume": lambda: client.consume("empty", lambda job: job.ack()),
    "lock": lambda: client.lock("line").acquire(),
    "semaphore": lambda: client.semaphore("line", 1).acquire(),
    "campaign": lambda: client.campaign("line").acquire(),
    "lead": lambda: client.lead(name, lambda hold: hold.sleep()),
}
threads = [threading.Thread(target=run, args=each) for each in calls.items()]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
