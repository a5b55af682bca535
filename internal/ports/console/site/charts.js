// @ts-check
import {h} from "./dom.js";
import {count, lasted} from "./text.js";

/** @typedef {{interval_ms: number, requests: number, mean_latency_us: number}} Sample */

/**
 * @param {Sample[]} samples oldest first
 * @returns {HTMLElement | false} charts of request rate and latency, or false without samples
 */
export function trafficCharts(samples) {
	const span = lasted(samples.reduce((sum, s) => sum + s.interval_ms, 500));
	return samples.length > 0 && h("section", null,
		h("h2", null, "Traffic", h("span", {class: "muted count"}, `this server, last ${span}`)),
		h("div", {class: "charts"},
			chart("Requests", "/s", samples.map((s) => s.requests * 1000 / s.interval_ms)),
			chart("Mean latency", "\u00a0ms", samples.map((s) => s.mean_latency_us / 1000))));
}

/**
 * Draws values on a scale from zero to their peak.
 * @param {string} title
 * @param {string} unit
 * @param {number[]} values
 * @returns {HTMLElement}
 */
function chart(title, unit, values) {
	/** @param {number} value */
	const format = (value) => count(Number(value.toPrecision(value < 10 ? 2 : 3))) + unit;
	const peak = Math.max(...values), drawn = values.length > 1 ? values : [values[0], values[0]];
	const points = drawn.map((value, i) => `${i / (drawn.length - 1)},${1 - value / (peak || 1)}`).join(" ");
	const template = /** @type {HTMLTemplateElement} */ (document.getElementById("chart"));
	const svg = document.importNode(template.content, true);
	svg.querySelector("polyline")?.setAttribute("points", points);
	svg.querySelector("polygon")?.setAttribute("points", `0,1 ${points} 1,1`);
	return h("figure", null,
		h("figcaption", null, h("span", null, title + " ", h("strong", null, format(values[values.length - 1]))),
			h("span", {class: "muted"}, "peak " + format(peak))), svg);
}
