/** Holds remain valid while a client is suspended, and have ended when its session is lost. */
export type State = "connecting" | "connected" | "suspended" | "lost" | "closed";

/** The state of a client's connection, and its listeners. */
export class States {
  current: State = "connecting";
  readonly #listeners = new Set<{ listener: (state: State) => void }>();

  constructor(readonly warn: (message: string) => void) {}

  listen(listener: (state: State) => void): () => void {
    const entry = { listener };
    this.#listeners.add(entry);
    return () => void this.#listeners.delete(entry);
  }

  enter(state: State): void {
    if (this.current === state || this.current === "closed") return;
    if (state === "suspended" && this.current !== "connected") return;
    this.current = state;
    for (const { listener } of this.#listeners) {
      // A listener that calls the client must not run in the middle of a failover.
      Promise.resolve(state)
        .then(listener)
        .catch((error: unknown) => this.warn(`a state listener failed: ${error}`));
    }
  }
}
