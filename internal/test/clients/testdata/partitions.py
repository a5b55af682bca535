"""A member of /partitions/shards. Its arguments are its name and the partitions.

It commits its fence and name to /owners/PARTITION when it gets a partition, every ten seconds, and
once more when it has to give the partition up.
"""

import asyncio
import sys
from contextlib import suppress

from coxswain import aio, op

NAME, *PARTITIONS = sys.argv[1:]


async def work(partition: aio.Partition) -> None:
    claim = op.set(f"/owners/{partition.name}", f"{partition.fence} {NAME}")
    await partition.commit(claim)
    while not partition.revoked.is_set():
        with suppress(TimeoutError):
            await asyncio.wait_for(partition.revoked.wait(), 10)
        await partition.commit(claim)


async def main() -> None:
    async with aio.Client(ttl=10) as client:
        await client.own_partitions("shards", NAME, PARTITIONS, work)


asyncio.run(main())
