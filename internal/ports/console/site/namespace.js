// @ts-check
// The selected namespace is in the URL's query, so it survives navigation and links can be shared.
import {h} from "./dom.js";

/** @returns {string | null} the selected namespace, "" for the whole cluster, or null if undecided */
export const selectedNamespace = () => new URLSearchParams(location.search).get("namespace");

/**
 * Returns the query string for an API request. It applies to the selected namespace, unless query
 * names another, or "" for the whole cluster.
 * @param {Record<string, string>} [query]
 * @returns {string}
 */
export function scoped(query) {
	const params = new URLSearchParams({namespace: selectedNamespace() ?? "", ...query});
	if (!params.get("namespace")) params.delete("namespace");
	return params.size ? "?" + params : "";
}

/**
 * Selects the namespace that contains all that the user may read, unless the URL has a selection or
 * a path, whose meaning would change.
 * @param {string[]} names the user's namespaces
 * @param {string[]} roots the top nodes that the user may read
 * @returns {boolean} whether the selection changed
 */
export function selectDefault(names, roots) {
	const only = roots.length > 0 && names.find((name) => roots.every((root) => (root + "/").startsWith(`/namespaces/${name}/`)));
	if (!only || selectedNamespace() !== null || location.hash.split("/")[2]) return false;
	history.replaceState(null, "", `?namespace=${only}${location.hash}`);
	return true;
}

/** @type {(things: string) => HTMLElement} The note is visible only while the menu says "Whole cluster". */
export const namespacesNote = (things) => h("p", {class: "muted for-whole-cluster"}, `To list a namespace's ${things}, select it at the top of the page.`);

/**
 * @param {string[]} names
 * @returns {HTMLElement | false} the namespace menu, or false if there is no choice
 */
export function namespaceMenu(names) {
	const selected = selectedNamespace() ?? "";
	const choices = [...new Set(["", ...names, selected])];
	/** @param {Event & {target: HTMLSelectElement}} event */
	const onchange = ({target}) => {
		const page = location.hash.split("/").slice(0, 2).join("/"); // paths do not carry over
		location.assign(`?namespace=${encodeURIComponent(target.value)}${page}`);
		target.value = selected; // the user may stay to keep a draft
	};
	return choices.length > 1 && h("select", {"aria-label": "Namespace", onchange},
		choices.map((name) => h("option", {value: name, selected: name === selected}, name || "Whole cluster")));
}
