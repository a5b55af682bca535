// The options of the client's calls.

import type { Data } from "./values.js";

/** Options that every call accepts. */
export interface CallOptions {
  /** Rejects the call with its reason. A write may then still be applied, at most once. */
  signal?: AbortSignal;
}

/** Options for calls that wait for a lock, permit or leadership. */
export interface WaitOptions extends CallOptions {
  /** How long to wait before a WaitTimeoutError; by default forever. */
  timeoutMs?: number;
}

/** A ZooKeeper library whose clients use the same lock or election. */
export type Library = "kazoo" | "curator" | "curator-rw" | "curator-latch";

/** Options for acquiring a lock. */
export interface LockOptions extends WaitOptions {
  /** Acquire as a reader. */
  shared?: boolean;
  label?: Data;
  compatible?: Library;
}

/** Options for campaigning in an election. */
export interface CampaignOptions extends WaitOptions {
  /** What observers see. */
  value?: Data;
  compatible?: Library;
}

/** Options for acquiring a semaphore. */
export interface SemaphoreOptions extends WaitOptions {
  permits?: number;
  take?: number;
}

/** Selects instances of a service. */
export interface ServiceFilter extends CallOptions {
  /** False includes unhealthy instances. */
  passing?: boolean;
  tag?: string;
}

/** Options for setting or rolling back a configuration. */
export interface ConfigOptions extends CallOptions {
  /** Require that this is the current version's zxid. */
  ifZxid?: bigint;
  /** Stored in the history. */
  comment?: string;
}
