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
 * Selects a member's first namespace unless the URL has a selection.
 * @param {string[]} names
 * @returns {boolean} whether the selection changed
 */
export function selectDefault(names) {
	if (selectedNamespace() !== null || !names.length) return false;
	history.replaceState(null, "", `?namespace=${names[0]}${location.hash}`);
	return true;
}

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
	};
	return choices.length > 1 && h("select", {"aria-label": "Namespace", onchange},
		choices.map((name) => h("option", {value: name, selected: name === selected}, name || "Whole cluster")));
}
