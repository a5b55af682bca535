// Requests to the service.
import {scoped} from "./namespace.js";
import {encodePath, setClock} from "./text.js";

// Problem is an answer that is an error, in the words of the service.
export class Problem extends Error {
	constructor(status, {detail, title, code}) {
		super(detail || title || `The server returned status ${status}.`);
		this.status = status;
		this.code = code;
	}
}

let zxid; // up to which answers have shown the data

// latestZxid returns a transaction after which nothing was missed, if changes are followed from there.
export const latestZxid = () => zxid;

let token; // for changes: only pages of this console can read it

async function changeToken() {
	const answer = await fetch("token");
	token = answer.ok ? await answer.text() : "";
	return token;
}

// resetToken is called after a login, because the token belongs to the user.
export const resetToken = () => { token = undefined; };

// call sends a request, and returns the answer: as JSON, or null if it has none. With raw it returns the text, in which
// numbers keep their precision.
export async function call(method, resource, {path = "", query, body, headers: more, signal, raw} = {}) {
	const url = "../v1/" + resource + encodePath(path) + scoped(query);
	for (let first = true; ; first = false) {
		const headers = {Accept: "application/json", ...more};
		if (method !== "GET") headers["Coxswain-Console"] = token ?? await changeToken();
		if (body instanceof Uint8Array) headers["Content-Type"] = "application/octet-stream";
		let answer;
		try {
			answer = await fetch(url, {method, headers, body, signal, cache: "no-store"});
		} catch (error) {
			if (error.name === "AbortError") throw error;
			throw new Problem(0, {title: "Cannot reach the server. Check that it is running and that you are connected."});
		}
		if (answer.headers.has("Date")) setClock(answer.headers.get("Date"));
		zxid = answer.headers.get("Coxswain-Zxid") ?? zxid;
		const text = await answer.text();
		const isJSON = /json/.test(answer.headers.get("Content-Type"));
		if (answer.ok && raw) return text;
		if (answer.ok) return isJSON && text ? JSON.parse(text) : null;
		const problem = new Problem(answer.status, isJSON ? JSON.parse(text) : {detail: text.trim()});
		if (problem.code === "StaleToken" && first) {
			token = undefined; // the server has restarted
			continue;
		}
		if (problem.status === 401) dispatchEvent(new Event("login"));
		throw problem;
	}
}

const quorumRetryMS = 10000;
let quorumLostAt = -Infinity;

// get reads a resource. Without a quorum it reads this server's copy, and shows a notice.
export async function get(resource, options = {}) {
	if (resource === "cluster") return call("GET", resource, options); // it needs no quorum
	const notice = document.getElementById("stale");
	if (performance.now() - quorumLostAt > quorumRetryMS) {
		try {
			const data = await call("GET", resource, options);
			notice.hidden = true;
			return data;
		} catch (error) {
			if (error.code !== "NoQuorum") throw error;
			quorumLostAt = performance.now();
		}
	}
	notice.hidden = false;
	return call("GET", resource, {...options, query: {...options.query, level: "stale"}});
}

// allowed returns what the user may do with a node, as letters of cdrwa. Nothing, if that cannot be found out.
export const allowed = async (path, signal) => {
	try {
		return (await get("may", {path, signal})).allowed;
	} catch {
		return "";
	}
};

// follow loads something again and again while the page is looked at, and shows it. It waits longer if loading is expensive.
export async function follow(signal, everyMS, load, show) {
	while (!signal.aborted) {
		const start = performance.now();
		let data, error;
		try {
			data = await load(signal);
		} catch (problem) {
			error = problem;
		}
		if (signal.aborted) return;
		show(data, error);
		await pause(Math.max(everyMS, 10 * (performance.now() - start)), signal);
		while (document.hidden && !signal.aborted) await pause(everyMS, signal);
	}
}

const pause = (ms, signal) => new Promise((resolve) => {
	const timer = setTimeout(resolve, ms);
	signal.addEventListener("abort", () => { clearTimeout(timer); resolve(); }, {once: true});
});
