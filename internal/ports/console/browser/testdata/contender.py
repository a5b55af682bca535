"""Holds the lock argv[1], and waits for the lock argv[2] once it has read a line."""

import sys

import coxswain

with coxswain.Client(name="python") as client, client.lock(sys.argv[1]):
    print("holding", flush=True)
    sys.stdin.readline()
    try:
        with client.lock(sys.argv[2]):
            print("acquired", flush=True)
    except coxswain.HoldLost:
        print("cancelled", flush=True)
