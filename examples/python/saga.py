"""A saga: each step's acknowledgement enqueues the next step or a compensation.

    cox queue put orders '{"order": "17", "card": "valid", "step": "reserve"}'
    python saga.py

The acknowledgement, the step's writes and the next item are one transaction, so an order is always
at exactly one step, whichever workers crash. A call to another system can still be repeated; give it
the item's ID as an idempotency key.
"""

import json

import coxswain
from coxswain import op


def charge(card: str, idempotency_key: str) -> bool:
    """Stand in for a payment service."""
    print("charging", card, "with key", idempotency_key, flush=True)
    return card == "valid"


def advance(item: coxswain.Item) -> None:
    order = item.json()

    def then(step: str) -> op.Op:
        return op.enqueue("orders", json.dumps(order | {"step": step}))

    def finish(result: str) -> op.Op:
        return op.create(f"/orders/{order['order']}", result, parents=True)

    match order["step"]:
        case "reserve":
            item.ack(op.incr("/reserved"), then("charge"))
        case "charge":
            item.ack(then("ship" if charge(order["card"], item.id) else "cancel"))
        case "ship":
            item.ack(finish("shipped"))
        case "cancel":  # compensates for reserve
            item.ack(op.incr("/reserved", -1), finish("cancelled"))
        case _:
            item.ack(op.enqueue("invalid-orders", item.data))


with coxswain.Client() as client:
    client.consume("orders", advance, max_attempts=10, failed_queue="failed-orders")
