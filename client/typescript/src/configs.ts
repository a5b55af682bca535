// Configurations, and their decoding from the HTTP API's JSON.

import { type Transport, recipeResource } from "./transport.js";
import type { Json } from "./values.js";
import { follow } from "./watch.js";

/** A configuration's value and version. */
export interface Config<T = unknown> {
  readonly value: T;
  readonly version: number;
  /** Pass it to `setConfig` for a compare-and-swap. */
  readonly zxid: bigint;
}

/** An entry in a configuration's history. */
export interface ConfigVersion<T = unknown> extends Config<T | undefined> {
  readonly time: Date;
  /** Empty if the writer was anonymous or is unknown. */
  readonly user: string;
  readonly comment: string;
  /** Why the value is invalid, in which case `value` is undefined. */
  readonly error?: string;
}

/** @internal */
export function configOf<T>({ version, zxid }: Json, value: T): Config<T> {
  return { value, version, zxid: BigInt(zxid) };
}

/** @internal */
export function versionOf<T>(body: Json): ConfigVersion<T> {
  const { value, time_ms, user = "", comment = "", error } = body;
  return { ...configOf(body, value), time: new Date(time_ms), user, comment, error };
}

/**
 * Like JSON.stringify, but rejects the numbers that it would turn into null.
 *
 * @internal
 */
export function configText(value: unknown): string {
  return JSON.stringify(value, (_, field: unknown) => {
    if (typeof field === "number" && !Number.isFinite(field)) throw new RangeError(`JSON cannot represent ${field}`);
    return field;
  });
}

/**
 * Yields the values of Client.watchConfig.
 *
 * @internal
 */
export async function* validConfigs<T>(transport: Transport, name: string, signal: AbortSignal): AsyncGenerator<Config<T>, void> {
  let last = 0n; // the zxid of the value that the caller has
  for await (const body of follow(transport, recipeResource("config", name), (body) => body, { recovers: true, signal })) {
    const config = configOf<T>(body, body.value);
    if (body.error) transport.settings.warn(`configuration ${name}: ${body.error}`);
    // An error comes with the last valid value that the server knows, which may be an older one.
    if (config.zxid > last || (config.zxid < last && !body.error)) {
      last = config.zxid;
      yield config;
    }
  }
}
