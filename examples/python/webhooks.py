"""Forwards webhooks to a partner's API, and calls that API every night. Run any number of replicas:

    PORT=8080 PARTNER_URL=http://localhost:9000 python webhooks.py

A webhook is a JSON object with an id. The sender may deliver it more than once.
"""

import json
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from coxswain import Client, Error, Item, op

PARTNER_URL = os.environ.get("PARTNER_URL", "http://localhost:9000")
client = Client()
limiter = client.limiter("partner", 10, 1)  # ten calls per second, from all replicas together
stop = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stop.set())


def call_partner(path: str, job: Item) -> None:
    limiter.wait()
    job.check()
    try:
        urlopen(Request(PARTNER_URL + path, job.data, {"Idempotency-Key": job.id}), timeout=20).close()
    except HTTPError as response:
        if response.status == 429:
            job.postpone(60)  # uses no attempt
        elif response.status == 422:
            job.fail(f"the partner returned 422: {response.read().decode()}")  # a retry would not help
        else:
            raise
    else:
        job.ack(op.incr("/done" + path))


def work(queue: str, path: str) -> None:
    try:
        client.consume(queue, lambda job: call_partner(path, job), concurrency=4, max_attempts=4, stop=stop)
    finally:
        stop.set()  # the other worker must not run alone


class Webhooks(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        try:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            status, text = 200, client.enqueue("hooks", body, key=json.loads(body)["id"], keep=86_400)
        except (Error, KeyError, TypeError, ValueError) as error:
            status, text = 503 if isinstance(error, Error) else 400, repr(error)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(text.encode())


server = ThreadingHTTPServer(("127.0.0.1", int(os.environ.get("PORT", "8080"))), Webhooks)
threading.Thread(target=server.serve_forever, daemon=True).start()
with client, ThreadPoolExecutor() as pool:
    client.schedule("nightly", "report", os.environ.get("NIGHTLY", "0 3 * * *"), "Europe/Berlin", "{}")
    nightly = pool.submit(work, "nightly", "/nightly")
    work("hooks", "/hook")
    nightly.result()
