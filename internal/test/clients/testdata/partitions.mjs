// @ts-check
// The TypeScript counterpart of partitions.py, which describes it.
import { setTimeout as sleep } from "node:timers/promises";
import { Client, op } from "coxswain";

const [name = "", ...partitions] = process.argv.slice(2);

await new Client({ ttlMs: 10_000 }).ownPartitions("shards", name, partitions, async (partition) => {
  const claim = op.set(`/owners/${partition.name}`, `${partition.fence} ${name}`);
  await partition.commit(claim);
  while (!partition.revoked.aborted) {
    await sleep(10_000, undefined, { signal: partition.revoked }).catch(() => {});
    await partition.commit(claim);
  }
});
