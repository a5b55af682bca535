// @ts-check
// A minimal coxswain HTTP client for Node 20: failover, safe retries and session renewal.
import {randomUUID} from "node:crypto";
import {setTimeout as sleep} from "node:timers/promises";

const ttlMS = 15_000;
const attemptMS = 3000;
const attemptsMax = 30;
const waitSeconds = 20;

/**
 * @typedef {{hold: string, fence?: number, term?: number}} Hold
 * @typedef {{servers: string[], namespace?: string, token?: string}} Options
 */

/** A definite rejection: the request had no effect. */
export class Rejected extends Error {
	/** @param {{code: string, detail: string}} problem */
	constructor({code, detail}) {
		super(detail);
		this.code = code;
	}
}

/** One contender. Tasks that share a session do not exclude each other. */
export class Session {
	#options;
	#server = 0;
	#secret = "";
	#ended = new AbortController();

	/** Aborted when the session's holds can no longer be relied on. */
	signal = this.#ended.signal;

	/** @param {Options} options */
	constructor(options) {
		this.#options = options;
	}

	/**
	 * @param {string} name shown in session lists
	 * @returns {Promise<void>}
	 */
	async open(name) {
		const sentAt = performance.now(), body = JSON.stringify({name, ttl: `${ttlMS}ms`, renew: "requests"});
		this.#secret = /** @type {{session: string}} */ (await this.call("POST", "sessions", {body})).session;
		this.#renew(sentAt).catch((error) => this.#ended.abort(error));
	}

	/** @returns {Promise<void>} once the session and its holds are gone */
	async close() {
		this.#ended.abort();
		await this.call("DELETE", "session").catch((error) => {
			if (error.code !== "SessionExpired") throw error;
		});
	}

	/**
	 * Waits for a lock or a leadership.
	 * @param {string} path "locks/NAME" or "elections/NAME"
	 * @param {string} body a label, or the leader's value
	 * @returns {Promise<Hold>}
	 */
	async acquire(path, body) {
		for (;;) {
			this.signal.throwIfAborted();
			try {
				return /** @type {Hold} */ (await this.call("POST", `${path}?wait=${waitSeconds}s`, {body, waitMS: waitSeconds * 1000}));
			} catch (error) {
				if (!(error instanceof Rejected && ["Held", "Lost", "AlreadyCompleted"].includes(error.code))) throw error;
			}
		}
	}

	/**
	 * Sends a request, trying each server in turn. A write applies at most once.
	 * @param {string} method
	 * @param {string} path below /v1/
	 * @param {{body?: string, hold?: Hold, waitMS?: number}} [request]
	 * @returns {Promise<unknown>}
	 */
	async call(method, path, {body, hold, waitMS = 0} = {}) {
		const {servers, namespace, token} = this.#options;
		const headers = {
			Accept: "application/json",
			...(token && {Authorization: `Bearer ${token}`}),
			...(this.#secret && {"Coxswain-Session": this.#secret, "Idempotency-Key": randomUUID()}),
			...(hold && {"Coxswain-Hold": hold.hold}),
		};
		for (let attempt = 1; ; attempt++) {
			const server = this.#server, url = new URL(`/v1/${path}`, servers[server]);
			if (namespace) url.searchParams.set("namespace", namespace);
			try {
				const response = await fetch(url, {method, headers, body, signal: AbortSignal.timeout(attemptMS + waitMS)});
				const result = JSON.parse(await response.text() || "null");
				if (response.ok) return result;
				const transient = [429, 503].includes(response.status) || result.outcome === "unknown" || result.code === "SessionMoved";
				throw transient ? new Error(result.detail) : new Rejected(result);
			} catch (error) {
				if (error instanceof Rejected || attempt === attemptsMax) throw error;
			}
			this.#server = (server + 1) % servers.length;
			await sleep(250);
		}
	}

	/**
	 * Renews until the session ends. Validity counts from when a renewal was sent, less an eighth
	 * for clock drift.
	 * @param {number} sentAt
	 * @returns {Promise<never>}
	 */
	async #renew(sentAt) {
		for (;;) {
			const expire = () => this.#ended.abort(new Error("the session was not renewed in time"));
			const deadline = setTimeout(expire, sentAt + ttlMS * 7 / 8 - performance.now()).unref();
			await sleep(ttlMS / 3, undefined, {signal: this.signal});
			sentAt = performance.now();
			await this.call("PUT", "session");
			clearTimeout(deadline);
		}
	}
}
