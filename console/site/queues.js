// @ts-check
import {follow, get} from "./api.js";
import {h, none, patch, table} from "./dom.js";
import {sessionLink} from "./sessions.js";
import {address, count, join, nameOf, nodeLink, parentOf, plain, since, user} from "./text.js";

const root = "/queues";
const queuesMax = 200;
const nodesMax = 500; // of one queue's page: its first items, and their claims and delays

/**
 * @typedef {{num_children: number, ctime_ms: number, data_length: number, owner?: string, ttl_ms?: number}} Stat
 * @typedef {{path: string, stat: Stat}} Node
 */

/**
 * Shows the queues below /queues, or the queue at the route's path.
 * @param {HTMLElement} main
 * @param {{path: string}} route
 * @param {AbortSignal} signal
 */
export function queues(main, route, signal) {
	const view = h("div", null, h("p", {class: "muted"}, "Reading…")), listing = route.path === "/";
	if (listing) main.append(h("h1", null, "Queues"), view);
	else main.append(h("p", null, h("a", {href: "#/queues"}, "Queues")), h("h1", {class: "path"}, user(route.path)), view);
	if (!listing) document.title = plain(route.path) + " · coxswain";
	follow(signal, 2000, () => (listing ? queueList(signal) : itemList(route.path, signal)), (/** @type {unknown} */ content, /** @type {Error} */ error) =>
		patch(view, error ? h("p", {class: "error", role: "alert"}, error.message) : content));
}

/**
 * Reads a page of a list, or returns undefined if the node does not exist.
 * @param {string} resource
 * @param {string} path
 * @param {number} limit
 * @param {AbortSignal} signal
 */
async function readPage(resource, path, limit, signal) {
	try {
		return await get(resource, {path, query: {limit}, signal});
	} catch (error) {
		if (/** @type {{code?: string}} */ (error).code !== "NoNode") throw error;
	}
}

/** @param {AbortSignal} signal */
async function queueList(signal) {
	const page = await readPage("children", root, queuesMax, signal);
	const rows = await Promise.all((page?.children ?? []).map((/** @type {{name: string}} */ {name}) => queueRow(join(root, name), signal)));
	if (!rows.length) return h("p", {class: "muted"}, `No queue below ${root} has items or waiting consumers.`);
	return [table("Queues", [["Queue"], ["Items", "number"], ["Idle consumers", "number"]], rows),
		page.next && h("p", {class: "muted"}, `Only the first ${count(rows.length)} queues are shown.`)];
}

/**
 * @param {string} path
 * @param {AbortSignal} signal
 */
async function queueRow(path, signal) {
	const link = h("a", {href: address("queues", path), class: "path"}, user(path));
	try {
		/** @type {{name: string, stat: Stat | null}[]} */
		const parts = (await readPage("children", path, queuesMax, signal))?.children ?? [];
		const size = (/** @type {string} */ name) => {
			const part = parts.find((each) => each.name === name);
			return part?.stat === null ? "not visible to you" : count(part?.stat.num_children ?? 0);
		};
		return {key: path, cells: [link, size("items"), size("consumers")]};
	} catch (error) {
		if (/** @type {{code?: string}} */ (error).code !== "NoAuth") throw error;
		return {key: path, cells: [link, "not visible to you", none]};
	}
}

/**
 * @param {string} path
 * @param {AbortSignal} signal
 */
async function itemList(path, signal) {
	const parent = join(path, "items"), page = await readPage("tree", parent, nodesMax, signal);
	/** @type {Node[]} */
	const nodes = page?.nodes ?? [];
	const items = nodes.filter((node) => parentOf(node.path) === parent);
	if (page?.next) items.pop(); // its child may be on the next page
	if (!items.length) return h("p", {class: "muted"}, "This queue has no items that you can read.");
	const childOf = new Map(nodes.map((node) => [parentOf(node.path), node]));
	const rows = items.map(({path, stat}) => ({key: path, cells: [
		nodeLink(path, nameOf(path)), state(stat, childOf.get(path)), user(nameOf(path).split("-")[0] ?? ""), since(stat.ctime_ms), count(stat.data_length)]}));
	return [table("Items", [["Item"], ["State"], ["Priority", "number"], ["Age", "number"], ["Bytes", "number"]], rows),
		page.next && h("p", {class: "muted"}, `Only the first ${count(items.length, "item")} are shown.`)];
}

/**
 * @param {Stat} item
 * @param {Node | undefined} child its claim or delay
 */
function state(item, child) {
	if (!item.num_children) return "ready";
	if (child?.stat.ttl_ms) return "delayed until about " + new Date(child.stat.ctime_ms + child.stat.ttl_ms).toLocaleString();
	if (child?.stat.owner) return ["claimed by ", sessionLink(child.stat.owner), " for ", since(child.stat.ctime_ms)];
	return h("span", {class: "bad"}, "blocked by a child node");
}
