// @ts-check
import {get, ignoring, readRoots} from "./api.js";
import {h, patch, remark} from "./dom.js";
import {displayName} from "./etcd.js";
import {follow} from "./live.js";
import {count, nameOf, nodeLink, parentOf} from "./text.js";

const nodesMax = 20000;
const matchesShown = 50;
const typingMS = 300;

/**
 * Lists the first nodesMax paths of a subtree, or of a confined user's grants.
 * @param {string} path
 * @param {AbortSignal} signal
 * @returns {Promise<{paths: string[], note: HTMLElement | false}>} note reports a truncated list
 */
export async function readSubtree(path, signal) {
	const paths = [], roots = await readRoots(signal), confined = roots[0] !== "/";
	let unlisted = 0; // children of listed nodes
	/** @type {(root: string) => number} A large grant elsewhere must not use up the limit first. */
	const rank = (root) => ((root + "/").startsWith(path + "/") ? 0 : 1);
	for (const root of confined ? [...roots].sort((a, b) => rank(a) - rank(b)) : [path]) {
		let after = "";
		do {
			if (paths.length >= nodesMax) return {paths, note: remark(`Only the first ${count(paths.length)} nodes were searched.`)};
			const page = await get("tree", {path: root, query: {after}, signal}).catch(ignoring("NoNode"));
			for (const node of page?.nodes ?? []) {
				paths.push(node.path);
				unlisted += node.stat.num_children - (node.path === root ? 0 : 1);
			}
			after = page?.next;
		} while (after);
	}
	return {paths, note: (confined || unlisted > 0) && remark("Only the nodes that you may read were searched.")};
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
			const matches = found.paths.filter((path) => displayName(parentOf(path), nameOf(path)).toLowerCase().includes(text.toLowerCase()) && isHidden(path));
			const cut = matches.length > matchesShown ? `The first ${matchesShown} of ` : "";
			patch(element, matches.length > 0 && remark(cut + count(matches.length, "match", "matches") + " in closed branches"),
				matches.slice(0, matchesShown).map((path) => h("div", null, nodeLink(path))), found.note);
		});
	};
}
