// @ts-check
// Versioned configuration. Values are handled as text, because JSON.parse rounds large numbers.
import {allowed, call, follow, get} from "./api.js";
import {diff} from "./diff.js";
import {announce, ask, h, none, patch, table} from "./dom.js";
import {indentJSON, isJSON} from "./formats.js";
import {readSubtree} from "./subtree.js";
import {address, parentOf, plain, since, user} from "./text.js";

/**
 * @typedef {{version: number, zxid: string, time_ms: number, user?: string, comment?: string, error?: string}} Version
 * @typedef {Error & {code?: string}} Problem
 * @typedef {{versions: Version[], text: string, writable: boolean, change?: {version: number, view: HTMLElement}}} Config
 */

const root = "/config";

/** @type {(error?: Problem) => HTMLElement | undefined} */
const alert = (error) => error && h("p", {class: "error", role: "alert"}, error.message);

/**
 * @param {string} path of a node
 * @returns {string | false} the address of its configuration page, if the HTTP API can name it
 */
export const configAddress = (path) => path.startsWith(root + "/") && address("config", path.slice(root.length));

/**
 * Shows the list of configurations, or the one that route names.
 * @param {HTMLElement} main
 * @param {{path: string, query: URLSearchParams}} route
 * @param {AbortSignal} signal
 * @returns {void}
 */
export function configs(main, route, signal) {
	if (route.path !== "/") return config(main, route.path, Number(route.query.get("version")), signal);
	const list = h("div", null, h("p", {class: "muted"}, "Reading…"));
	main.append(h("div", {class: "title"}, h("h1", null, "Configuration")), list);
	/** @type {(found?: Awaited<ReturnType<typeof readSubtree>>, error?: Problem) => void} */
	const show = (found, error) => {
		if (error && error.code !== "NoNode") return patch(list, alert(error));
		const versions = Map.groupBy(found?.paths.filter((path) => /\/v-\d{10,}$/.test(path)) ?? [], parentOf);
		patch(list, found?.note, versions.size
			? table("Configurations", [["Name"], ["Versions kept", "number"]], [...versions].map(([path, kept]) => ({
				key: path, cells: [h("a", {href: configAddress(path)}, user(path.slice(root.length + 1))), String(kept.length)]})))
			: h("p", {class: "muted"}, "There are no configurations. Create one with cox config set."));
	};
	follow(signal, 5000, () => readSubtree(root, signal), show);
}

/**
 * @param {string} path relative to root
 * @param {Version | undefined} v
 * @returns {Promise<string>} the indented value, or "" if it is absent or invalid
 */
const readValue = async (path, v) => (!v || v.error ? "" : indentJSON(await get("config", {path, query: {version: v.version}, raw: true})));

/**
 * @param {string} path relative to root
 * @param {number} selected version whose changes are shown; 0 for the latest
 * @param {AbortSignal} signal
 * @returns {Promise<Config>}
 */
async function readConfig(path, selected, signal) {
	/** @type {Version[]} */
	const versions = (await get("config", {path, query: {history: true}, signal})).versions;
	const i = Math.max(0, versions.findIndex((v) => v.version === selected));
	const [text, before, after, may] = await Promise.all([...[0, i + 1, i].map((n) => readValue(path, versions[n])), allowed(root + path, signal)]);
	return {versions, text, writable: may.includes("w"), change: versions[i] && {version: versions[i].version, view: diff(before, after)}};
}

/**
 * Shows one configuration with its history.
 * @param {HTMLElement} main
 * @param {string} path relative to root
 * @param {number} selected
 * @param {AbortSignal} signal
 * @returns {void}
 */
function config(main, path, selected, signal) {
	const problem = h("div"), view = h("div", null, h("p", {class: "muted"}, "Reading…"));
	main.append(h("p", null, h("a", {href: "#/config"}, "Configuration")), problem, view);
	const load = () => readConfig(path, selected, signal);
	/** @param {Promise<unknown>} action */
	const run = (action) => action.then(load).then(show, (error) => show(undefined, error));
	/** @type {(c?: Config, error?: Problem) => void} */
	const show = (c, error) => {
		patch(problem, alert(error));
		if (!c) return;
		const [current] = c.versions;
		const title = h("div", {class: "title"}, h("h1", null, user(path.slice(1))),
			h("div", {class: "actions"}, c.writable && h("button", {onclick: () => run(edit(path, c))}, "Edit")));
		if (!c.change) return patch(view, title, h("p", {class: "muted"}, "This configuration has no value."));
		patch(view, title, h("div", {class: "versions two"},
			h("section", null, h("h2", null, `Current value, version ${current.version}`), current.error
				? h("p", {class: "error"}, current.error)
				: h("pre", {tabindex: "0", "aria-label": "Current value"}, c.text.replace(/[^\n]+/g, plain))),
			h("section", null, h("h2", null, `Changes in version ${c.change.version}`), c.change.view)),
		h("h2", null, "History"),
		table("History", [["Version"], ["Saved"], ["User"], ["Comment"], ["Action", "number action"]], c.versions.map((v) => ({key: v.zxid + v.version, cells: [
			h("a", {href: address("config", path, "?version=" + v.version)}, "Version " + v.version), since(v.time_ms, " ago"),
			v.user ? user(v.user) : none, v.comment ? user(v.comment) : "",
			c.writable && v !== current && !v.error ? h("button", {class: "inline", onclick: () => run(rollBack(path, c, v))}, "Roll back") : ""]}))));
	};
	follow(signal, 3000, load, show);
}

/**
 * Writes a new version unless the configuration has changed since c was read.
 * @param {"PUT" | "POST"} method
 * @param {Config} c
 * @param {{path: string, query: object, body?: string}} request
 * @returns {Promise<void>}
 */
async function write(method, {versions: [current]}, request) {
	const guarded = {...request, headers: current ? {"If-Match": `"${current.zxid}"`} : {"If-None-Match": "*"}};
	try {
		announce("Saved version " + (await call(method, "config", guarded)).version);
	} catch (error) {
		if (/** @type {Problem} */ (error).code !== "Mismatch") throw error;
		throw new Error("Not saved: there is a newer version. Copy any edits, then cancel to review it.", {cause: error});
	}
}

/** @type {(path: string, c: Config) => Promise<unknown>} */
function edit(path, c) {
	const preview = h("div"), text = h("textarea", {rows: "12", spellcheck: "false", autofocus: true}, c.text);
	text.oninput = () => patch(preview, diff(c.text, isJSON(text.value) ? indentJSON(text.value) : text.value));
	return ask({
		title: "Edit " + plain(path.slice(1)), action: "Save", danger: false,
		body: [h("label", {class: "roomy"}, "JSON value", text), preview, h("label", null, "Comment", h("input", {name: "comment", autocomplete: "off"}))],
		act: (/** @type {FormData} */ form) => write("PUT", c, {path, query: {comment: form.get("comment")}, body: text.value}),
	});
}

/** @type {(path: string, c: Config, to: Version) => Promise<unknown>} */
async function rollBack(path, c, to) {
	return ask({
		title: `Roll back to version ${to.version}?`, action: "Roll back", danger: true,
		body: [h("p", {class: "roomy"}, "Its value is saved as a new version, with these changes:"), diff(c.text, await readValue(path, to))],
		act: () => write("POST", c, {path, query: {rollback: to.version}}),
	});
}
