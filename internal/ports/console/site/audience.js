// @ts-check
// Who has access to a node, and its access control list (ACL).
import {call, get} from "./api.js";
import {action, ask, h, patch, remark} from "./dom.js";
import {encodePath, user} from "./text.js";

/**
 * @typedef {{user?: string, administrator: boolean, others: string[], roles?: string[]}} Identity
 * @typedef {{acl: string[], aversion: number}} List
 * @typedef {{path: string, stat: {czxid: string}, list?: List, may: import("./api.js").Permissions}} Node
 */

/**
 * Lists everything that gives access to a node. There are no deny rules, so these add up.
 * @param {Node} node
 * @returns {unknown}
 */
export function audienceView(node) {
	const {path, list, may: {audience, can}} = node;
	if (!list || !audience) return false;
	const reserved = !audience.acl_ignored && (path + "/").startsWith("/coxswain/");
	const acl = list.acl.map((entry) => h("div", {class: "path"}, user(entry)));
	return h("section", {"aria-label": "Access"}, h("h2", null, "Who has access"), h("ul", null,
		audience.open && !acl.length && h("li", null, "Everyone, because logins are not required and the node has no access list"),
		h("li", null, "Administrators"),
		!reserved && h("li", null, "Users with a role that covers this path", audience.roles?.map((role) => h("div", {class: "path"}, user(role)))),
		acl.length > 0 && !audience.acl_ignored && h("li", null, "Those in its access list", acl)),
	audience.acl_ignored
		? [remark("Access lists are ignored in a namespace", acl.length ? ", including this node's:" : "."), acl]
		: can("set_acl") && action("Change", () => editACL(node, list), {"aria-label": "Change the access list"}));
}

/**
 * Reports whether a list lets who read the node and change the list again. It errs towards no,
 * because it does not evaluate roles or networks.
 * @param {string[]} acl
 * @param {Identity} who
 * @param {boolean} open whether everyone has access to a node without a list
 */
function keepsControl(acl, who, open) {
	const identities = ["world:anyone", "auth:", who.user && "user:" + who.user, ...who.others];
	const entries = acl.flatMap((line) => line.split(/, *(?=\w+:)/)).map((entry) => entry.match(/^(.*):([cdrwa]+|all)$/));
	const letters = entries.map((entry) => (entry && identities.includes(entry[1]) ? entry[2].replace("all", "cdrwa") : "")).join("");
	return who.administrator || (acl.length ? letters.includes("r") && letters.includes("a") : open);
}

/** @param {Identity} who */
const lockOutQuestion = (who) => h("div", {class: "critical note"},
	h("strong", null, who.roles?.length ? "This list locks you out, unless one of your roles covers this path." : "This list locks you out."),
	h("p", null, "To undo a change, you need the permissions r and a. Without them you need an administrator, and a new cluster has none. ",
		"To keep them, add ", user(`${who.user ? "user:" + who.user : "world:anyone"}:ra`, {class: "path"}), "."),
	h("label", {class: "check"}, h("input", {type: "checkbox", name: "lockOut", required: true}), "Save it, even if I cannot undo it"));

/** @type {(node: Node, list: List) => Promise<boolean>} */
async function editACL({path, stat, may}, list) {
	/** @type {Identity} */
	const who = await get("whoami");
	const question = h("div");
	return ask({
		title: "Edit access control list", action: "Save",
		body: [h("label", null, "Entries, one per line",
			h("textarea", {name: "acl", rows: "5", spellcheck: "false", autofocus: true, oninput: () => patch(question)}, list.acl.join("\n"))),
		remark("For example, user:alice:cdrwa or world:anyone:r. Permissions: create children (c), delete children (d), read (r), write (w), change this list (a)."),
		remark("The list applies to this node only, not to its children. Administrators, and users whose roles cover this path, keep their access."), question],
		act: (/** @type {FormData} */ fields) => {
			const acl = String(fields.get("acl")).split(/\r?\n/).map((line) => line.trim()).filter(Boolean);
			if (!fields.has("lockOut") && !keepsControl(acl, who, Boolean(may.audience?.open))) {
				patch(question, lockOutQuestion(who));
				throw new Error("Not saved yet. Change the list, or confirm it.");
			}
			return call("PUT", "acl", {
				path, query: {version: list.aversion}, body: JSON.stringify({acl}),
				// A recreated node can have the same ACL version. This header requires the node's czxid.
				headers: Number(stat.czxid) ? {"Coxswain-Hold": `${encodePath(path)}@${stat.czxid}`} : {},
			});
		},
	});
}
