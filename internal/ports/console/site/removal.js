// @ts-check
// Deletes exactly the nodes that the user has confirmed.
import {call, ignoring} from "./api.js";
import {ask, h, remark} from "./dom.js";
import {sessionLink} from "./sessions.js";
import {walk} from "./subtree.js";
import {bytes, count, plain, user} from "./text.js";

/** @typedef {import("./subtree.js").Node} Node */

const batchSize = 500; // half of a transaction's limit, which leaves room for long paths
const nodesShown = 1000, ownersShown = 5;

/**
 * Lists the current subtree in the order of deletion: children before their parent, and so etcd keys
 * before their leases.
 * @param {string} path
 * @returns {Promise<Node[]>}
 */
async function list(path) {
	const nodes = [];
	for await (const node of walk((query) => call("GET", "tree", {path, query}))) nodes.push(node);
	return nodes.sort((a, b) => (a.path + "/\uffff" < b.path + "/\uffff" ? -1 : 1));
}

/**
 * Deletes a subtree, and stops if it has a node or a value that is not in seen. The server cannot
 * guard a whole subtree, but it rejects the deletion of a changed node or of one with children.
 * @param {string} path
 * @param {Map<string, string>} seen the mzxid of each path
 */
async function deleteSeen(path, seen) {
	let deleted = 0;
	for (let before = Infinity; ;) {
		const nodes = await list(path), unseen = nodes.find((n) => seen.get(n.path) !== n.stat.mzxid);
		if (unseen || nodes.length >= before) {
			throw new Error(`${deleted ? "Stopped after " + count(deleted, "node") : "Nothing was deleted"}, because ` +
				`${plain(unseen?.path ?? path)} ${unseen && !seen.has(unseen.path) ? "was added" : "has changed"}. Cancel, and review the change.`);
		}
		before = nodes.length;
		while (nodes.length) {
			const then = nodes.slice(0, batchSize).map(({path, stat}) => ({delete: {path, mzxid: stat.mzxid}}));
			if (!await call("POST", "transactions", {body: JSON.stringify({then})}).catch(ignoring("Mismatch", "NoNode", "NotEmpty"))) break;
			deleted += nodes.splice(0, batchSize).length;
		}
		if (!nodes.length) return;
	}
}

/** @param {Node[]} nodes */
function inUseWarning(nodes) {
	const used = nodes.filter(({stat}) => stat.kind === "ephemeral");
	// The owner of an etcd key is a lease.
	const owners = [...new Set(used.flatMap(({path, stat}) => (stat.owner && !path.includes("/etcd/keys/") ? [stat.owner] : [])))];
	return used.length > 0 && h("div", {class: "critical note"},
		h("strong", null, `${count(used.length, "node is", "nodes are")} in use.`),
		" A client loses any lock, leadership, lease or registration that they represent, even while it is still working.",
		owners.slice(0, ownersShown).map((id) => h("div", null, "Session ", sessionLink(id))),
		owners.length > ownersShown && h("div", null, `and ${count(owners.length - ownersShown)} more`));
}

/**
 * Asks whether to delete a node with its subtree, and does so.
 * @param {Node} shown the node as its page shows it
 * @returns {Promise<boolean>} whether it was deleted
 */
export async function askToDelete(shown) {
	const nodes = await list(shown.path), below = nodes.slice(0, -1).sort((a, b) => (a.path < b.path ? -1 : 1));
	const seen = new Map([...nodes, shown].map(({path, stat}) => [path, stat.mzxid]));
	const lines = below.slice(0, nodesShown).map(({path, stat}) => plain(path.slice(shown.path.length + 1)) + (stat.data_length ? `  (${bytes(stat.data_length)})` : ""));
	const expiring = nodes.filter(({stat}) => stat.kind === "ttl").length;
	if (below.length > nodesShown) lines.push(`and ${count(below.length - nodesShown)} more`);
	return ask({
		title: "Delete this node?", action: "Delete", danger: true,
		body: [h("p", null, user(shown.path, {class: "path"})), inUseWarning(nodes),
			expiring > 0 && remark(`${count(expiring, "node has", "nodes have")} a TTL. If one is a lease, its holder loses it.`),
			below.length > 0 && [h("pre", {tabindex: "0", "aria-label": "Nodes below it"}, lines.join("\n")),
				h("label", {class: "check"}, h("input", {type: "checkbox", required: true}), `Also delete the ${count(below.length, "node")} below it`)],
			nodes.length > batchSize && remark("This takes several transactions, and stops if a node is added or changed meanwhile.")],
		act: () => deleteSeen(shown.path, seen),
	});
}
