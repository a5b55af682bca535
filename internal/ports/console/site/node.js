import {call, get, ignoring, permissions, readRoots, readStat, readValue} from "./api.js";
import {audienceView} from "./audience.js";
import {configAddress} from "./configs.js";
import {action, announce, ask, failure, h, patch, remark} from "./dom.js";
import {draftNotes} from "./drafts.js";
import {editor} from "./editor.js";
import {displayName, holdsKeys, holdsLeases, keyName} from "./etcd.js";
import {bestForm, dumpLines, forms, textOf} from "./formats.js";
import {follow} from "./live.js";
import {claims, readExplanations} from "./locks.js";
import {askToDelete} from "./removal.js";
import {sessionLink} from "./sessions.js";
import {address, bytes, count, join, lasted, nameOf, nodeLink, parentOf, plain, plainLines, since, user} from "./text.js";

// Nodes with more children are not explained: that would read all of them.
const explainedMax = 1000;

const nodeBytesMax = 1 << 20, etcdBytesMax = 3 << 19;

// readNode reads what a node's page shows. It reuses the expensive parts of last that have not changed.
async function readNode(path, last, signal) {
	let stat;
	try {
		stat = await readStat(path, signal);
	} catch (error) {
		if (error.code === "NoNode") return {path, absent: true, may: await permissions(path, signal)};
		const roots = error.code === "NoAuth" ? await readRoots(signal) : [];
		if (!roots.length || roots[0] === "/") throw error;
		return {path, roots};
	}
	const unused = stat.pzxid === last?.stat?.pzxid && !last.use?.claims.length && !last.use?.permits;
	const [value, may, list, use] = await Promise.all([
		stat.mzxid === last?.stat?.mzxid ? {data: last.data, stat} : readValue(path, signal),
		permissions(path, signal), get("acl", {path, signal}).catch(ignoring("NoAuth")),
		unused ? last.use : explain(path, stat, signal)]);
	if (holdsLeases(path)) may.refused.delete ??= "this would also delete the lease's keys; use etcdctl lease revoke";
	return {path, ...value, may, list, use};
}

async function explain(path, stat, signal) {
	if (stat.kind !== "ephemeral" && (!stat.num_children || stat.num_children > explainedMax)) return undefined;
	return (await readExplanations(path, {}, signal).catch(ignoring("NoAuth", "TooMany")))?.explanations[0];
}

const revisionOf = ({data, stat}) => ({data, czxid: stat.czxid, zxid: stat.mzxid, version: stat.version, timeMS: stat.mtime_ms});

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
			if (found?.roots || [401, 403].includes(problem?.status)) editing = undefined; // its draft is kept
			draw();
			then?.();
			then = undefined;
		});
	}

	function draw() {
		const there = node?.stat;
		const can = (wanted) => node?.may?.can(wanted);
		patch(head, crumbs(path),
			h("div", {class: "title"}, h("h1", null, path === "/" ? "/" : user(displayName(parentOf(path), nameOf(path)))),
				h("div", {class: "actions"},
					there && can("set") && (!historyOf(node) || can("create_child")) && !editing && action("Edit", edit, {class: "edit"}),
					there && can("create_child") && action(holdsKeys(path) ? "New key" : "New child", () => create(path)),
					there && can("delete") && !editing && action("Delete", remove, {class: "quiet"}))),
			failure(error),
			node?.may && !editing && draftNotes("node", path, there?.czxid),
			node?.absent && remark("This node does not exist. ", can("create") && action("Create it", () => create(parentOf(path), nameOf(path)))),
			node?.roots && [remark("You may not read this node. Your grants start at:"), h("ul", {class: "plain"}, node.roots.map((root) => h("li", null, nodeLink(root))))]);
		if (!editing && (!there || !drawn || drawn !== node?.data)) {
			drawn = node?.data;
			patch(body, there && dataView(node, form));
		}
		patch(below, there && details(node));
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

	// create asks for the name, unless it is given.
	async function create(parent, name) {
		let made = name && join(parent, name);
		const keyed = holdsKeys(parent);
		const done = await ask({
			title: keyed ? "New key" : "New node", action: "Create",
			body: [name ? h("p", null, user(made, {class: "path"})) : h("label", null, keyed ? "Key" : ["Name, below ", user(parent, {class: "path"})],
				h("input", {name: "name", required: true, autofocus: true, autocomplete: "off", spellcheck: "false"})),
			h("label", null, "Data", h("textarea", {name: "data", rows: "4", spellcheck: "false"}))],
			act: async (fields) => {
				if (!name) made = join(parent, keyed ? keyName(fields.get("name")) : fields.get("name").replace(/^\/+/, ""));
				await call("PUT", "nodes", {path: made, query: {parents: true}, headers: {"If-None-Match": "*"}, body: new TextEncoder().encode(fields.get("data").replaceAll("\r\n", "\n"))});
			},
		});
		if (done) location.hash = address("nodes", made);
	}

	async function remove() {
		const {path} = node;
		if (await askToDelete(node)) {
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
		all.push(h("div", {class: "piece"}, plainLines(lines.slice(from, i + 1).join("\n")) || "\n"));
		from = i + 1;
		size = 0;
	}
	return all;
}

async function copy(text) {
	await navigator.clipboard.writeText(text);
	announce("Copied");
}

// historyOf returns the address of a node's version history, if it is a configuration.
const historyOf = ({path, use}) => use?.purpose === "config" && configAddress(path);

const contention = {lock: "This is a lock", election: "This is an election", semaphore: "This is a semaphore", members: "Members", place: "Queue entry"};

const actionNames = {set: "Edit", create_child: "New child", delete: "Delete", set_acl: "Change access"};

function details(node) {
	const {path, stat, may, use} = node, refused = Object.keys(actionNames).filter((name) => !may.can(name));
	const history = historyOf({path, use}), lease = use?.purpose === "ephemeral" && use.claims[0].lease;
	const facts = [
		stat.mtime_ms && ["Changed", since(stat.mtime_ms, " ago")], ["Version", history ? h("a", {href: history}, "see its history") : count(stat.version)],
		stat.ctime_ms && ["Created", since(stat.ctime_ms, " ago")], ["Children", count(stat.num_children)],
		["Kind", stat.kind], stat.owner && (lease ? ["Lease", nodeLink(lease, nameOf(lease))] : ["Session", sessionLink(stat.owner)]),
		stat.ttl_ms && ["Expires after", lasted(stat.ttl_ms) + " without a change"],
		["Last transaction", h("span", {class: "path"}, stat.mzxid)],
	];
	return [
		contention[use?.purpose] && h("section", null, h("h2", null, contention[use.purpose]), claims(use)),
		h("h2", null, "About this node"),
		h("dl", {class: "facts"}, facts.filter(Boolean).map(([name, value]) => h("div", null, h("dt", null, name), h("dd", null, value)))),
		audienceView(node),
		refused.length > 0 && h("section", {"aria-label": "Unavailable actions"}, h("h2", null, "Unavailable actions"),
			refused.map((name) => remark(actionNames[name], ": ", user(may.refused[name])))),
		stat.num_children > 0 && h("p", {class: "only-narrow"}, h("a", {href: "#/nodes"}, "Show its children in the tree")),
	];
}
