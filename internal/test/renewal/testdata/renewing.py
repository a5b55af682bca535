"""Holds a lock, waits for another, watches and consumes. See worker in workers_test.go."""

import os
import sys
import threading

import coxswain

root, name, watches = sys.argv[1:]
client = coxswain.Client()


def say(line: str) -> None:
    os.write(1, f"{line}\n".encode())


def hold() -> None:
    with client.lock(f"{root}/locks/{name}") as held:
        while True:
            held.commit(coxswain.op.incr(f"{root}/{name}"))
            held.sleep(0.5)


def wait() -> None:
    with client.lock(f"{root}/locks/line"):
        say("turn")


def watch(index: int) -> None:
    for event in client.watch(f"{root}/tick", since=int(os.environ["SINCE"])):
        say(f"watch{index} {event.nodes[0].text}")


def consume() -> None:
    client.consume(f"{root}/queues/{name}", lambda item: say(f"item {item.text}"))


for job in hold, wait, consume:
    threading.Thread(target=job).start()
for i in range(int(watches)):
    threading.Thread(target=watch, args=[i]).start()
threading.Event().wait()
