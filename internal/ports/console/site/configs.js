// @ts-check
// Versioned configuration. Values are handled as text, because JSON.parse rounds large numbers.
import {call, get, ignoring, permissions, readRoots, readStat, readValue} from "./api.js";
import {diff} from "./diff.js";
import {action, announce, ask, failure, h, none, patch, remark, table} from "./dom.js";
import {draftNotes} from "./drafts.js";
import {editor} from "./editor.js";
import {hexOf, indentJSON, textOf} from "./formats.js";
import {follow, refresh} from "./live.js";
import {namespacesNote} from "./namespace.js";
import {readSubtree} from "./subtree.js";
import {address, join, parentOf, plainLines, since, user, userLines} from "./text.js";

/**
 * @typedef {{version: number, zxid: string, time_ms: number, by?: string, user?: string, comment?: string, error?: string}} Version
 * @typedef {Error & {code?: string, status?: number}} Problem
 * @typedef {{versions: Version[], current?: Version, text: string, base: import("./drafts.js").Revision, writable: boolean,
 *   schema?: string, rejection?: string}} Config
 */

const keptUsually = 50; // versions, as in package recipes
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
	const actions = h("div", {class: "actions"});
	main.append(h("div", {class: "title"}, h("h1", null, "Configuration"), actions), list,
		remark("Configurations outside /config are not listed. Their nodes link to them."), namespacesNote("configurations"));
	const load = async () => {
		const found = await readSubtree(root, signal);
		const folders = [root, ...(await readRoots(signal)).filter((/** @type {string} */ path) => path.startsWith(root + "/"))];
		const may = await Promise.all(folders.map((path) => permissions(path, signal)));
		return {...found, folder: folders.find((_, i) => may[i].can("create_child"))};
	};
	follow(signal, load, (found, error) => {
		const folder = found?.folder;
		patch(actions, folder && action("New configuration", () => create(folder)));
		if (!found) return patch(list, failure(error));
		const versions = Map.groupBy(found.nodes.map((n) => n.path).filter(isVersion), parentOf);
		// As in cox config list, a value counts even if it was written as an ordinary node.
		const paths = found.nodes.filter(({path, stat}) => versions.has(path) ||
			stat.data_length && path.startsWith(root + "/") && !isVersion(path) && !path.endsWith("/.schema")).map((n) => n.path);
		patch(list, found.note, paths.length
			? table("Configurations", [["Name"], ["Versions kept", "number"]], paths.map((path) => ({
				key: path, cells: [h("a", {href: configAddress(path)}, user(nameOf(path))), String(versions.get(path)?.length ?? none)]})))
			: !found.note && remark("There are no configurations below /config."));
	});
}

/** @type {(path: string) => boolean} */
const isVersion = (path) => /\/v-\d{10,}$/.test(path);

/** @param {string} folder in which the user may create configurations */
async function create(folder) {
	let path = "";
	const done = await ask({
		title: "New configuration", action: "Continue", disposable: true,
		body: h("label", null, "Name, or a path that starts with a slash",
			h("input", {name: "name", value: nameOf(folder + "/"), required: true, autofocus: true, autocomplete: "off", spellcheck: "false"})),
		act: async (form) => {
			path = pathOf(String(form.get("name")));
			const {refused} = await permissions(path);
			const reason = refused.create_child ?? (await readStat(path).catch(ignoring("NoNode")) ? refused.set : refused.create);
			if (reason) throw new Error(`You cannot create this configuration: ${reason}.`);
			await check(path, "null"); // the server rejects reserved names
		},
	});
	if (done) location.hash = configAddress(path, "?edit=new");
}

/**
 * @param {Uint8Array} data
 * @returns {string} indented JSON, or else the data as they are
 */
function format(data) {
	const text = textOf(data) ?? hexOf(data);
	try {
		JSON.parse(text);
		return indentJSON(text);
	} catch {
		return text;
	}
}

/**
 * @param {string} path
 * @param {Config} c
 * @param {Version} v
 * @returns {Promise<string>} the indented value, or "" if it is damaged
 */
async function readVersion(path, c, v) {
	if (v === c.current) return c.text;
	return v.error ? "" : indentJSON(await get(resource(path), {query: {version: v.version}, raw: true}));
}

/**
 * Reports whether the user may do all that a new version needs: write the value, add a history
 * entry, and drop the oldest one if the history is full.
 * @param {string} path
 * @param {boolean} exists
 * @param {Version[]} versions
 * @param {AbortSignal} signal
 */
async function mayWrite(path, exists, versions, signal) {
	if (!(await permissions(path, signal)).can(exists ? "set" : "create", "create_child")) return false;
	const entries = versions.map((v) => join(path, "v-" + String(v.version).padStart(10, "0")));
	const oldest = entries.at(-1);
	if (!oldest || (await permissions(oldest, signal)).can("delete")) return true;
	const [newest, previous] = await Promise.all(entries.slice(0, 2).map((entry) => // a direct write has no entry
		get("nodes", {path: entry, query: {as: "json"}, signal}).catch(ignoring("NoNode"))));
	return versions.length < ((newest ?? previous)?.json.keep || keptUsually);
}

/**
 * @param {string} path
 * @param {AbortSignal} signal
 * @returns {Promise<Config>}
 */
async function readConfig(path, signal) {
	// The value comes from the node, because the history omits one that is not JSON.
	const [node, history] = await Promise.all([readValue(path, signal), get(resource(path), {query: {history: true}, signal})].map((read) => read.catch(ignoring("NoNode"))));
	/** @type {Version[]} */
	const versions = history?.versions ?? [];
	const text = node ? format(node.data) : "", zxid = text ? node.stat.mzxid : undefined;
	const current = zxid && (versions.find((v) => v.zxid === zxid) ?? versions[0]); // the two reads may differ
	const base = {data: new TextEncoder().encode(text), czxid: node?.stat.czxid, zxid, version: current?.version ?? 0, timeMS: current?.time_ms ?? Date.now()};
	return {versions, current, text, base, writable: await mayWrite(path, Boolean(node), versions, signal), ...await readSchema(path, signal)};
}

/**
 * @param {string} path
 * @param {AbortSignal} signal
 * @returns {Promise<{schema?: string, rejection?: string}>} rejection says why the current value does not match
 */
async function readSchema(path, signal) {
	const schema = await get(resource(path), {query: {schema: true}, raw: true, signal}).catch(ignoring("NotJSON"));
	if (schema?.trim() === "{}") return {};
	return {schema: schema && indentJSON(schema), rejection: await rejectionOf(get(resource(path), {raw: true, signal}).catch(ignoring("NoVersion")))};
}

/** @type {(request: Promise<unknown>) => Promise<string | undefined>} Returns the field and the rule, if the schema rejects a value. */
const rejectionOf = (request) => request.then(() => undefined, (/** @type {Problem} */ error) => {
	if (error.code !== "Invalid") throw error;
	return error.message.replace(/^.*?: invalid value: /, "");
});

/** @type {(path: string, body: string | Uint8Array, signal?: AbortSignal) => Promise<string | undefined>} It saves nothing. */
const check = (path, body, signal) => rejectionOf(call("PUT", resource(path), {query: {check: true}, body, signal, writes: false}));

/**
 * Compares the version that query selects with another, by default the latest with its predecessor.
 * @param {string} path
 * @param {Config} c
 * @param {URLSearchParams} query
 * @returns {Promise<unknown>}
 */
async function comparison(path, c, query) {
	/** @param {string | null} number */
	const find = (number) => c.versions.find((v) => String(v.version) === number);
	const missing = ["version", "against"].map((name) => query.get(name)).find((number) => number !== null && !find(number));
	if (missing !== undefined) return h("p", {class: "error"}, "Version ", user(String(missing)), " is not in the history.");
	const shown = find(query.get("version")) ?? c.versions[0];
	if (!shown) return false;
	const previous = find(String(shown.version - 1)), other = find(query.get("against")) ?? previous;
	/** @param {Event & {target: HTMLSelectElement}} event */
	const onchange = ({target}) => location.assign(configAddress(path, `?version=${shown.version}&against=${target.value}`));
	const [before, after] = await Promise.all([other ? readVersion(path, c, other) : "", readVersion(path, c, shown)]);
	let title = `Value of version ${shown.version}`;
	if (other) title = other === previous ? `Changes in version ${shown.version}` : `Changes from version ${other.version} to version ${shown.version}`;
	return [h("h2", null, title), shown.error && shown !== c.current ? h("p", {class: "error"}, shown.error) : diff(before, after),
		c.versions.length > 1 && h("label", {"data-key": `${shown.version} ${other?.version}`}, "Compare with ", h("select", {onchange},
			!other && h("option", {selected: true, disabled: true}, none),
			c.versions.filter((v) => v !== shown).map((v) => h("option", {value: v.version, selected: v === other}, "version " + v.version))))];
}

/** @param {Config} c */
function valueWarning(c) {
	if (c.rejection) return h("p", {class: "warning note"}, "Readers ignore the current value, because the schema rejects it: ", user(c.rejection));
	return c.current?.error && h("p", {class: "warning note"}, "The current value is not JSON, so the history will not keep it when it is replaced.");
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
	let intent = query.get("edit"), existed = false;
	if (intent !== null) history.replaceState(null, "", configAddress(path));
	const load = async () => {
		const c = await readConfig(path, signal);
		return {...c, compared: await comparison(path, c, query)};
	};
	const closeEditor = () => {
		draft.replaceChildren();
		view.hidden = false;
	};
	const showLatest = () => {
		query = new URLSearchParams();
		existed = false;
		if (!signal.aborted) history.replaceState(null, "", configAddress(path));
		refresh();
	};
	/** @param {Config} c */
	const edit = (c) => {
		const editing = editor({
			noun: "configuration", path, base: c.base, form: "json", reviewed: true,
			latest: () => readConfig(path, signal).then(({base}) => base),
			store: (/** @type {Uint8Array} */ body, /** @type {{zxid?: string}} */ base, /** @type {string} */ comment) => write("PUT", path, base.zxid, {query: {comment}, body}),
			check: c.schema && ((/** @type {Uint8Array} */ body, /** @type {AbortSignal} */ signal) => check(path, body, signal)),
			end: () => {
				closeEditor();
				showLatest();
			},
		});
		draft.replaceChildren(editing.element);
		view.hidden = true;
		show(c);
		editing.focus();
	};
	/** @type {(c?: Config & {compared?: unknown}, error?: Problem) => void} */
	const show = (c, error) => {
		if (error?.status === 401 || error?.status === 403) closeEditor(); // its draft is kept
		if (c && intent !== null) {
			existed = intent === "new" && Boolean(c.current);
			intent = null;
			if (c.writable && !existed) return edit(c);
		}
		patch(head, h("div", {class: "title"}, h("h1", null, user(nameOf(path))),
			h("div", {class: "actions"}, c?.writable && !view.hidden && action("Edit", () => edit(c)))), failure(error),
		existed && !view.hidden && h("p", {class: "warning note", role: "alert"}, "This configuration already exists."),
		c && valueWarning(c), c && !view.hidden && draftNotes("configuration", path, c.base.czxid));
		if (!c || view.hidden) return patch(view);
		patch(view, h("div", {class: "versions two"},
			h("section", null, c.current
				? [h("h2", null, `Current value, version ${c.current.version}`), h("pre", {tabindex: "0", "aria-label": "Current value"}, plainLines(c.text))]
				: remark("This configuration has no value.")),
			h("section", null, c.compared)),
		c.schema && [h("h2", null, "Schema"), h("pre", {tabindex: "0", "aria-label": "Schema"}, plainLines(c.schema))],
		c.versions.length > 0 && [h("h2", null, "History"),
			table("History", [["Version"], ["Saved"], ["User"], ["Comment"], ["Action", "number action"]], c.versions.map((v) => ({key: v.zxid + v.version, cells: [
				h("a", {href: configAddress(path, "?version=" + v.version)}, "Version " + v.version), since(v.time_ms, " ago"),
				v.user ? user(v.user) : none, v.comment ? userLines(v.comment) : "",
				c.writable && v !== c.current && !v.error ? action("Roll back", async () => await rollBack(path, c, v) && showLatest(), {class: "inline"}) : ""]})))]);
	};
	follow(signal, load, show);
}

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

/** @type {(path: string, c: Config, to: Version) => Promise<boolean>} */
async function rollBack(path, c, to) {
	return ask({
		title: `Roll back to version ${to.version}?`, action: "Roll back", danger: true,
		body: [h("p", {class: "roomy"}, "Its value is saved as a new version, with these changes:"), diff(c.text, await readVersion(path, c, to)), valueWarning(c)],
		act: async () => {
			const saved = await write("POST", path, c.base.zxid, {query: {rollback: to.version}});
			announce("Saved version " + saved.version);
		},
	});
}
