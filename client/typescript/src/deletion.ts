// Deletes subtrees that are too large for one transaction.

import { posix } from "node:path";
import * as op from "./op.js";
import { hasCode } from "./problem.js";
import { type Transport, nodeResource } from "./transport.js";

const pageSize = 500; // children per transaction

export async function deleteAll(transport: Transport, transaction: (ops: op.Op[]) => Promise<unknown>, root: string, signal?: AbortSignal): Promise<void> {
  const commit = (paths: string[]) => transaction(paths.map((path) => op.delete(path, { recursive: true })));

  /** Needs no cursor, because the remaining children start at the first page again. */
  async function inBatches(path: string): Promise<void> {
    const firstPage = { method: "GET", path: nodeResource("children", path), query: { names: true, limit: pageSize }, signal };
    try {
      for (;;) {
        const names: string[] = (await transport.call(firstPage)).body.names ?? [];
        if (names.length === 0) break;
        await deleteSiblings(names.map((name) => posix.join(path, name)));
      }
      await commit([path]);
    } catch (error) {
      if (!hasCode(error, "NoNode")) throw error; // otherwise another client has deleted it
    }
  }

  /** Halves the list until each part fits in a transaction. */
  async function deleteSiblings(paths: string[]): Promise<void> {
    try {
      await commit(paths);
    } catch (error) {
      if (!hasCode(error, "TooMany", "TooLarge", "NoNode")) throw error;
      if (paths.length === 1) return inBatches(paths[0]!);
      const half = Math.floor(paths.length / 2);
      await deleteSiblings(paths.slice(0, half));
      await deleteSiblings(paths.slice(half));
    }
  }

  try {
    await commit([root]);
  } catch (error) {
    if (!hasCode(error, "TooMany")) throw error;
    await inBatches(root);
  }
}
