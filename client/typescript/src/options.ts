// The options of the client's calls.

import type { Data } from "./values.js";

export interface CallOptions {
  /** Rejects the call with its reason. A write may then still be applied, at most once. */
  signal?: AbortSignal;
}

export interface WaitOptions extends CallOptions {
  /** How long to wait before a WaitTimeoutError; by default forever. */
  timeoutMs?: number;
}

/** A ZooKeeper library whose clients use the same lock or election. */
export type Library = "kazoo" | "curator" | "curator-rw" | "curator-latch";

export interface LockOptions extends WaitOptions {
  /** Acquire as a reader. */
  shared?: boolean;
  label?: Data;
  compatible?: Library;
}

export interface CampaignOptions extends WaitOptions {
  /** What observers see. */
  value?: Data;
  compatible?: Library;
}

export interface SemaphoreOptions extends WaitOptions {
  permits?: number;
  take?: number;
}

export interface ServiceFilter extends CallOptions {
  /** False includes unhealthy instances. */
  passing?: boolean;
  tag?: string;
}

export interface ConfigOptions extends CallOptions {
  /** Require that this is the current version's zxid. */
  ifZxid?: bigint;
  /** Stored in the history. */
  comment?: string;
}
