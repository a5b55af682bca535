import { BadRequestError, ClosedError, NoAuthError } from "./errors.js";
import { hasCode } from "./problem.js";
import { type Session, type Sessions, isExpiry, releaseWait } from "./session.js";
import { Scope, atMost, sleep, until } from "./signals.js";
import { type Request, nodeResource, resource } from "./transport.js";
import { statOf } from "./values.js";

const retryPause = 1000;

/** Options for registering a service instance. */
export interface InstanceOptions {
  /** By default the address is the ID, and replaces an earlier process's instance. */
  id?: string;
  tags?: readonly string[];
  metadata?: Record<string, string>;
  /** Aborts the first registration. */
  signal?: AbortSignal;
}

/**
 * A service instance that stays registered, across sessions, until it or its client is closed. If it is
 * deleted, or replaced by one that then leaves, it is registered again.
 */
export class Registration {
  readonly #sessions: Sessions;
  readonly #record: Request;
  readonly #closing: Scope;
  #instance: object;
  #health?: object;
  #session?: Session;
  #writing: Promise<unknown> = Promise.resolve();

  private constructor(sessions: Sessions, record: Request, instance: object) {
    [this.#sessions, this.#record, this.#instance, this.#closing] = [sessions, record, instance, new Scope(sessions.transport.closed)];
  }

  /** @internal */
  static async open(sessions: Sessions, service: string, address: string, { id, tags, metadata, signal }: InstanceOptions): Promise<Registration> {
    const path = resource("services", service, false) + resource("", id ?? address, false).slice("/v1/".length);
    const registration = new Registration(sessions, { method: "PUT", path, query: { replace: id === undefined } }, { address, tags, metadata });
    try {
      const session = await until(registration.#register(false), signal);
      const keepers = [registration.#outlive(session), registration.#watch(`/services/${service}/${id ?? address}`)];
      for (const keeper of keepers) keeper.catch(() => {}); // they throw when closed
    } catch (error) {
      await registration.close();
      throw error;
    }
    return registration;
  }

  /** Sets the instance's health, now and after it is registered again. */
  async report(passing: boolean, note = ""): Promise<void> {
    const before = this.#health;
    this.#health = { health: passing ? "passing" : "critical", note };
    try {
      const request = { method: "PUT", path: this.#record.path + "/health", body: JSON.stringify(this.#health) };
      if (this.#session) await this.#write(this.#session, request);
    } catch (error) {
      if (error instanceof BadRequestError) this.#health = before; // it would also fail every later registration
      if (!isExpiry(error) && !hasCode(error, "NotRegistered")) throw error; // otherwise the next registration includes it
    }
  }

  /** Replaces the tags, the metadata or both. The instance stays registered and keeps its health. */
  async update({ tags, metadata }: Pick<InstanceOptions, "tags" | "metadata">): Promise<void> {
    const changes = structuredClone({ ...(tags && { tags }), ...(metadata && { metadata }) });
    await this.#inOrder(async () => {
      if (!this.#session) throw new ClosedError("the registration is closed");
      const instance = { ...this.#instance, ...changes };
      try {
        await this.#put(this.#session, instance, { query: {} });
      } catch (error) {
        if (!isExpiry(error) && !hasCode(error, "Registered")) throw error; // otherwise the next registration includes it
      }
      this.#instance = instance;
    });
  }

  /** Deregisters the instance. */
  async close(): Promise<void> {
    this.#closing.abort();
    this.#closing.detach();
    const session = this.#session;
    this.#session = undefined;
    if (!session) return;
    const deleted = this.#write(session, { method: "DELETE", path: this.#record.path, persistent: true, releases: true }).catch((error: unknown) => {
      if (session.ended.aborted || hasCode(error, "NotRegistered")) return;
      session.transport.settings.warn(`cannot deregister ${this.#record.path}: ${error}`);
    });
    await atMost(releaseWait, deleted);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #inOrder(write: () => Promise<void>): Promise<void> {
    const written = this.#writing.then(write);
    this.#writing = written.catch(() => {});
    return written;
  }

  async #send(session: Session, request: Request): Promise<void> {
    const done = session.transport.number(request);
    await session.call(request).finally(done);
  }

  #write(session: Session, request: Request): Promise<void> {
    return this.#inOrder(() => this.#send(session, request));
  }

  #put(session: Session, instance: object, options: Pick<Request, "query" | "persistent">): Promise<void> {
    return this.#send(session, { ...this.#record, ...options, body: JSON.stringify({ ...instance, report: this.#health }) });
  }

  async #register(persistent: boolean, query = this.#record.query): Promise<Session> {
    const session = await this.#sessions.get(persistent, this.#closing.signal);
    this.#closing.signal.throwIfAborted();
    this.#session = session;
    await this.#inOrder(() => this.#put(session, this.#instance, { query, persistent }));
    return session;
  }

  /** Registers whenever the node is missing. An instance that has replaced this one is left alone. */
  async #watch(node: string): Promise<never> {
    const { transport } = this.#sessions;
    for (const { signal } = this.#closing; ; ) {
      try {
        const czxid = await this.#czxid(node);
        if (czxid === undefined) await this.#register(true, {});
        else await this.#session?.awaitDeletion(node, czxid, signal);
      } catch (error) {
        await sleep(retryPause, signal);
        if (!hasCode(error, "Registered") && !isExpiry(error)) transport.settings.warn(`cannot keep ${node} registered: ${error}`);
        if (error instanceof NoAuthError) await sleep(30 * retryPause, signal);
      }
    }
  }

  async #czxid(node: string): Promise<bigint | undefined> {
    const request = { method: "GET", path: nodeResource("nodes", node), persistent: true, signal: this.#closing.signal };
    try {
      return statOf((await this.#sessions.transport.call(request)).body.stat).czxid;
    } catch (error) {
      if (hasCode(error, "NoNode")) return undefined;
      throw error;
    }
  }

  /** Registers in a new session whenever one ends. */
  async #outlive(session: Session): Promise<never> {
    for (const { signal } = this.#closing; ; ) {
      const either = new Scope(session.ended, signal);
      await sleep(Infinity, either.signal).catch(() => either.detach());
      signal.throwIfAborted();
      try {
        session = await this.#register(true);
      } catch (error) {
        await sleep(retryPause, signal);
        session.transport.settings.warn(`cannot register ${this.#record.path} again: ${error}`);
      }
    }
  }
}
