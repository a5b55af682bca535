// Splits an order into one job per part, and runs a last step exactly once when all parts are done.
//
//     node fanout.mts                      # a worker; run any number
//     node fanout.mts order-9 red green    # submits an order, and prints its result
import { Client, type Item, NoNodeError, op } from "coxswain";

await using client = new Client();

async function submit(order: string, parts: string[]): Promise<string> {
  await client.transaction([
    op.create(`/orders/${order}`, String(parts.length), { parents: true }), // fails if the order is in progress
    ...parts.map((part, index) => op.enqueue("parts", JSON.stringify({ order, part, index }))),
  ]);
  for await (const { type, nodes } of client.watch(`/orders/${order}`)) {
    if (type === "Deleted" || (type === "Snapshot" && nodes.length === 0)) break;
  }
  return (await client.get(`/results/${order}`)).text;
}

async function renderPart(job: Item): Promise<void> {
  const { order, part, index } = JSON.parse(job.text) as { order: string; part: string; index: number };
  // One write stores the output, acknowledges the job, and asks for a look at the whole order.
  await job.ack(op.create(`/orders/${order}/${index}`, part.toUpperCase()), op.enqueue("joins", order));
}

async function join(job: Item): Promise<void> {
  const path = `/orders/${job.text}`;
  try {
    const { text, stat } = await client.get(path);
    if (stat.numChildren < Number(text)) return; // the last part adds another join job
    const parts = await Promise.all(Array.from({ length: stat.numChildren }, (_, index) => client.get(`${path}/${index}`)));
    const result = parts.map((part) => part.text).join(" ");
    await job.ack(op.delete(path, { recursive: true, czxid: stat.czxid }), op.put(`/results/${job.text}`, result, { parents: true }));
  } catch (error) {
    if (!(error instanceof NoNodeError)) throw error;
    await job.ack(); // another join job has completed the order
  }
}

const [order, ...parts] = process.argv.slice(2);
if (order && parts.length > 0) {
  console.log(await submit(order, parts));
} else {
  const stopping = new AbortController();
  process.once("SIGTERM", () => stopping.abort());
  // Without maxAttempts, a part is retried until it succeeds, so its order always completes.
  const options = { concurrency: 8, stop: stopping.signal };
  await Promise.all([client.consume("parts", renderPart, options), client.consume("joins", join, options)]);
}
