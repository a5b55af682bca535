// @ts-check
// Versioned configuration. Values are handled as text, because JSON.parse rounds large numbers.
import {allowed, call, get, ignoring, readRoots} from "./api.js";
import {diff} from "./diff.js";
import {announce, ask, failure, h, none, patch, remark, table} from "./dom.js";
import {editor} from "./editor.js";
import {indentJSON} from "./formats.js";
import {follow, refresh} from "./live.js";
import {readSubtree} from "./subtree.js";
import {address, parentOf, plain, since, user} from "./text.js";

/**
 * @typedef {{version: number, zxid: string, time_ms: number, user?: string, comment?: string, error?: string}} Version
 * @typedef {Error & {code?: string}} Problem
 * @typedef {{versions: Version[], text: string, writable: boolean, change?: {version: number, view: HTMLElement}}} Config
 */

const root = "/config";

/** @type {(path: string) => string} A configuration outside root is named by its path. */
const nameOf = (path) => (path.startsWith(root + "/") ? path.slice(root.length + 1) : path);

/** @type {(name: string) => string} */
const pathOf = (name) => (name.startsWith("/") ? name : root + "/" + name);

/** @type {(path: string) => string} */
const resource = (path) => "config/" + encodeURIComponent(path);

/** @type {(path: string, query?: string) => string} */
export const configAddress = (path, query) => address("config", "/" + nameOf(path), query);

/**
 * Shows the list of configurations, or the one that route names.
 * @param {HTMLElement} main
 * @param {{path: string, query: URLSearchParams}} route
 * @param {AbortSignal} signal
 * @returns {void}
 */
export function configs(main, route, signal) {
	if (route.path !== "/") return config(main, pathOf(route.path.slice(1)), route.query, signal);
	const list = h("div", null, h("p", {class: "muted"}, "Reading…"));
	const add = h("button", {hidden: true, onclick: create}, "New configuration");
	main.append(h("div", {class: "title"}, h("h1", null, "Configuration"), h("div", {class: "actions"}, add)), list);
	const load = async () => {
		const found = await readSubtree(root, signal);
		const may = await Promise.all([root, ...await readRoots(signal)].map((path) => allowed(path, signal)));
		return {...found, creatable: may.some((perms) => perms.includes("c"))};
	};
	follow(signal, load, (found, error) => {
		add.hidden = !found?.creatable;
		if (!found) return patch(list, failure(error));
		const versions = Map.groupBy(found.paths.filter((path) => /\/v-\d{10,}$/.test(path)), parentOf);
		patch(list, found.note, versions.size
			? table("Configurations", [["Name"], ["Versions kept", "number"]], [...versions].map(([path, kept]) => ({
				key: path, cells: [h("a", {href: configAddress(path)}, user(nameOf(path))), String(kept.length)]})))
			: !found.note && remark("There are no configurations."));
	});
}

async function create() {
	let name = "";
	const done = await ask({
		title: "New configuration", action: "Continue", danger: false,
		body: h("label", null, "Name, or a path that starts with a slash", h("input", {name: "name", required: true, autofocus: true, autocomplete: "off", spellcheck: "false"})),
		act: (/** @type {FormData} */ form) => { name = String(form.get("name")); },
	});
	if (done) location.hash = configAddress(pathOf(name), "?edit");
}

/**
 * @param {string} path
 * @param {Version | undefined} v
 * @returns {Promise<string>} the indented value, or "" if it is absent or invalid
 */
const readValue = async (path, v) => (!v || v.error ? "" : indentJSON(await get(resource(path), {query: {version: v.version}, raw: true})));

/**
 * @param {string} path
 * @param {number} selected version whose changes are shown; 0 for the latest
 * @param {AbortSignal} signal
 * @returns {Promise<Config>}
 */
async function readConfig(path, selected, signal) {
	/** @type {Version[]} */
	const versions = (await get(resource(path), {query: {history: true}, signal}).catch(ignoring("NoNode")))?.versions ?? [];
	const i = Math.max(0, versions.findIndex((v) => v.version === selected));
	const [text, before, after, may] = await Promise.all([...[0, i + 1, i].map((n) => readValue(path, versions[n])), allowed(path, signal)]);
	return {versions, text, writable: may.includes("w"), change: versions[i] && {version: versions[i].version, view: diff(before, after)}};
}

/**
 * Shows one configuration with its history.
 * @param {HTMLElement} main
 * @param {string} path
 * @param {URLSearchParams} query
 * @param {AbortSignal} signal
 * @returns {void}
 */
function config(main, path, query, signal) {
	const head = h("div"), draft = h("div"), view = h("div", null, remark("Reading…"));
	main.append(h("p", null, h("a", {href: "#/config"}, "Configuration")), head, draft, view);
	const load = () => readConfig(path, Number(query.get("version")), signal);
	/** @param {Config} c */
	const edit = (c) => {
		const editing = editor({
			noun: "configuration", path, base: revisionOf(c), form: "json", reviewed: true,
			latest: () => load().then(revisionOf),
			store: (/** @type {Uint8Array} */ body, /** @type {{zxid?: string}} */ base, /** @type {string} */ comment) => write("PUT", path, base.zxid, {query: {comment}, body}),
			end: () => {
				draft.replaceChildren();
				view.hidden = false;
				refresh();
			},
		});
		draft.replaceChildren(editing.element);
		view.hidden = true;
		show(c);
		editing.focus();
	};
	/** @type {(c?: Config, error?: Problem) => void} */
	const show = (c, error) => {
		patch(head, h("div", {class: "title"}, h("h1", null, user(nameOf(path))),
			h("div", {class: "actions"}, c?.writable && !view.hidden && h("button", {onclick: () => edit(c)}, "Edit"))), failure(error));
		if (!c) return patch(view);
		if (query.has("edit")) {
			query.delete("edit");
			history.replaceState(null, "", configAddress(path));
			return edit(c);
		}
		const [current] = c.versions;
		if (!c.change) return patch(view, remark("This configuration has no value."));
		patch(view, h("div", {class: "versions two"},
			h("section", null, h("h2", null, `Current value, version ${current.version}`), current.error
				? h("p", {class: "error"}, current.error)
				: h("pre", {tabindex: "0", "aria-label": "Current value"}, c.text.replace(/[^\n]+/g, plain))),
			h("section", null, h("h2", null, `Changes in version ${c.change.version}`), c.change.view)),
		h("h2", null, "History"),
		table("History", [["Version"], ["Saved"], ["User"], ["Comment"], ["Action", "number action"]], c.versions.map((v) => ({key: v.zxid + v.version, cells: [
			h("a", {href: configAddress(path, "?version=" + v.version)}, "Version " + v.version), since(v.time_ms, " ago"),
			v.user ? user(v.user) : none, v.comment ? user(v.comment) : "",
			c.writable && v !== current && !v.error ? h("button", {class: "inline", onclick: () => rollBack(path, c, v)}, "Roll back") : ""]}))));
	};
	follow(signal, load, show);
}

/** @param {Config} c */
const revisionOf = ({text, versions: [v]}) => ({data: new TextEncoder().encode(text), zxid: v?.zxid, version: v?.version ?? 0, timeMS: v?.time_ms ?? Date.now()});

/**
 * Writes a new version if the latest still has the given zxid, or without one if there is none.
 * @param {"PUT" | "POST"} method
 * @param {string} path
 * @param {string | undefined} zxid
 * @param {{query: object, body?: Uint8Array}} request
 * @returns {Promise<Version>}
 */
function write(method, path, zxid, request) {
	const guarded = {...request, path: "", headers: zxid ? {"If-Match": `"${zxid}"`} : {"If-None-Match": "*"}};
	return call(method, resource(path), guarded);
}

/** @type {(path: string, c: Config, to: Version) => Promise<unknown>} */
async function rollBack(path, c, to) {
	return ask({
		title: `Roll back to version ${to.version}?`, action: "Roll back", danger: true,
		body: [h("p", {class: "roomy"}, "Its value is saved as a new version, with these changes:"), await readValue(path, to).then((text) => diff(c.text, text), failure)],
		act: async () => {
			const saved = await write("POST", path, c.versions[0].zxid, {query: {rollback: to.version}}).catch(ignoring("Mismatch"));
			if (!saved) throw new Error("Not rolled back: there is a newer version. Cancel to review it.");
			announce("Saved version " + saved.version);
		},
	});
}
