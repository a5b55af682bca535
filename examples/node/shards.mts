// Polls 12 shards at an interval that operators can change. Replicas share the shards with shards.py.
//
//     node shards.mts c                             # and node shards.mts d
//     cox config set poller '{"seconds": 5}'        # applies at once
//     cox config set poller '{"seconds": "five"}'   # rejected by the schema
import { setTimeout as sleep } from "node:timers/promises";
import { Client, InvalidError, NoNodeError, type Partition, op } from "coxswain";

const schema = { type: "object", required: ["seconds"], properties: { seconds: { type: "number", minimum: 0.01 } } };
const member = process.argv[2] ?? "";
let settings = { seconds: 1 };

await using client = new Client();
const stopping = new AbortController();
process.once("SIGTERM", () => stopping.abort());

async function follow(): Promise<void> {
  try {
    // The watch yields only values that the schema accepts.
    for await (const config of client.watchConfig<typeof settings>("poller", { signal: stopping.signal })) settings = config.value;
  } catch (error) {
    if (!stopping.signal.aborted) throw error;
  }
}

async function poll(shard: Partition): Promise<void> {
  // The next owner starts once this function ends, which the signal makes it do.
  for (;;) {
    await shard.commit(op.put(`/polled/${shard.name}`, `${member} ${settings.seconds}`, { parents: true }));
    await sleep(settings.seconds * 1000, null, { signal: shard.revoked });
  }
}

try {
  settings = (await client.getConfig<typeof settings>("poller")).value;
} catch (error) {
  // After an invalid direct write of the node, the watch starts from the last valid value.
  if (error instanceof NoNodeError) await client.setConfig("poller", settings, { schema });
  else if (!(error instanceof InvalidError)) throw error;
}
const shards = Array.from({ length: 12 }, (_, i) => `shard-${i}`);
await Promise.all([follow(), client.ownPartitions("shards", member, shards, poll, { stop: stopping.signal })]);
