"""Holds a kazoo lock and writes under it. Prints one line per event, and exits if it loses the lock.

Usage: holder.py HOST:PORT CERTIFICATES
"""

import socket
import ssl
import sys
import time

from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss

address, certs = sys.argv[1:]
ca, cert, key = f"{certs}/ca.pem", f"{certs}/client-app.pem", f"{certs}/client-app.key"

# kazoo does not verify host names, so do what a stricter client would.
host, port = address.split(":")
context = ssl.create_default_context(cafile=ca)
context.load_cert_chain(cert, key)
context.wrap_socket(socket.create_connection((host, int(port))), server_hostname=host).close()

client = KazooClient(address, timeout=20, use_ssl=True, ca=ca, certfile=cert, keyfile=key)
client.add_listener(lambda state: print("state", state, flush=True))
client.start(timeout=60)
lock = client.Lock("/locks/job")
lock.acquire()
client.ensure_path("/progress")
last = time.monotonic()
while True:
    write = client.transaction()
    write.check(f"{lock.path}/{lock.node}", 0)
    write.set_data("/progress", b"")
    try:
        if write.commit()[0] is not True:
            sys.exit("lost the lock")
    except ConnectionLoss:
        continue
    now = time.monotonic()
    print(f"wrote after {now - last:.1f}", flush=True)
    last = now
    time.sleep(0.25)
