"""Runs the commands of the client contract with the blocking client. See ../program_test.go."""

import json
import math
import os
import signal
import sys
import threading
import time
from typing import Any

import coxswain


def say(*words: object) -> None:
    os.write(1, (" ".join(map(str, words)) + "\n").encode())  # in one piece, whatever other threads do


def run(client: coxswain.Client, verb: str, name: str, *args: str) -> None:
    match verb:
        case "create":
            client.create(name, args[0])
        case "lock" | "semaphore" | "campaign":
            with client.semaphore(name, 1) if verb == "semaphore" else getattr(client, verb)(name) as hold:
                say("holding")
                hold.sleep()
        case "enqueue":
            client.enqueue(name, args[0])
        case "consume":

            def handle(job: coxswain.Item) -> None:
                say("job", job.text, job.attempt)
                if job.text == "slow" and job.attempt == 1:
                    job.sleep()

            client.consume(name, handle)
        case "consume-together":
            together = threading.Barrier(12)

            def compute(_: coxswain.Item) -> None:
                together.wait()
                time.sleep(1)

            client.consume(name, compute, concurrency=together.parties, max_attempts=1)
        case "try-enqueue":
            say("Queued" if client.try_enqueue(name, "", key=args[0]) else "Already queued")
        case "report":

            def report_job(job: coxswain.Item) -> None:
                job.progress("half")
                say("reported", job.text)
                if job.text == "slow":
                    job.sleep()
                job.finish("done")

            client.consume(name, report_job)
        case "consume-timed":
            client.consume(name, coxswain.Item.sleep, timeout=0.1, max_attempts=1)
        case "job" | "await":
            status = client.job(name, args[0], wait=math.inf if verb == "await" else 0)
            say("state", status.state)
            say("progress", (status.progress or b"").decode())
            say("result", (status.result or b"").decode())
        case "abort":
            client.abort(name, args[0])
        case "allow":
            if not client.limiter(name, 0.001, 2).allow():
                raise RuntimeError("no tokens")
        case "set-limit":
            client.limiter(name, 1, 1).set_limit(1, 1)
        case "set-config":
            client.set_config(name, json.loads(args[0]))
        case "set-schema":
            client.set_config(name, {"rate": 1}, schema=json.loads(args[0]))
        case "schema":
            say(json.dumps(client.config_schema(name)))
        case "history":
            for each in client.config_history(name):
                say(each.version, json.dumps(each.value))
        case "rollback":
            client.rollback_config(name, int(args[0]))
        case "register":
            with client.register(name, args[0], id="a"):
                say("registered")
                threading.Event().wait()
        case "cache":
            cache, last = client.cache(name), ""
            while True:
                try:
                    line = f"value {(node := cache.get(name)) and node.text}"
                except coxswain.NoAuth as error:
                    line = f"rejected: {error}"
                if line != last:
                    say(last := line)
                time.sleep(0.02)
        case "watch-instances":
            for instances in client.watch_instances(name):
                say("value", *(instance.address for instance in instances))
        case "watch-config":
            for config in client.watch_config(name):
                say("value", config.value)
        case _:
            sys.exit(f"unknown command {verb}")


def report(event: str, client: coxswain.Client, words: list[str]) -> None:
    try:
        if event == "returned":
            say("started")
        run(client, *words)
    except (Exception, KeyboardInterrupt) as error:  # noqa: BLE001 - the test judges it
        say(event, f"error: {error!r}")
    else:
        say(event, "ok")


def main() -> None:
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    options: dict[str, Any] = {"ttl": float(os.environ["TTL"])}
    if namespace := os.environ.get("NAMESPACE"):
        options["namespace"] = namespace
    with coxswain.Client(**options) as client:
        for line in sys.stdin:
            match line.split():
                case ["&", *words]:
                    threading.Thread(target=report, args=("ended", client, words), daemon=True).start()
                case words:
                    report("returned", client, words)


main()
