// Requests to the service.
import {fromBase64} from "./formats.js";
import {follow, noteContact, noteQuorum, refresh, untilSilent} from "./live.js";
import {scoped} from "./namespace.js";
import {address, encodePath, setClock} from "./text.js";

// Problem is an error response, or status 0 for none. uncertain means that a write may have been applied.
// A response without a code may come from a proxy, which does not know the outcome.
export class Problem extends Error {
	constructor(status, {detail, title, code, outcome}, method = "GET") {
		super(detail || title || `The server returned status ${status}.`);
		this.status = status;
		this.code = code;
		this.uncertain = method !== "GET" && (code ? outcome === "unknown" : status === 0 || status >= 500);
	}
}

const deadlineMS = 15000; // longer than the gateway's own
const heartbeatMS = 1000;
const lagMaxMS = 2000; // a server confirms every second that it is current

const loginRetryMS = 60_000; // the cluster may stop requiring a login

// The server audits each rejected login, so reads reuse a rejection instead of causing more.
let login = {rejection: undefined, retryAt: 0};

// exchange is fetch with a deadline. It fails with status 0 if there is no complete response.
export async function exchange(url, {method = "GET", signal, ...options} = {}) {
	const limit = AbortSignal.any([AbortSignal.timeout(deadlineMS), signal, method === "GET" && untilSilent()].filter(Boolean));
	const current = login, polls = method === "GET" && url.startsWith("../v1/");
	const rejection = polls && Date.now() < current.retryAt && current.rejection;
	try {
		// The token needs no login, and still shows whether the server responds.
		const answer = await fetch(rejection ? "token" : url, {method, ...options, signal: limit, cache: "no-store"});
		noteContact(true);
		if (answer.headers.has("Date")) setClock(answer.headers.get("Date"));
		const result = {answer, text: await answer.text()};
		if (polls && answer.status === 401) {
			current.rejection = result;
			current.retryAt = Date.now() + loginRetryMS;
		}
		return rejection || result;
	} catch (error) {
		if (signal?.aborted) throw error;
		if (!limit.aborted) noteContact(false);
		throw new Problem(0, {title: method === "GET"
			? "Cannot reach the server. Check that it is running and that you are connected."
			: "The server did not respond. The request may still take effect."}, method);
	}
}

// watchServer keeps checking that the server responds and has a quorum.
export function watchServer() {
	const check = async () => {
		const {answer, text} = await exchange("../v1/may/?level=stale"); // needs no permission
		const lagMS = Date.parse(answer.headers.get("Date")) - Date.parse(answer.headers.get("Coxswain-Up-To-Date"));
		noteQuorum(answer.ok ? lagMS <= lagMaxMS : !text.includes("NoQuorum"));
	};
	follow(new AbortController().signal, check, () => {}, heartbeatMS);
}

let token; // for changes: only pages of this console can read it

async function changeToken() {
	const {answer, text} = await exchange("token");
	token = answer.ok ? text : "";
	return token;
}

function resetLogin() {
	token = undefined; // it belongs to the user
	login = {rejection: undefined, retryAt: 0};
	refresh();
}

const logins = new BroadcastChannel("login");
logins.onmessage = resetLogin;

// noteLogin resumes the requests of all tabs, which share the cookie.
export function noteLogin() {
	resetLogin();
	logins.postMessage(null);
}

/**
 * Sends a request, and returns the response as JSON, or null if it has none. With raw it returns the
 * text, in which numbers keep their precision. A request that writes refreshes all views.
 * @param {string} method
 * @param {string} resource
 * @param {{path?: string, query?: object, body?: string | Uint8Array, headers?: object, signal?: AbortSignal, raw?: boolean,
 *   writes?: boolean}} options
 */
export async function call(method, resource, {path = "", query, body, headers: more, signal, raw, writes = method !== "GET"} = {}) {
	// The browser would resolve these names, and so send the request to another node.
	if ((resource + path).split("/").some((name) => name === "." || name === "..")) {
		throw new Problem(400, {detail: "A path cannot contain the names . or ..", code: "BadArguments"});
	}
	const url = "../v1/" + resource + encodePath(path) + scoped(query);
	for (let first = true; ; first = false) {
		const headers = {Accept: "application/json", ...more};
		if (method !== "GET") headers["Coxswain-Console"] = token ?? await changeToken();
		if (body instanceof Uint8Array) headers["Content-Type"] = "application/octet-stream";
		const {answer, text} = await exchange(url, {method, headers, body, signal});
		if (writes) refresh();
		const isJSON = /json/.test(answer.headers.get("Content-Type"));
		if (answer.ok && raw) return text;
		if (answer.ok) return isJSON && text ? JSON.parse(text) : null;
		const problem = new Problem(answer.status, isJSON ? JSON.parse(text) : {detail: text.trim()}, method);
		if (problem.code === "StaleToken" && first) {
			token = undefined; // the server has restarted
			continue;
		}
		if (problem.status === 401) dispatchEvent(new Event("login"));
		throw problem;
	}
}

// get reads this server's copy of a resource, which never waits for a quorum and includes the
// console's own writes. watchServer reports when that copy lags.
export const get = (resource, options = {}) =>
	call("GET", resource, resource === "cluster" ? options : {...options, query: {...options.query, level: "stale"}});

// ignoring returns a catch handler that turns errors with the given codes into undefined.
export const ignoring = (...codes) => (error) => {
	if (!codes.includes(error.code)) throw error;
};

// rewording returns a catch handler that replaces the message of errors with the given codes.
export const rewording = (message, ...codes) => (error) => {
	throw codes.includes(error.code) ? new Error(message) : error;
};

/**
 * @typedef {"create" | "create_child" | "set" | "set_acl" | "delete"} Action
 * @typedef {{can: (...actions: Action[]) => boolean, refused: Partial<Record<Action, string>>,
 *   audience?: {open: boolean, acl_ignored: boolean, roles?: string[]}}} Permissions
 */

/**
 * Asks the server which actions it would accept for a node. Pages do not derive that from grants,
 * because it also depends on the subtree, reserved paths and standbys.
 * @param {string} path
 * @param {AbortSignal} [signal]
 * @returns {Promise<Permissions>}
 */
export async function permissions(path, signal) {
	const {refused, audience} = await get("may", {path, query: {details: true}, signal});
	return {refused, audience, can: (...actions) => actions.every((action) => !(action in refused))};
}

// readStat returns a node's stat.
export const readStat = async (path, signal) => (await get("children", {path, query: {names: true, limit: 1}, signal})).stat;

// readValue returns a node's data and stat.
export async function readValue(path, signal) {
	const {base64, stat} = await get("nodes", {path, query: {as: "base64"}, signal});
	return {data: fromBase64(base64), stat};
}

// resolveShortName goes from the address #/queues/jobs to the queue that clients call jobs, which is
// /queues/jobs, unless /jobs exists. It does the same for other pages that are named after a folder.
export async function resolveShortName(page, path, signal) {
	const full = `/${page}${path}`;
	const [given, named] = await Promise.allSettled([readStat(path, signal), readStat(full, signal)]);
	if (["NoNode", "NoAuth"].includes(given.reason?.code) && named.value && !signal.aborted) location.replace(address(page, full));
}

// readRoots returns ["/"], or the top nodes of a confined user's grants.
export const readRoots = async (signal) => (await get("roots", {signal})).roots;
