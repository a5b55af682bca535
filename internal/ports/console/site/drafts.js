// @ts-check
// Edits that have not been saved. They last while the user looks at other pages.
import {h} from "./dom.js";
import {refresh} from "./live.js";
import {plainLines} from "./text.js";
import {markUnsaved} from "./unsaved.js";

/**
 * @typedef {{data: Uint8Array, czxid?: string, zxid?: string, version: number, timeMS: number}} Revision
 *   czxid identifies the node, and is absent if the node does not exist yet
 * @typedef {{noun: string, path: string, base: Revision, form: string, text: string, comment: string,
 *   unconfirmed: string[]}} Draft unconfirmed lists the values that were sent without a definite response
 */

/** @type {Set<Draft>} */
const drafts = new Set();

/** @type {(draft: Draft, keep: boolean) => void} */
export function keepDraft(draft, keep) {
	if (keep) drafts.add(draft);
	else drafts.delete(draft);
	markUnsaved(draft, keep);
}

/** @type {(noun: string, path: string) => Draft[]} */
const draftsAt = (noun, path) => [...drafts].filter((d) => d.noun === noun && d.path === path);

/** @type {(noun: string, path: string, czxid?: string) => Draft | undefined} */
export const findDraft = (noun, path, czxid) => draftsAt(noun, path).find(({base}) => !base.czxid || base.czxid === czxid);

/**
 * Shows the drafts at a path, including those of nodes that have been deleted since.
 * @param {string} noun
 * @param {string} path
 * @param {string | undefined} czxid of the current node
 * @returns {HTMLElement[]}
 */
export function draftNotes(noun, path, czxid) {
	const current = findDraft(noun, path, czxid);
	return draftsAt(noun, path).map((draft) => {
		const discard = () => {
			keepDraft(draft, false);
			refresh();
		};
		return h("div", {class: "warning note"},
			h("p", null, draft === current
				? `You have an unsaved draft of this ${noun}. Edit resumes it. `
				: `You have an unsaved draft of a deleted ${noun} at this path. Copy it if you need it. `,
			h("button", {class: "inline", onclick: discard}, "Discard draft")),
			h("pre", {tabindex: "0", "aria-label": "Draft"}, plainLines(draft.text)));
	});
}
