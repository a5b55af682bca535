import {allowed, call, get, ignoring, readRoots} from "./api.js";
import {configAddress} from "./configs.js";
import {announce, ask, failure, h, patch, remark} from "./dom.js";
import {editor} from "./editor.js";
import {displayName, holdsKeys} from "./etcd.js";
import {bestForm, dumpLines, forms, fromBase64, textOf} from "./formats.js";
import {follow} from "./live.js";
import {claims} from "./locks.js";
import {sessionLink} from "./sessions.js";
import {address, bytes, count, join, lasted, nameOf, nodeLink, parentOf, plain, since, user} from "./text.js";

// Nodes with more children are not explained: that would read all of them.
const explainedMax = 1000;

const nodeBytesMax = 1 << 20, etcdBytesMax = 3 << 19;

async function readValue(path, signal) {
	const {base64, stat} = await get("nodes", {path, query: {as: "base64"}, signal});
	return {data: fromBase64(base64), stat};
}

// readNode reads what a node's page shows. It reuses the expensive parts of last that have not changed.
async function readNode(path, last, signal) {
	let stat;
	try {
		({stat} = await get("children", {path, query: {names: true, limit: 1}, signal}));
	} catch (error) {
		if (error.code === "NoNode") return {path, absent: true, above: await allowed(parentOf(path), signal)};
		const roots = error.code === "NoAuth" ? await readRoots(signal) : [];
		if (!roots.length || roots[0] === "/") throw error;
		return {path, roots};
	}
	const unused = stat.pzxid === last?.stat?.pzxid && !last.use?.claims.length && !last.use?.permits;
	const [value, may, above, list, use] = await Promise.all([
		stat.mzxid === last?.stat?.mzxid ? {data: last.data, stat} : readValue(path, signal),
		allowed(path, signal), allowed(parentOf(path), signal), get("acl", {path, signal}).catch(ignoring("NoAuth")),
		unused ? last.use : explain(path, stat, signal)]);
	return {path, ...value, may, above, list, use};
}

async function explain(path, stat, signal) {
	if (stat.kind !== "ephemeral" && (!stat.num_children || stat.num_children > explainedMax)) return undefined;
	return (await get("explain", {path, signal}).catch(ignoring("NoAuth", "TooMany")))?.explanations[0];
}

const revisionOf = ({data, stat}) => ({data, zxid: stat.mzxid, version: stat.version, timeMS: stat.mtime_ms});

// nodeView shows one node in an element. show goes to a node.
export function nodeView(element, signal, leave) {
	let path, form, node, editing, error, following;
	let drawn; // the data in body, which is expensive to draw again
	const head = h("div"), body = h("div"), below = h("div");
	element.append(head, body, below);

	// load starts following the node afresh, and calls then once it is shown.
	function load(then) {
		following?.abort();
		following = new AbortController();
		follow(AbortSignal.any([signal, following.signal]), (signal) => readNode(path, node, signal), (found, problem) => {
			node = found;
			error = problem;
			draw();
			then?.();
			then = undefined;
		});
	}

	function draw() {
		const there = node?.stat;
		const {may = "", above = ""} = node ?? {};
		patch(head, crumbs(path),
			h("div", {class: "title"}, h("h1", null, path === "/" ? "/" : user(displayName(parentOf(path), nameOf(path)))),
				h("div", {class: "actions"},
					there && may.includes("w") && !editing && h("button", {onclick: edit}, "Edit"),
					there && may.includes("c") && node.stat.kind !== "ephemeral" && h("button", {onclick: () => create(path)}, "New child"),
					there && path !== "/" && above.includes("d") && h("button", {class: "quiet", onclick: remove}, "Delete"))),
			failure(error),
			node?.absent && remark("This node does not exist. ", above.includes("c") && h("button", {onclick: () => create(parentOf(path), nameOf(path))}, "Create it")),
			node?.roots && [remark("You may not read this node. Your grants start at:"), h("ul", {class: "plain"}, node.roots.map((root) => h("li", null, nodeLink(root))))]);
		if (!editing && (!drawn || drawn !== node?.data)) {
			drawn = node?.data;
			patch(body, there && dataView(node, form));
		}
		patch(below, there && details(node, protect));
	}

	function edit() {
		if (historyOf(node)) return location.assign(historyOf(node)); // a direct write would bypass the history
		const edited = path;
		editing = editor({
			noun: "node", path, base: revisionOf(node), form: form ?? bestForm(node.data),
			bytesMax: holdsKeys(parentOf(path)) ? etcdBytesMax : nodeBytesMax,
			latest: () => readValue(edited).then(revisionOf),
			store: (data, base) => call("PUT", "nodes", {path: edited, headers: {"If-Match": `"${base.zxid}"`}, body: data}),
			end: () => {
				if (path !== edited) return;
				editing = drawn = undefined;
				body.replaceChildren();
				load(() => head.querySelector("button")?.focus());
			},
		});
		body.replaceChildren(editing.element);
		draw();
		editing.focus();
	}

	async function create(parent, name = "") {
		let made;
		const done = await ask({
			title: "New node", action: "Create",
			body: [h("label", null, ["Name, below ", user(parent, {class: "path"})], h("input", {name: "name", value: name, required: true, autofocus: true, autocomplete: "off", spellcheck: "false"})),
				h("label", null, "Data", h("textarea", {name: "data", rows: "4", spellcheck: "false"}))],
			act: async (fields) => {
				made = join(parent, fields.get("name").replace(/^\/+/, ""));
				await call("PUT", "nodes", {path: made, query: {parents: true}, headers: {"If-None-Match": "*"}, body: new TextEncoder().encode(fields.get("data").replaceAll("\r\n", "\n"))});
			},
		});
		if (done) location.hash = address("nodes", made);
	}

	async function protect() {
		const {path, list} = node;
		await ask({
			title: "Edit access control list", action: "Save",
			body: [h("label", null, "Entries, one per line", h("textarea", {name: "acl", rows: "5", spellcheck: "false", autofocus: true}, list.acl.join("\n"))),
				h("p", {class: "muted"}, "For example, user:alice:rw or world:anyone:r. Permissions: create children (c), delete children (d), read (r), write (w), change this list (a). If the list is empty, roles apply.")],
			act: (fields) => call("PUT", "acl", {path, query: {version: list.aversion}, body: JSON.stringify({acl: fields.get("acl").split(/\r?\n/).map((line) => line.trim()).filter(Boolean)})}),
		});
	}

	async function remove() {
		const {path, stat} = node, children = stat.num_children;
		const done = await ask({
			title: "Delete this node?", action: "Delete", danger: true,
			body: [h("p", null, user(path, {class: "path"})),
				children > 0 && h("label", {class: "check"}, h("input", {type: "checkbox", required: true}), `Also delete its ${count(children, "child", "children")} and all descendants`)],
			act: () => call("DELETE", "nodes", children ? {path, query: {recursive: true}} : {path, headers: {"If-Match": `"${stat.mzxid}"`}}),
		});
		if (done) {
			location.hash = address("nodes", parentOf(path));
			leave();
		}
	}

	return {
		show(to, as) {
			form = forms[as] && as;
			drawn = undefined;
			if (to === path) return draw();
			path = to;
			node = error = editing = undefined;
			document.title = plain(path) + " · coxswain";
			body.replaceChildren();
			below.replaceChildren();
			draw();
			load();
		},
	};
}

// crumbs are the links to the nodes above, and to the tree where it has no room beside the node.
function crumbs(path) {
	const names = path.split("/").filter(Boolean);
	const above = names.slice(0, -1).map((name, i) => ["/", h("a", {href: address("nodes", "/" + names.slice(0, i + 1).join("/"))}, user(name))]);
	return h("nav", {"aria-label": "Breadcrumb", class: "crumbs"}, h("a", {href: "#/nodes", class: "to-tree"}, "Tree"),
		path !== "/" && [h("a", {href: "#/nodes/", "aria-label": "root"}, "root"), above, "/"]);
}

function dataView({path, data}, wanted) {
	const fitting = Object.keys(forms).filter((name) => forms[name].fits(data));
	const form = fitting.includes(wanted) ? wanted : bestForm(data);
	return h("section", {"aria-label": "Data", class: "data"},
		h("div", {class: "bar-of-data"},
			data.length > 0 && h("div", {class: "tabs", role: "group", "aria-label": "Data format"}, fitting.map((name) =>
				h("a", {href: address("nodes", path, "?as=" + name), "aria-current": name === form ? "true" : null}, forms[name].name))),
			h("span", {class: "muted"}, data.length ? bytes(data.length) : "no data"),
			data.length > 0 && textOf(data) !== null && h("button", {class: "quiet", onclick: () => copy(textOf(data))}, "Copy")),
		data.length > 0 && h("pre", {tabindex: "0", dir: form === "text" ? "auto" : "ltr", "aria-label": "Data as " + forms[form].name}, pieces(form === "hex" ? dumpLines(data) : forms[form].read(data).split("\n"))));
}

// pieces puts lines into blocks, of which a browser lays out only those in view.
function pieces(lines) {
	const all = [];
	for (let from = 0, size = 0, i = 0; i < lines.length; i++) {
		size += lines[i].length;
		if (size < 20000 && i - from < 200 && i < lines.length - 1) continue;
		all.push(h("div", {class: "piece"}, plainLines(lines.slice(from, i + 1).join("\n"))));
		from = i + 1;
		size = 0;
	}
	return all;
}

const plainLines = (text) => text.replace(/[^\n\t]+/g, plain) || "\n";

async function copy(text) {
	await navigator.clipboard.writeText(text);
	announce("Copied");
}

// historyOf returns the address of a node's version history, if it is a configuration.
const historyOf = ({path, use}) => use?.purpose === "config" && configAddress(path);

const contention = {lock: "This is a lock", election: "This is an election", semaphore: "This is a semaphore", members: "Members", place: "Queue entry"};

function details({path, stat, list, may, use}, protect) {
	const history = historyOf({path, use}), lease = use?.purpose === "ephemeral" && use.claims[0].lease;
	const facts = [
		stat.mtime_ms && ["Changed", since(stat.mtime_ms, " ago")], ["Version", history ? h("a", {href: history}, "see its history") : count(stat.version)],
		stat.ctime_ms && ["Created", since(stat.ctime_ms, " ago")], ["Children", count(stat.num_children)],
		["Kind", stat.kind], stat.owner && (lease ? ["Lease", nodeLink(lease, nameOf(lease))] : ["Session", sessionLink(stat.owner)]),
		stat.ttl_ms && ["Expires after", lasted(stat.ttl_ms) + " without a change"],
		["Last transaction", h("span", {class: "path"}, stat.mzxid)],
		may !== undefined && ["Access list", [!list ? "not readable" : list.acl.length ? h("ul", {class: "plain path"}, list.acl.map((entry) => h("li", null, user(entry)))) : "none (roles apply) ",
			list && may.includes("a") && h("button", {class: "inline", onclick: protect}, "Change")]],
	];
	return [
		contention[use?.purpose] && h("section", null, h("h2", null, contention[use.purpose]), claims(use)),
		h("h2", null, "About this node"),
		h("dl", {class: "facts"}, facts.filter(Boolean).map(([name, value]) => h("div", null, h("dt", null, name), h("dd", null, value)))),
		stat.num_children > 0 && h("p", {class: "only-narrow"}, h("a", {href: "#/nodes"}, "Show its children in the tree")),
	];
}
