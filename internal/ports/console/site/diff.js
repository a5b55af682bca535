// @ts-check
import {h} from "./dom.js";
import {plain} from "./text.js";

/** @typedef {[sign: " " | "-" | "+", text: string]} Line */

const cellsMax = 4e6; // larger changes are shown as one replaced block
const contextLines = 3;

/**
 * Returns an edit script from the longest common subsequence of two lists of lines.
 * @param {string[]} a
 * @param {string[]} b
 * @returns {Line[]}
 */
function edits(a, b) {
	let start = 0, endA = a.length, endB = b.length;
	while (start < endA && a[start] === b[start]) start++;
	for (; endA > start && endB > start && a[endA - 1] === b[endB - 1]; endA--) endB--;
	const width = endB - start + 1, cells = (endA - start + 1) * width;
	const common = new Uint16Array(cells <= cellsMax ? cells : 0);
	/** @type {(i: number, j: number) => number} */
	const at = (i, j) => (i - start) * width + j - start;
	for (let i = endA - 1; i >= start && common.length; i--) {
		for (let j = endB - 1; j >= start; j--) {
			common[at(i, j)] = a[i] === b[j] ? common[at(i + 1, j + 1)] + 1 : Math.max(common[at(i + 1, j)], common[at(i, j + 1)]);
		}
	}
	/** @type {Line[]} */
	const lines = [];
	for (let i = 0, j = 0; i < a.length || j < b.length;) {
		if (a[i] === b[j] && (i < endA) === (j < endB)) {
			lines.push([" ", a[i++]]);
			j++;
		} else if (i >= endA || j < endB && common[at(i, j + 1)] > common[at(i + 1, j)]) lines.push(["+", b[j++]]);
		else lines.push(["-", a[i++]]);
	}
	return lines;
}

/**
 * @param {string} before
 * @param {string} after
 * @returns {HTMLElement} a unified diff
 */
export function diff(before, after) {
	if (before === after) return h("p", {class: "muted"}, "The values are identical.");
	const lines = edits(before ? before.split("\n") : [], after.split("\n"));
	const shown = lines.map((_, i) => lines.slice(Math.max(0, i - contextLines), i + contextLines + 1).some(([sign]) => sign !== " "));
	const view = h("pre", {class: "diff", tabindex: "0", "aria-label": "Changes"});
	lines.forEach(([sign, text], i) => {
		if (shown[i]) view.append(h({" ": "span", "-": "del", "+": "ins"}[sign], null, `${sign} ${plain(text)}`));
		else if (i === 0 || shown[i - 1]) view.append(h("span", {class: "muted"}, "  …"));
	});
	return view;
}
