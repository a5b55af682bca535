// @ts-check
// Forwards webhooks to a partner's API, and calls that API every night. Run any number of replicas:
//
//   PORT=8080 PARTNER_URL=http://localhost:9000 node webhooks.mjs
//
// A webhook is a JSON object with an id. The sender may deliver it more than once.
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { Client, op } from "coxswain";

const { PORT = "8080", PARTNER_URL = "http://localhost:9000", NIGHTLY = "0 3 * * *" } = process.env;
const client = new Client();
const limiter = client.limiter("partner", 10, 1); // ten calls per second, from all replicas together
const stopping = new AbortController();
process.once("SIGTERM", () => stopping.abort());

/** @type {(path: string, job: import("coxswain").Item) => Promise<unknown>} */
async function callPartner(path, job) {
  const { id, signal } = job;
  await limiter.wait({ signal });
  const response = await fetch(PARTNER_URL + path, { method: "POST", body: job.text, headers: { "Idempotency-Key": id }, signal });
  const problem = `the partner returned ${response.status}: ${await response.text()}`;
  if (response.status === 429) return job.postpone(60_000); // uses no attempt
  if (response.status === 422) return job.fail(problem); // a retry would not help
  if (!response.ok) throw new Error(problem);
  return job.ack(op.incr(`/done${path}`));
}

const server = createServer(async (request, response) => {
  try {
    const body = await text(request);
    const { id } = JSON.parse(body);
    if (typeof id !== "string" || !id) throw new SyntaxError("the webhook has no id");
    response.end(await client.enqueue("hooks", body, { key: id, keepMs: 86_400_000 }));
  } catch (error) {
    response.writeHead(error instanceof SyntaxError ? 400 : 503).end(String(error));
  }
}).listen(Number(PORT), "127.0.0.1");

await client.schedule("nightly", "report", NIGHTLY, { zone: "Europe/Berlin", data: "{}" });
const options = { concurrency: 4, maxAttempts: 4, stop: stopping.signal };
await Promise.all([
  client.consume("hooks", (job) => callPartner("/hook", job), options),
  client.consume("nightly", (job) => callPartner("/nightly", job), options),
]);
server.close();
await client.close();
