# examples/python/leader.py: run it twice, and only one process works at a time.
import coxswain
from coxswain import op


def schedule(hold: coxswain.Hold) -> None:
    print("leading in term", hold.fence, flush=True)
    while True:
        hold.commit(op.incr("/ticks"))  # rejected once another process leads
        hold.sleep(1)  # raises HoldLost on a loss, and lead campaigns again


with coxswain.Client() as client:
    client.lead("scheduler", schedule)
