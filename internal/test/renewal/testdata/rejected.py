"""Starts every long-running call, and prints its name and the error that ends it."""

import logging
import sys
import threading
import time
from collections.abc import Callable

import coxswain

root, name = sys.argv[1:]
logging.disable()
client = coxswain.Client(namespace=root.rpartition("/")[2])


def poll(read: Callable[[], object]) -> None:
    while True:
        read()
        time.sleep(0.5)


def run(call: str, work: Callable[[], object]) -> None:
    try:
        work()
    except coxswain.Error as e:
        sys.stdout.write(f"{call} {type(e).__name__}\n")
        sys.stdout.flush()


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
