// @ts-check
// Who has access to a node, and its access control list (ACL).
import {call} from "./api.js";
import {action, ask, h, remark} from "./dom.js";
import {encodePath, user} from "./text.js";

/**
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

/** @type {(node: Node, list: List) => Promise<boolean>} */
const editACL = ({path, stat}, list) => ask({
	title: "Edit access control list", action: "Save",
	body: [h("label", null, "Entries, one per line", h("textarea", {name: "acl", rows: "5", spellcheck: "false", autofocus: true}, list.acl.join("\n"))),
		remark("For example, user:alice:rw or world:anyone:r. Permissions: create children (c), delete children (d), read (r), write (w), change this list (a)."),
		remark("The list applies to this node only, not to its children. Administrators, and users whose roles cover this path, keep their access.")],
	act: (/** @type {FormData} */ fields) => call("PUT", "acl", {
		path, query: {version: list.aversion},
		// A recreated node can have the same ACL version. This header requires the node's czxid.
		headers: Number(stat.czxid) ? {"Coxswain-Hold": `${encodePath(path)}@${stat.czxid}`} : {},
		body: JSON.stringify({acl: String(fields.get("acl")).split(/\r?\n/).map((line) => line.trim()).filter(Boolean)}),
	}),
});
