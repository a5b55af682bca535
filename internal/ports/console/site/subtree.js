// @ts-check
import {get, ignoring, readRoots} from "./api.js";
import {h, patch, remark} from "./dom.js";
import {displayName} from "./etcd.js";
import {follow} from "./live.js";
import {count, nameOf, nodeLink, parentOf} from "./text.js";

const nodesMax = 20000;
const matchesShown = 50;
const typingMS = 300;

/** @typedef {{path: string, stat: {mzxid: string, kind: string, owner?: string, data_length: number, num_children: number}}} Node */

/**
 * Yields the nodes of one snapshot of a subtree, or none if it does not exist.
 * @param {(query: {after: string}) => Promise<{nodes: Node[], next?: string}>} read requests a page
 * @returns {AsyncGenerator<Node>}
 */
export async function* walk(read) {
	let after = "";
	do {
		const page = await read({after}).catch(ignoring("NoNode"));
		yield* page?.nodes ?? [];
		after = page?.next ?? "";
	} while (after);
}

/**
 * Lists the first nodesMax nodes of a subtree, or of a confined user's grants.
 * @param {string} path
 * @param {AbortSignal} signal
 * @returns {Promise<{nodes: Node[], note: HTMLElement | false}>} note reports a truncated list
 */
export async function readSubtree(path, signal) {
	const nodes = [], roots = await readRoots(signal), confined = roots[0] !== "/";
	let unlisted = 0; // children of listed nodes
	/** @type {(root: string) => number} A large grant elsewhere must not use up the limit first. */
	const rank = (root) => ((root + "/").startsWith(path + "/") ? 0 : 1);
	for (const root of confined ? [...roots].sort((a, b) => rank(a) - rank(b)) : [path]) {
		for await (const node of walk((query) => get("tree", {path: root, query, signal}))) {
			if (nodes.length >= nodesMax) return {nodes, note: remark(`Only the first ${count(nodes.length)} nodes were searched.`)};
			nodes.push(node);
			unlisted += node.stat.num_children - (node.path === root ? 0 : 1);
		}
	}
	return {nodes, note: (confined || unlisted > 0) && remark("Only the nodes that you may read were searched.")};
}

/**
 * Returns a function that lists, in element, the matching names that the tree does not show.
 * @param {HTMLElement} element
 * @param {(path: string) => boolean} isHidden
 * @param {AbortSignal} pageSignal
 * @returns {(text: string) => Promise<void>}
 */
export function searchInto(element, isHidden, pageSignal) {
	let running = new AbortController();
	return async (text) => {
		running.abort();
		running = new AbortController();
		const signal = AbortSignal.any([pageSignal, running.signal]);
		patch(element);
		if (!text) return;
		await new Promise((resolve) => setTimeout(resolve, typingMS));
		follow(signal, () => readSubtree("/", signal), (found, error) => {
			if (!found) return patch(element, remark("Closed branches were not searched: " + error?.message));
			const matches = found.nodes.map((node) => node.path).filter((path) => displayName(parentOf(path), nameOf(path)).toLowerCase().includes(text.toLowerCase()) && isHidden(path));
			const cut = matches.length > matchesShown ? `The first ${matchesShown} of ` : "";
			patch(element, matches.length > 0 && remark(cut + count(matches.length, "match", "matches") + " in closed branches"),
				matches.slice(0, matchesShown).map((path) => h("div", null, nodeLink(path))), found.note);
		});
	};
}
