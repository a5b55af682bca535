// How values are written for people.
import {h} from "./dom.js";
import {displayName} from "./etcd.js";
import {freshness} from "./live.js";

// Characters that have no picture or change the order of the others. Joiners (U+200C, U+200D) are part of words and emoji.
const unseen = /[\u0000-\u001f\u007f-\u009f\u00ad\u061c\u180e\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb\ufffd]/g;

// White space is also invisible at either end of a text, and as a whole name in a path.
const blank = "[\\s\u115f\u1160\u2800\u3164\uffa0]";
const unseenOrBlank = new RegExp(`${unseen.source}|^${blank}+|${blank}$|(?<=/)${blank}+(?=/|$)`, "g");

// user returns text that users have written, such as a name. It has its own direction, and shows what is unseen.
export function user(text, attributes) {
	const parts = [];
	let from = 0;
	for (const found of text.matchAll(unseenOrBlank)) {
		parts.push(text.slice(from, found.index), h("span", {class: "unseen-character"}, Array.from(found[0], escaped)));
		from = found.index + found[0].length;
	}
	return h("bdi", {dir: "auto", ...attributes}, parts, text.slice(from));
}

// userLines is like user for text that may have several lines, such as an error message.
export const userLines = (text) => h("bdi", {dir: "auto", class: "lines"}, plainLines(text.replaceAll("\r\n", "\n").trimEnd()));

// sentence returns text of a server, which begins with a small letter, unless it begins with a command.
export const sentence = (text) => user(text.startsWith("cox") ? text : text.charAt(0).toUpperCase() + text.slice(1));

// plain returns the same as a string, for titles and labels.
export const plain = (text) => text.replace(unseen, escaped);

// plainLines is like plain, but keeps line breaks and tabs.
export const plainLines = (text) => text.replace(/[^\n\t]+/g, plain);

function escaped(character) {
	const code = character.codePointAt(0);
	return {9: "\\t", 10: "\\n", 13: "\\r", 32: "␣"}[code] ?? "\\u" + code.toString(16).padStart(4, "0");
}

export const nameOf = (path) => path.slice(path.lastIndexOf("/") + 1);
export const parentOf = (path) => path.slice(0, path.lastIndexOf("/")) || "/";
export const join = (path, name) => (path === "/" ? "" : path) + "/" + name;
export const encodePath = (path) => path.split("/").map(encodeURIComponent).join("/");

// address returns the link to a page, such as nodes with a path.
export const address = (page, path = "", query = "") => "#/" + page + encodePath(path) + query;
export const sessionAddress = (id) => "#/sessions/" + encodeURIComponent(id);

// withKey adds the etcd key that a node stores to its path.
function withKey(path) {
	const key = displayName(parentOf(path), nameOf(path));
	return key === nameOf(path) ? path : `${path} (${key})`;
}

// nodeLink returns a link to a node, with its path or another text.
export const nodeLink = (path, text = withKey(path)) => h("a", {href: address("nodes", path), class: "path"}, user(text));

const number = new Intl.NumberFormat("en");
export const count = (n, one, many = one + "s") => number.format(n) + (one ? " " + (n === 1 ? one : many) : "");

export function bytes(n) {
	let unit = 0;
	for (; n >= 1024 && unit < 4; unit++) n /= 1024;
	return (unit && n < 10 ? n.toFixed(1) : Math.floor(n).toString()) + " " + ["B", "KiB", "MiB", "GiB", "TiB"][unit];
}

const units = [[86400, "d"], [3600, "h"], [60, "min"], [1, "s"]];

// lasted writes a duration in its largest unit, and in the next one while that matters: 41 s, 3 min, 1 h 20 min, 12 d.
export function lasted(ms) {
	const seconds = Math.max(0, Math.floor(ms / 1000));
	const i = Math.max(0, units.findIndex(([size]) => seconds >= size));
	if (seconds < 1) return "0 s";
	const [size, unit] = units[i], whole = Math.floor(seconds / size);
	const rest = whole < 10 && size > 60 ? Math.floor((seconds % size) / units[i + 1][0]) : 0;
	return `${whole} ${unit}` + (rest ? ` ${rest} ${units[i + 1][1]}` : "");
}

let ahead = 0; // how far the clock of the server is before that of this machine, in ms

// setClock takes the Date of an answer, which has whole seconds.
export function setClock(date) {
	const difference = Date.parse(date) - Date.now();
	ahead = Math.abs(difference) > 2000 ? difference : 0;
}

// age returns the milliseconds since a moment on the server's clock.
export const age = (ms) => Date.now() + ahead - ms;

const exactStyle = {dateStyle: "short", timeStyle: "long"}; // with the time zone
const exact = new Intl.DateTimeFormat("sv", exactStyle);

// moment formats a time in the given zone, or in the browser's if it does not know that one.
export function moment(ms, timeZone) {
	try {
		return new Date(ms).toLocaleString("sv", {...exactStyle, timeZone});
	} catch {
		return exact.format(ms);
	}
}

// until returns the time left before a moment, with the exact time on hover.
export const until = (ms) => h("span", {title: exact.format(ms)}, lasted(-age(ms)));

// since returns how long ago a moment was, which goes on by itself, with the exact time on hover.
export function since(ms, suffix = "") {
	const when = new Date(ms);
	return h("time", {datetime: when.toISOString(), title: exact.format(when), "data-suffix": suffix}, lasted(age(ms)) + suffix);
}

setInterval(() => {
	if (freshness() !== "current") return; // a running clock would suggest live data
	for (const time of document.querySelectorAll("time[data-suffix]")) {
		const text = lasted(age(Date.parse(time.dateTime))) + time.dataset.suffix;
		if (time.textContent !== text) time.textContent = text;
	}
}, 1000);
