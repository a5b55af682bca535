// @ts-check
// Counts unsaved edits across all tabs, because they share a login. Only the counts are stored.

/** @type {Set<object>} */
const edits = new Set();
const prefix = "unsaved ", ownKey = prefix + crypto.getRandomValues(new Uint32Array(2)).join("-");

/** @type {Record<string, string>} */
let counts = {};
try {
	counts = localStorage;
} catch {
	// The browser blocks storage, and with it the login cookie.
}

function publish() {
	if (edits.size) counts[ownKey] = String(edits.size);
	else delete counts[ownKey];
}

const allKeys = () => Object.keys(counts).filter((key) => key.startsWith(prefix));

/**
 * @param {object} edit a draft or a dialog
 * @param {boolean} unsaved
 */
export function markUnsaved(edit, unsaved) {
	if (unsaved) edits.add(edit);
	else edits.delete(edit);
	publish();
}

/** Returns the number of unsaved edits in all tabs. */
export const countUnsaved = () => allKeys().reduce((sum, key) => sum + Number(counts[key]), 0);

/** Resets the count, including that of a tab that has crashed. */
export function forgetUnsaved() {
	edits.clear();
	for (const key of allKeys()) delete counts[key];
}

addEventListener("beforeunload", (event) => { if (edits.size) event.preventDefault(); });
addEventListener("pagehide", () => delete counts[ownKey]);
addEventListener("pageshow", publish);
