# examples/python/worker.py: eight jobs at a time, on any number of machines.
import signal
import threading
from urllib.parse import quote

from coxswain import Client, Item, op

stop = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stop.set())
def handle(job: Item) -> None:  # an error affects only this job
    store = op.create("/results/" + quote(job.text, safe=""), job.text.upper(), parents=True, if_absent=True)
    job.ack(store, op.incr("/finished"))

with Client() as client:
    client.consume("jobs", handle, concurrency=8, max_attempts=5, stop=stop)
