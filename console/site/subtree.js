// @ts-check
import {get} from "./api.js";
import {h, patch} from "./dom.js";
import {displayName} from "./etcd.js";
import {count, nameOf, nodeLink, parentOf} from "./text.js";

const nodesMax = 20000;
const matchesShown = 50;
const typingMS = 300;

/**
 * Lists the first nodesMax paths of a subtree.
 * @param {string} path
 * @param {AbortSignal} signal
 * @returns {Promise<{paths: string[], note: HTMLElement | false}>} note reports a truncated list
 */
export async function readSubtree(path, signal) {
	const paths = [];
	let after = "";
	do {
		const page = await get("tree", {path, query: {after}, signal});
		for (const node of page.nodes) paths.push(node.path);
		after = page.next;
	} while (after && paths.length < nodesMax);
	return {paths, note: Boolean(after) && h("p", {class: "muted"}, `Only the first ${count(paths.length)} nodes were searched.`)};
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
		try {
			const {paths, note} = await readSubtree("/", signal);
			const matches = paths.filter((path) => displayName(parentOf(path), nameOf(path)).toLowerCase().includes(text.toLowerCase()) && isHidden(path));
			patch(element, matches.length > 0 && h("p", {class: "muted"}, count(matches.length, "match", "matches") + " in closed branches"),
				matches.slice(0, matchesShown).map((path) => h("div", null, nodeLink(path))), note);
		} catch (error) {
			if (!signal.aborted) patch(element, h("p", {class: "muted"}, "Closed branches were not searched: " + /** @type {Error} */ (error).message));
		}
	};
}
