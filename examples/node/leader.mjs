// @ts-check
// examples/node/leader.mjs: run it twice, and only one process works at a time.
import { Client, op } from "coxswain";

await new Client().lead("scheduler", async (hold) => {
  console.log(`leading in term ${hold.fence}`);
  for (;;) {
    await hold.commit(op.incr("/ticks")); // rejected once another process leads
    await hold.sleep(1000); // rejects on a loss, and lead campaigns again
  }
});
